import test from 'brittle'
import { toHex, type Bytes } from '../../lib/base/bytes.ts'
import type { Newest } from '../../lib/gossip/versions/advice.ts'
import type { Running } from '../../lib/records/frames/hello.ts'
import { idOfStatement, makeRelease, person, signRelease, wire as wireOf } from '../tools/people.ts'
import { actNetwork, actNode, brakeBy, liveBrakes, type ActNode } from './acts.ts'
import { rejects } from './rogue.ts'
import { sameBelief, until } from './world.ts'

/** Two protocol versions, and nodes that run different releases, side by side. */
const network = actNetwork()
const { first, release, pause } = network.statements
const second = signRelease(network.id, makeRelease(network.id, { seq: 2, label: '1.1.0' }))
const old: Running = { channel: 'stable', epoch: 1, seq: 1 }
const fresh: Running = { channel: 'stable', epoch: 1, seq: 2 }
const unheardOf = (): Running => ({ channel: 'stable', epoch: 1, seq: 9 })
const newest: Newest = { release: idOfStatement(second), epoch: 1, seq: 2 }

const addressOf = ({ wire }: ActNode): string => wire.address()!
const seenBy = ({ wire }: ActNode, other: ActNode) =>
  wire.peers().find(({ key }) => toHex(key) === toHex(other.wire.key))
const verdictOf = (node: ActNode, other: ActNode) => seenBy(node, other)?.verdict
const namedTo = ({ wire }: ActNode): Bytes | null => wire.behind()?.release ?? null

const told = ({ events }: ActNode): boolean =>
  events.some(({ facts }) => 'code' in facts && facts.code === 'PROTOCOL_RANGE')

test('S79 versions 1 and 2 live side by side, and 2 alone beside 1', async (t) => {
  const knows = [first, release]
  const one = await actNode(t, network, { knows, versions: { low: 1, high: 1 } })
  const both = await actNode(t, network, { knows, peers: [addressOf(one)] })
  const peers = [addressOf(one), addressOf(both)]
  const streams: string[] = []
  const two = await actNode(t, network, { peers, versions: { low: 2, high: 2 } })
  two.wire.onStream((_, { key }) => streams.push(toHex(key)))
  await until('the newest node believes what the oldest one does', () => sameBelief(two, one))
  t.alike(
    [seenBy(both, one), seenBy(both, two)].map((peer) => [peer?.protoLow, peer?.protoHigh]),
    [
      [1, 1],
      [2, 2]
    ]
  )
  one.wire.publish(brakeBy(network, person(1)))
  await until('a brake of the oldest reaches the newest', () => liveBrakes(two, network) === 1)
  await two.authority.intake(pause, 'test')
  await until('a pause of the newest reaches the oldest', () => sameBelief(one, two))
  t.is(seenBy(two, one)?.ready, false, 'they have no version in common')
  t.ok(told(one) && told(two), 'both are told the ranges')
  t.ok(streams.includes(toHex(one.wire.key)), 'the connection stays, for bytes')
  t.is(rejects([...one.events, ...both.events, ...two.events]), 0)
})

test('S79 who runs an old one is told, judged anew later, never cut off', async (t) => {
  const knows = [first, release, wireOf(second)]
  const now = { running: old }
  const ahead = await actNode(t, network, {
    knows,
    running: () => fresh,
    newest: () => newest
  })
  const peers = [addressOf(ahead)]
  const late = await actNode(t, network, { peers, running: () => now.running })
  const mute = await actNode(t, network, {
    peers,
    running: () => old,
    versions: { low: 1, high: 1 }
  })
  await until('both are seen as behind', () =>
    [late, mute].every((node) => verdictOf(ahead, node) === 'behind')
  )
  await until('told of the newest', () => namedTo(late) !== null)
  t.is(toHex(namedTo(late)!), toHex(newest.release))
  await until('statements come all the same', () =>
    [late, mute].every((node) => sameBelief(node, ahead))
  )
  t.is(namedTo(mute), null, 'version 1 has no word for it')
  late.wire.publish(brakeBy(network, person(1)))
  await until('its evidence is heard', () => liveBrakes(ahead, network) === 1)
  now.running = fresh
  await until('it upgraded and says so', () => verdictOf(ahead, late) === 'current')
  await until('nobody calls it late', () => namedTo(late) === null)
  t.is(verdictOf(ahead, mute), 'behind')
  t.is(rejects([...ahead.events, ...late.events, ...mute.events]), 0)
})

test('S79 a release that nobody admitted is not listened to; one that is news is', async (t) => {
  const node = await actNode(t, network, { knows: [first, release] })
  const peers = [addressOf(node)]
  const strange = await actNode(t, network, { knows: [first, release], peers, running: unheardOf })
  await until('judged', () => verdictOf(node, strange) === 'unadmitted')
  strange.wire.publish(brakeBy(network, person(1)))
  // It upgraded while they were apart: what it believes is news here, and comes with it.
  const knows = [first, release, wireOf(second)]
  const news = await actNode(t, network, { knows, peers, running: () => fresh })
  news.wire.publish(brakeBy(network, person(2)))
  await until('heard', () => liveBrakes(node, network) === 1)
  await until('its release came along', () => verdictOf(node, news) === 'current')
  t.is(liveBrakes(node, network), 1, 'the other one still speaks to nobody')
  await strange.authority.intake(pause, 'test')
  await until('its statements pass', () => sameBelief(node, strange))
  t.is(rejects([...node.events, ...strange.events, ...news.events]), 0)
})
