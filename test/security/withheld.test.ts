/** Detecting and recovering from peers that withhold statements. */
import test, { type TestContext } from 'brittle'
import type { Authority } from '../../lib/core/authority/authority.ts'
import { equal } from '../../lib/core/base/bytes.ts'
import type { GossipAuthority } from '../../lib/net/gossip/authority-source.ts'
import { authorityDigest } from '../../lib/core/trust/queries/state-digest.ts'
import { refusals } from '../../lib/core/trust/queries/release-permission.ts'
import {
  actNetwork,
  actNode,
  beaconBy,
  beaconBodyFor,
  secondTrust,
  type ActNetwork,
  type ActNode
} from '../support/net/signer-evidence.ts'
import { rejects } from '../support/net/rogue-peer.ts'
import { fastForwardTimers } from '../support/clocks.ts'
import { nodeOf } from '../support/core/authority.ts'
import { idOf, testNowMs } from '../support/core/statements.ts'
import { waitFor } from '../support/wait.ts'

/** An authority that serves its initial statements and refuses new ones. */
const withholding = (authority: Authority): GossipAuthority => ({
  trustState: authority.trustState,
  intake: async () => ({ tag: 'refused', code: 'INTERNAL', message: 'not taken in', id: null }),
  list: () => authority.list(),
  read: (id) => authority.read(id),
  wants: () => [],
  hadDigest: () => true,
  height: (channel) => authority.height(channel),
  onChange: () => () => undefined
})

/** An authority that lists its statements but serves none. */
const listOnly = (authority: Authority): GossipAuthority => ({
  ...withholding(authority),
  read: () => null
})

/** Counts requests for its statement list. */
function counting(lists: { count: number }): (authority: Authority) => GossipAuthority {
  return (authority) => ({
    ...withholding(authority),
    list: () => {
      lists.count += 1
      return authority.list()
    }
  })
}

const paused = ({ authority }: ActNode, { release }: ActNetwork): boolean =>
  refusals(authority.trustState, release).paused.length > 0

const addressOf = (node: ActNode): string => node.gossip.address()!

const waitForPeers = async (node: ActNode, peers: number): Promise<void> => {
  await waitFor(
    `${peers} peers`,
    () => node.gossip.peers().filter(({ ready }) => ready).length >= peers
  )
}

/** Creates a node with the first trust and the release, connected to two withholding peers. */
async function surrounded(t: TestContext, network: ActNetwork) {
  const { first, release } = network.statements
  const knows = [first, release]
  const lists = [{ count: 0 }, { count: 0 }] as const
  const hiders: ActNode[] = []
  for (const list of lists) hiders.push(await actNode(t, network, { knows, shows: counting(list) }))
  const node = await actNode(t, network, { knows, peers: hiders.map(addressOf) })
  await waitForPeers(node, 2)
  /** Waits until each peer has received another list request since the last call. */
  let before = lists.map(({ count }) => count)
  const asked = async (label: string): Promise<void> => {
    await waitFor(label, () => lists.every(({ count }, index) => count > before[index]!))
    before = lists.map(({ count }) => count)
  }
  return { node, knows, hiders, asked }
}

/** Returns the state a beacon would announce after admitting the extra statements. */
async function beaconOf(network: ActNetwork, ...more: readonly Uint8Array[]) {
  const { authority } = await nodeOf(network)
  for (const bytes of [network.statements.release, ...more]) await authority.intake(bytes, 'test')
  return beaconBodyFor(authority)
}

test('S44 a withheld control is fetched from an honest peer', async (t) => {
  const network = actNetwork()
  const { node, knows, hiders } = await surrounded(t, network)
  t.absent(paused(node, network), 'all peers agree, so nothing appears to be missing')
  const honest = await actNode(t, network, {
    knows: [...knows, network.statements.pause],
    peers: [addressOf(node)]
  })
  await waitFor('the pause', () => paused(node, network))
  t.ok(
    equal(authorityDigest(node.authority.trustState), authorityDigest(honest.authority.trustState))
  )
  t.absent(hiders.some((hider) => paused(hider, network)))
  t.is(node.gossip.peers().length, 3, 'withholding peers stay connected')
})

test('S44 a statement listed but not served is requested from the next peer', async (t) => {
  const network = actNetwork()
  const { first, release, pause } = network.statements
  const lister = await actNode(t, network, { knows: [first, release, pause], shows: listOnly })
  const node = await actNode(t, network, {
    knows: [first, release],
    peers: [addressOf(lister)],
    timers: fastForwardTimers(10_000)
  })
  await waitForPeers(node, 1)
  t.absent(paused(node, network))
  await actNode(t, network, { knows: [first, release, pause], peers: [addressOf(node)] })
  // Timers are accelerated, so the first peer is asked several times.
  await waitFor('the pause', () => paused(node, network))
  t.is(rejects(node.events), 0)
  t.ok(node.gossip.peers().some(({ key, ready }) => ready && equal(key, lister.gossip.key)))
})

test('S40 S44 an unknown beacon digest triggers requests to all peers', async (t) => {
  const network = actNetwork([5])
  const { node, knows, asked } = await surrounded(t, network)
  const named = await beaconOf(network, network.statements.pause)
  node.gossip.publish(beaconBy(network, 5, named))
  const claim = node.pool.claim(testNowMs)
  t.alike([claim?.code, claim?.by, claim?.majority], ['WITHHELD', ['p5'], true])
  await asked('both peers were asked')
  node.gossip.publish(beaconBy(network, 5, named, { seq: 2 }))
  t.is(node.pool.claim(testNowMs)?.alarm, true, 'twice in a row')

  node.gossip.search(true)
  t.is(node.gossip.searchStep, 1)
  await asked('asked again by the search')
  const late = { count: 0 }
  const peers = [addressOf(node)]
  await actNode(t, network, { knows, peers, shows: counting(late) })
  await waitFor('a new peer is asked too', () => late.count > 0)

  await actNode(t, network, { knows: [...knows, network.statements.pause], peers })
  await waitFor('the pause', () => paused(node, network))
  t.is(node.pool.claim(testNowMs), null, 'the claim is resolved')
  node.gossip.search(false)
  t.is(node.gossip.searchStep, 0)
  t.ok(node.events.some(({ event }) => event === 'search-over'))
})

test('S40 one beacon of three is no majority, and a past digest is ignored', async (t) => {
  const network = actNetwork()
  const { node, asked } = await surrounded(t, network)
  const behind = beaconBodyFor(node.authority)
  await node.authority.intake(network.statements.pause, 'test')
  node.gossip.publish(beaconBy(network, 5, behind))
  t.is(node.pool.claim(testNowMs), null, 'a digest this node had: the beacon is behind')
  const unknown = { ...behind, digest: idOf(99) }
  node.gossip.publish(beaconBy(network, 6, unknown))
  t.is(node.pool.claim(testNowMs)?.majority, false)
  await asked('the request')
  node.gossip.publish(beaconBy(network, 7, unknown))
  t.is(node.pool.claim(testNowMs)?.majority, true, 'two of three beacons')
})

test('S39 a withheld trust announced by a beacon is detected and fetched', async (t) => {
  const network = actNetwork([5])
  const { node, asked } = await surrounded(t, network)
  const second = secondTrust(network, {})
  node.gossip.publish(beaconBy(network, 5, await beaconOf(network, second)))
  t.is(node.pool.claim(testNowMs)?.code, 'TRUST_WITHHELD')
  await asked('all were asked')
  node.gossip.search(true)
  const { first } = network.statements
  await actNode(t, network, { knows: [first, second], peers: [addressOf(node)] })
  await waitFor('the trust', () => node.authority.trustState.trust?.body.version === 2)
  t.is(node.pool.claim(testNowMs), null)
})

test('S39 a false claim is dropped when its beacon key is removed', async (t) => {
  const network = actNetwork([5])
  const { node } = await surrounded(t, network)
  node.gossip.publish(beaconBy(network, 5, { trustVersion: 9, trustId: idOf(9), digest: idOf(99) }))
  t.is(node.pool.claim(testNowMs)?.code, 'TRUST_WITHHELD')
  node.gossip.search(true)
  const { first } = network.statements
  const knows = [first, secondTrust(network, { beacons: [6] })]
  await actNode(t, network, { knows, peers: [addressOf(node)] })
  await waitFor(
    'the trust without that key',
    () => node.authority.trustState.trust!.body.version === 2
  )
  t.is(node.pool.claim(testNowMs), null)
  t.is(
    node.pool.sets().some(({ ref }) => ref.type === 51),
    false,
    'and is no longer advertised'
  )
})
