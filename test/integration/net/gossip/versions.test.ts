/** Tests gossip between different protocol versions and releases. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { NewestRelease } from '../../../../lib/net/gossip/versions/version-exchange.ts'
import type { Running } from '../../../../lib/core/records/frames/hello.ts'
import {
  idOfStatement,
  makeRelease,
  person,
  signRelease,
  wire as wireOf
} from '../../../support/core/statements.ts'
import {
  actNetwork,
  actNode,
  brakeBy,
  liveBrakes,
  type ActNode
} from '../../../support/net/signer-evidence.ts'
import { rejects } from '../../../support/net/rogue-peer.ts'
import { sameTrustState } from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

const network = actNetwork()
const { first, release, pause } = network.statements
const second = signRelease(network.id, makeRelease(network.id, { seq: 2, label: '1.1.0' }))
const old: Running = { channel: 'stable', epoch: 1, seq: 1 }
const fresh: Running = { channel: 'stable', epoch: 1, seq: 2 }
const unknownRelease = (): Running => ({ channel: 'stable', epoch: 1, seq: 9 })
const newest: NewestRelease = { release: idOfStatement(second), epoch: 1, seq: 2 }

const addressOf = ({ gossip }: ActNode): string => gossip.address()!
const seenBy = ({ gossip }: ActNode, other: ActNode) =>
  gossip.peers().find(({ key }) => toHex(key) === toHex(other.gossip.key))
const verdictOf = (node: ActNode, other: ActNode) => seenBy(node, other)?.verdict
const advisedRelease = ({ gossip }: ActNode): Bytes | null => gossip.behind()?.release ?? null

const loggedRangeError = ({ events }: ActNode): boolean =>
  events.some(({ facts }) => 'code' in facts && facts.code === 'PROTOCOL_RANGE')

test('S79 a node with both protocol versions bridges versions 1 and 2', async (t) => {
  const knows = [first, release]
  const one = await actNode(t, network, { knows, versions: { low: 1, high: 1 } })
  const both = await actNode(t, network, { knows, peers: [addressOf(one)] })
  const peers = [addressOf(one), addressOf(both)]
  const streams: string[] = []
  const two = await actNode(t, network, { peers, versions: { low: 2, high: 2 } })
  two.gossip.onStream((_, { key }) => streams.push(toHex(key)))
  await waitFor('the oldest and newest nodes sync', () => sameTrustState(two, one))
  // That takes only one of the three connections.
  await waitFor(
    'the other connections',
    () => seenBy(both, one)?.ready === true && loggedRangeError(one) && loggedRangeError(two)
  )
  t.alike(
    [seenBy(both, one), seenBy(both, two)].map((peer) => [peer?.protoLow, peer?.protoHigh]),
    [
      [1, 1],
      [2, 2]
    ]
  )
  one.gossip.publish(brakeBy(network, person(1)))
  await waitFor('a brake of the oldest reaches the newest', () => liveBrakes(two, network) === 1)
  await two.authority.intake(pause, 'test')
  await waitFor('a pause of the newest reaches the oldest', () => sameTrustState(one, two))
  t.is(seenBy(two, one)?.ready, false, 'they have no version in common')
  t.ok(loggedRangeError(one) && loggedRangeError(two), 'both log PROTOCOL_RANGE')
  t.ok(streams.includes(toHex(one.gossip.key)), 'the connection stays open for replication')
  t.is(rejects([...one.events, ...both.events, ...two.events]), 0)
})

test('S79 an outdated peer is notified, stays connected and is re-evaluated', async (t) => {
  const knows = [first, release, wireOf(second)]
  const now = { running: old }
  const ahead = await actNode(t, network, {
    knows,
    running: () => fresh,
    newest: () => newest
  })
  const peers = [addressOf(ahead)]
  const late = await actNode(t, network, { peers, running: () => now.running })
  const legacy = await actNode(t, network, {
    peers,
    running: () => old,
    versions: { low: 1, high: 1 }
  })
  await waitFor('both are seen as behind', () =>
    [late, legacy].every((node) => verdictOf(ahead, node) === 'behind')
  )
  await waitFor('told of the newest', () => advisedRelease(late) !== null)
  t.is(toHex(advisedRelease(late)!), toHex(newest.release))
  await waitFor('statements come all the same', () =>
    [late, legacy].every((node) => sameTrustState(node, ahead))
  )
  t.is(advisedRelease(legacy), null, 'version 1 has no BEHIND frame')
  late.gossip.publish(brakeBy(network, person(1)))
  await waitFor('its evidence is heard', () => liveBrakes(ahead, network) === 1)
  now.running = fresh
  t.is(advisedRelease(late), null, 'a node is not behind the release that it runs')
  await waitFor('it upgraded and says so', () => verdictOf(ahead, late) === 'current')
  await waitFor('the notice is cleared', () => advisedRelease(late) === null)
  t.is(verdictOf(ahead, legacy), 'behind')
  t.is(rejects([...ahead.events, ...late.events, ...legacy.events]), 0)
})

test('S79 evidence from a peer is ignored unless its release is admitted', async (t) => {
  const node = await actNode(t, network, { knows: [first, release] })
  const peers = [addressOf(node)]
  const unadmitted = await actNode(t, network, {
    knows: [first, release],
    peers,
    running: unknownRelease
  })
  await waitFor('judged', () => verdictOf(node, unadmitted) === 'unadmitted')
  unadmitted.gossip.publish(brakeBy(network, person(1)))
  // This peer upgraded while disconnected and brings the release statement with it.
  const knows = [first, release, wireOf(second)]
  const upgraded = await actNode(t, network, { knows, peers, running: () => fresh })
  upgraded.gossip.publish(brakeBy(network, person(2)))
  await waitFor('heard', () => liveBrakes(node, network) === 1)
  await waitFor('its release came along', () => verdictOf(node, upgraded) === 'current')
  t.is(liveBrakes(node, network), 1, 'the unadmitted peer is still ignored')
  await unadmitted.authority.intake(pause, 'test')
  await waitFor('its statements pass', () => sameTrustState(node, unadmitted))
  t.is(rejects([...node.events, ...unadmitted.events, ...upgraded.events]), 0)
})
