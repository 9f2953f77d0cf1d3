// A release imported from a file is installed at once by a node that was waiting for peers.
import test from 'brittle'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeRelease,
  signRelease
} from '../../../support/core/statements.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'

const network = foundNetwork({ membership: 'open' })
const release = signRelease(network.id, makeRelease(network.id))
const nameOf = (statement: Statement | undefined): string => toZ32(idOfStatement(statement!))
const name = nameOf(release)

test('an import triggers the fetch of a release that no peer had', async (t) => {
  const harness = await openNode(t, network)
  harness.store.whileFetching = () => Promise.reject(new OtaError('NO_PEERS', 'nobody is there'))
  await harness.deliver(network.first, release)
  await harness.node.attach()
  await harness.run(5 * HOUR)
  const tries = harness.store.fetched
  t.is(harness.node.runs(), null, 'nothing installed yet')

  await harness.node.onImported([toZ32(idOf(9))])
  await harness.run(SECOND)
  t.is(harness.store.fetched, tries, 'an unrelated release does not trigger a retry')
  harness.store.whileFetching = () => Promise.resolve()
  await harness.node.onImported([name])
  await harness.run(MINUTE)
  t.is(harness.store.fetched, tries + 1, 'fetched without waiting for the retry')
  t.is(harness.node.runs(), name)
})

test('queued upgrades run in order, and one without a source waits', async (t) => {
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
  const [one, two, three, four] = [1, 2, 3, 4].map((seq) =>
    signRelease(network.id, makeRelease(network.id, { seq, label: `${seq}.0.0`, policy }))
  )
  const harness = await openNode(t, network)
  await harness.deliver(network.first, one!)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  await harness.deliver(two!)
  await harness.run(SECOND)
  await harness.deliver(three!)
  await harness.run(SECOND)
  const queue = (await harness.node.why(nameOf(three))).conditions.find(({ id }) => id === 'queue')
  const waits = /^queued behind 2\.0\.0 for at least 1 h \d+ min; waiting for this node to upgrade$/
  t.ok(waits.test(queue?.text ?? ''), queue?.text)
  await harness.run(6 * HOUR)
  const ended = harness.logged
    .filter(({ event }) => event === 'report')
    .map(({ facts }) => facts['release'])
  t.alike(ended, [one, two, three].map(nameOf), 'installed in order')

  harness.store.whileFetching = () => Promise.reject(new OtaError('NO_PEERS', 'nobody is there'))
  await harness.deliver(four!)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(three), 'the current release keeps running')
  const why = await harness.node.why(nameOf(four))
  t.is(why.first, 'ready')
  t.ok(/^waiting: no reachable peer has the release: tried \d+ times/.test(why.sentence))
  harness.store.whileFetching = () => Promise.reject(new OtaError('INTERNAL', 'open core: no'))
  await harness.node.onImported([nameOf(four)])
  await harness.run(HOUR)
  const { sentence } = await harness.node.why(nameOf(four))
  t.ok(sentence.startsWith('waiting: the download failed (INTERNAL: open core: no)'), sentence)
  harness.store.whileFetching = () => Promise.resolve()
  await harness.node.onImported([nameOf(four)])
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(four))
})

test('an import returns with a current decision even if the node was busy', async (t) => {
  const next = signRelease(network.id, makeRelease(network.id, { seq: 2, label: '2.0.0' }))
  const harness = await openNode(t, network)
  await harness.deliver(network.first, release)
  await harness.node.attach()
  await harness.run(HOUR)

  await harness.deliver(next)
  const explained = harness.node.onImported([nameOf(next)]).then(() => harness.node.why(null))
  // The debounce timer fires while the import waits for the queue.
  const untilMs = harness.clock.wallMs() + SECOND
  while (harness.clock.step(untilMs)) continue
  t.is((await explained).label, '2.0.0')
})
