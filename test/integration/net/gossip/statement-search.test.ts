/** Tests the escalating search for missing statements. */
import test from 'brittle'
import { alloc, equal, toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  actNetwork,
  actNode,
  beaconBy,
  beaconBodyFor
} from '../../../support/net/signer-evidence.ts'
import { byes, dialAsRogue, greeted, hello, type Rogue } from '../../../support/net/rogue-peer.ts'
import { DrivenClock, fastForwardTimers } from '../../../support/clocks.ts'
import {
  makeNetwork,
  makeNode,
  pairOf,
  sameTrustState,
  type Node
} from '../../../support/net/test-network.ts'
import { encodeHello, HELLO_ROLE } from '../../../../lib/core/records/frames/hello.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { BYE } from '../../../../lib/core/records/frames/connection.ts'
import { decodeBuckets } from '../../../../lib/core/records/frames/evidence.ts'
import { waitFor } from '../../../support/wait.ts'

/** Shortens each five-minute step to 300 ms. */
const fastTimers = () => fastForwardTimers(5 * MINUTE)

const loggedSteps = ({ events }: Pick<Node, 'events'>): unknown[] =>
  events.flatMap(({ event, facts }) => (event === 'search' && 'rung' in facts ? [facts.rung] : []))

const hasLogged = ({ events }: Pick<Node, 'events'>, name: string): boolean =>
  events.some(({ event }) => event === name)

test('S40 a search runs every step and reconnects to its peers under a new key', async (t) => {
  const network = makeNetwork()
  const knows = [network.first]
  const fixed = await makeNode(t, network, { knows })
  const node = await makeNode(t, network, {
    knows,
    peers: [fixed.gossip.address()!],
    timers: fastTimers()
  })
  await waitFor('a peer', () => node.gossip.peers().some(({ ready }) => ready))
  const { key } = node.gossip
  node.gossip.search(true)
  node.gossip.search(true)
  await waitFor('a new key', () => hasLogged(node, 'search-renewed'))
  t.absent(equal(node.gossip.key, key))
  await waitFor('the static peer again', () => node.gossip.peers().some(({ ready }) => ready))
  await waitFor('it is known by the new key alone', () => {
    const [peer, ...more] = fixed.gossip.peers()
    return more.length === 0 && peer !== undefined && equal(peer.key, node.gossip.key)
  })
  await waitFor('the last step', () => hasLogged(node, 'out-of-band'))
  t.alike(loggedSteps(node).slice(0, 6), [1, 2, 3, 4, 5, 6], 'each once, in order')
  node.gossip.search(false)
  t.is(node.gossip.searchStep, 0)
  await waitFor('statements pass as before', () => sameTrustState(node, fixed))
  await fixed.authority.intake(network.second, 'test')
  await waitFor('second trust', () => sameTrustState(node, fixed))
})

test('S37 a search drops half the inbound peers and keeps a configured key', async (t) => {
  const network = makeNetwork()
  const keyPair = pairOf('kept')
  const node = await makeNode(t, network, { knows: [network.first], keyPair, timers: fastTimers() })
  const address = node.gossip.address()!
  const rogues: Rogue[] = []
  for (let number = 0; number < 4; number++) {
    const rogue = await dialAsRogue(t, network, { address })
    await greeted(rogue)
    rogues.push(rogue)
  }
  await waitFor('four inbound', () => node.gossip.peers().length === 4)
  node.gossip.search(true)
  await waitFor('two are dropped', () => rogues.filter(({ gone }) => gone).length === 2)
  t.alike(
    rogues.flatMap((rogue) => byes(rogue)),
    [BYE.full, BYE.full]
  )
  t.is(toHex(node.gossip.key), toHex(keyPair.key))
  t.is(node.gossip.address(), address)
  t.absent(hasLogged(node, 'search-renewed'))
  node.gossip.search(false)
})

/** A fake application swarm that records calls. */
function fakeSwarm(calls: string[]): object {
  const discovery = {
    refresh: async () => void calls.push('refresh'),
    destroy: async () => void calls.push('leave')
  }
  return {
    keyPair: { publicKey: alloc(32).fill(1), secretKey: alloc(64) },
    connections: [],
    on: () => undefined,
    off: () => undefined,
    join: () => (calls.push('join'), discovery),
    joinPeer: () => undefined,
    leavePeer: () => undefined
  }
}

test('S40 a search escalates every five minutes until it is stopped', async (t) => {
  const network = makeNetwork()
  const calls: string[] = []
  const clock = new DrivenClock()
  const node = await makeNode(t, network, { swarm: fakeSwarm(calls), timers: clock })
  await clock.drive(MINUTE)
  calls.length = 0
  node.gossip.search(true)
  t.alike(calls, ['refresh'], 'the first topic lookup is immediate')
  t.alike(loggedSteps(node), [1])
  await clock.drive(5 * MINUTE - 1)
  t.is(node.gossip.searchStep, 1)
  // Up to 30 s of jitter keeps the fleet from searching in lockstep.
  await clock.drive(30 * SECOND + 1)
  t.is(node.gossip.searchStep, 2)
  await clock.drive(11 * MINUTE)
  t.alike(loggedSteps(node), [1, 2, 3, 4])
  // A node without peers also refreshes independently of the search.
  const moves = calls.filter((call) => call !== 'refresh')
  t.alike(moves, ['leave', 'join'], 'rejoined')
  node.gossip.search(false)
  await clock.drive(3 * HOUR)
  t.alike(loggedSteps(node), [1, 2, 3, 4])
  node.gossip.search(true)
  await clock.drive(HOUR)
  t.alike(loggedSteps(node).slice(4), [1, 2, 3, 4, 5, 6], 'a new search starts at step 1')
  t.ok(hasLogged(node, 'out-of-band'))
  await clock.drive(HOUR)
  t.is(loggedSteps(node).at(10), 1, 'repeats after an hour')
})

const requestedSets = ({ frames }: Rogue): unknown[] =>
  frames.flatMap(({ number, bytes }) =>
    number === FRAME.buckets ? [decodeBuckets(bytes).set.type] : []
  )

test('S37 HELLO advertises the newest beacon, and a newer one is requested at once', async (t) => {
  const network = actNetwork()
  const place = { channel: 'stable', epoch: 1, seq: 1 }
  const node = await actNode(t, network, {
    knows: [network.statements.first],
    running: () => place,
    newest: () => ({ release: network.release, epoch: 1, seq: 2 }),
    servesBytes: false
  })
  const nowS = hello.clockS
  const beacon = beaconBy(network, 5, beaconBodyFor(node.authority), { seq: 7 })
  t.is(node.gossip.publish(beacon).answer, 'accepted')
  const address = node.gossip.address()!
  const connect = async (beaconTsS: number): Promise<Rogue> => {
    const greeting = encodeHello({ ...hello, beaconTsS, beaconSeq: 8 })
    const rogue = await dialAsRogue(t, network, { address, greeting })
    await waitFor('the first summary', () =>
      rogue.frames.some(({ number }) => number === FRAME.sums)
    )
    return rogue
  }
  const [newer, same, ahead] = [
    await connect(nowS + 60),
    await connect(nowS),
    await connect(nowS + 3_600)
  ]
  t.alike([newer, same, ahead].map(requestedSets), [[51], [], []])
  t.alike([newer.greeting?.roles, newer.greeting?.running], [HELLO_ROLE.catchingUp, place])
  t.alike([newer.greeting?.beaconTsS, newer.greeting?.beaconSeq], [nowS, 7])
})
