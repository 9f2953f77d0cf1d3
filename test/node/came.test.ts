// Bytes that come as a file while a node waits for peers who do not come: it takes them at once.
import test from 'brittle'
import { OtaError } from '../../lib/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../lib/base/units.ts'
import type { Statement } from '../../lib/records/authority/statement.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { toName } from '../../lib/trust/names.ts'
import { foundNetwork, idOf, idOfStatement, makeRelease, signRelease } from '../tools/people.ts'
import { Box } from './box.ts'

const network = foundNetwork({ membership: 'open' })
const release = signRelease(network.id, makeRelease(network.id))
const nameOf = (statement: Statement | undefined): string => toName(idOfStatement(statement!))
const name = nameOf(release)

test('a release that nobody gave is fetched as soon as its bytes are here', async (t) => {
  const it = await Box.open(network)
  t.teardown(() => it.close())
  it.store.whileFetching = () => Promise.reject(new OtaError('NO_PEERS', 'nobody is there'))
  await it.take(network.first, release)
  await it.node.attach()
  await it.run(5 * HOUR)
  const tries = it.store.fetched
  t.is(it.node.runs(), null, 'nobody had it')

  await it.node.cameByFile([toName(idOf(9))])
  await it.run(SECOND)
  t.is(it.store.fetched, tries, 'another release is no reason to try again')
  it.store.whileFetching = () => Promise.resolve()
  await it.node.cameByFile([name])
  await it.run(MINUTE)
  t.is(it.store.fetched, tries + 1, 'it was not waited for the next try')
  t.is(it.node.runs(), name)
})

test('several upgrades lie ready ahead, and a missing one is a clear stop', async (t) => {
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
  const [one, two, three, four] = [1, 2, 3, 4].map((seq) =>
    signRelease(network.id, makeRelease(network.id, { seq, label: `${seq}.0.0`, policy }))
  )
  const it = await Box.open(network)
  t.teardown(() => it.close())
  await it.take(network.first, one!)
  await it.node.attach()
  await it.run(20 * MINUTE)
  await it.take(two!)
  await it.run(SECOND)
  await it.take(three!)
  await it.run(SECOND)
  const queue = (await it.node.why(nameOf(three))).conditions.find(({ id }) => id === 'queue')
  const waits = /^waits behind 2\.0\.0, for 1 h \d+ min at least$/
  t.ok(waits.test(queue?.text ?? ''), queue?.text)
  await it.run(6 * HOUR)
  const ended = it.told
    .filter(({ event }) => event === 'report')
    .map(({ facts }) => facts['release'])
  t.alike(ended, [one, two, three].map(nameOf), 'one after the other, by itself')

  it.store.whileFetching = () => Promise.reject(new OtaError('NO_PEERS', 'nobody is there'))
  await it.take(four!)
  await it.run(2 * HOUR)
  t.is(it.node.runs(), nameOf(three), 'what runs goes on')
  const why = await it.node.why(nameOf(four))
  t.is(why.first, 'ready')
  t.ok(/^waiting: no reachable peer has the release: tried \d+ times/.test(why.sentence))
  it.store.whileFetching = () => Promise.resolve()
  await it.node.cameByFile([nameOf(four)])
  await it.run(HOUR)
  t.is(it.node.runs(), nameOf(four))
})
