// Runs fixtures/examples/folder-swap against a local publisher.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { immediatePolicy, LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { longBakePolicy } from '../../support/library/updater-helpers.ts'
import { installExample, startExample } from './example-process.ts'

test(
  'the folder switches to a release and rolls back when it is aborted',
  { timeout: 240_000 },
  async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    const folder = publisher.folder('app')
    installExample(folder, 'folder-swap')
    await publisher.release(1, { 'index.html': 'one' }, { policy: immediatePolicy })
    const env = { PEERS: publisher.address, BOOTSTRAP: '' }
    const { prints } = startExample(t, folder, { args: [publisher.join, 'home'], env })
    const page = (): string => readFileSync(join(folder, 'home/current/index.html'), 'utf8')
    await prints('runs 1.0.1')
    t.is(page(), 'one')
    const second = await publisher.release(2, { 'index.html': 'two' }, { policy: longBakePolicy })
    await prints('runs 1.0.2')
    t.is(page(), 'two')
    await publisher.abort(second.id)
    await prints('back from 1.0.2')
    t.is(page(), 'one')

    await publisher.release(3, { 'other.html': 'three' }, { policy: longBakePolicy })
    await prints('1.0.3 is not well')
    t.is(page(), 'one', 'a release without its page is never activated')
  }
)
