import test from 'brittle'
import type { NodeList } from '../../../../lib/publisher/fleet/types.ts'
import { InProcessSigners } from '../../../support/cli/in-process-cli.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import {
  nextEvent,
  socketTimeout,
  subscribeTo
} from '../../../support/library/subscription-helpers.ts'

test('ota-publish nodes lists subscribers that share their status', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const release = await publisher.release(1, { 'index.html': 'one' })
  for (const name of ['good', 'bad', 'private']) {
    const options = { name, labels: { site: 'lab' }, shareStatus: name !== 'private' }
    const subscription = subscribeTo(t, publisher, { ...options, folder: publisher.folder(name) })
    await nextEvent(subscription[Symbol.asyncIterator](), 'turn')
    if (name === 'bad') subscription.failed(release.name, 'crash')
    else subscription.running(release.name)
  }
  const viewer = new InProcessSigners(await t.tmp()).person('viewer')
  const flags = ['--bootstrap', 'none', '--host', '127.0.0.1', '--peers', publisher.address]
  // `nodes` does not wait for statements, and shows an id for a release that it does not know.
  await viewer.must('join', publisher.join, ...flags, '--timeout', '60s')
  const { nodes } = (await viewer.must('nodes', '--label', 'site=lab', ...flags)) as NodeList
  t.alike(
    nodes.map(({ name, kind, state, version }) => `${name} ${kind} ${state} ${version}`),
    ['bad library failed null', 'good library running 1.0.1']
  )
})
