// fixtures/examples/peer: an app with a corestore and a hyperswarm of its own, which stay open
// while its code changes.
import test from 'brittle'
import createTestnet from '@hyperswarm/testnet'
import { immediatePolicy, LoopbackPublisher } from '../../support/library/loopback-publisher.ts'
import { longBakePolicy } from '../../support/library/updater-helpers.ts'
import { installExample, startExample } from './example-process.ts'

const rules = (name: string): string =>
  `export const name = '${name}'\nexport const entry = (n) => Buffer.from(name + ' ' + n)\n`

test(
  'a peer loads new rules while its store and swarm stay open',
  { timeout: 240_000 },
  async (t) => {
    const testnet = await createTestnet(4)
    t.teardown(() => testnet.destroy(), { order: 9 })
    const publisher = await LoopbackPublisher.create(t, testnet.bootstrap)
    const folder = publisher.folder('app')
    installExample(folder, 'peer', ['corestore', 'hyperswarm'])
    await publisher.release(1, { 'rules.mjs': rules('one') }, { policy: immediatePolicy })
    const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join(',')
    const { prints } = startExample(t, folder, {
      args: [publisher.join],
      env: { BOOTSTRAP: bootstrap }
    })
    await prints('entry 1 by one')
    const bad = await publisher.release(
      2,
      { 'rules.mjs': 'throw new Error("no rules")' },
      { policy: longBakePolicy }
    )
    await prints('stays with one: no rules')
    const fix = { policy: longBakePolicy, supersedes: bad.id }
    await publisher.release(3, { 'rules.mjs': rules('three') }, fix)
    await prints('entry 2 by three')
    t.pass('it appended to the same log')
  }
)
