/** A full node admits members, and the peers that it refuses stay away for a while. */
import test from 'brittle'
import { waitingPeersMax } from '../../../../lib/core/base/limits.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { guestTurnMs } from '../../../../lib/net/gossip/admission/inbound-limits.ts'
import { BYE, decodeExchange } from '../../../../lib/core/records/frames/connection.ts'
import { encodeHello, HELLO_ROLE } from '../../../../lib/core/records/frames/hello.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { byes, dialAsRogue, greeted, hello, type Rogue } from '../../../support/net/rogue-peer.ts'
import {
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  sameTrustState,
  type Node,
  type NodeOptions,
  type TestNetwork
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

function certified(network: TestNetwork, slot: number): NodeOptions {
  const nodePair = pairOf(`node ${slot}`)
  return { membership: membershipOf(network, slot, nodePair), nodePair }
}

const refusals = ({ events }: Node): number =>
  events.filter(({ event }) => event === 'gossip-bye').length
const memberCount = ({ gossip }: Node): number =>
  gossip.peers().filter(({ ready, member }) => ready && member !== null).length

for (const kind of ['node', 'seeder without an invite', 'members-only node'] as const) {
  test(`a ${kind} admits a member while other peers hold all their places`, async (t) => {
    const network = makeNetwork(kind === 'members-only node' ? 'members' : 'any')
    const own = kind === 'seeder without an invite' ? {} : certified(network, 0)
    // Its clock stands still, so the peer that takes the place is never sent away.
    const options = { knows: [network.first], inboundMax: 1, timers: new DrivenClock(), ...own }
    const node = await makeNode(t, network, options)
    const address = node.gossip.address()!
    await greeted(await dialAsRogue(t, network, { address }))
    const streams: object[] = []
    const member = await makeNode(t, network, { peers: [address], ...certified(network, 1) })
    node.gossip.onStream(
      (stream, { key }) => String(key) === String(member.gossip.key) && streams.push(stream)
    )
    await waitFor('admitted', () => memberCount(node) === 1)
    t.is(refusals(member), 0)
    t.is(streams.length, 1, 'it replicates')
    const late = await dialAsRogue(t, network, { address })
    await waitFor('refused', () => byes(late).length > 0)
    t.alike(byes(late), [kind === 'members-only node' ? BYE.members : BYE.full])
  })
}

test('a refused member waits, and is admitted when it returns without other peers', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, {
    knows: [network.first],
    inboundMax: 1,
    ...certified(network, 0)
  })
  const peers = [node.gossip.address()!]
  await makeNode(t, network, { peers, ...certified(network, 1) })
  await waitFor('full', () => memberCount(node) === 1)
  const timers = new DrivenClock()
  const late = await makeNode(t, network, { peers, timers, ...certified(network, 2) })
  await waitFor('refused', () => refusals(late) === 1)
  // The swarm redials a lost peer within two seconds of real time.
  const refusedMs = performance.now()
  await waitFor('the time for a redial', () => performance.now() > refusedMs + 2.5 * SECOND)
  t.alike([refusals(late), memberCount(node)], [1, 1], 'it has not dialled again')
  await timers.advance(7 * SECOND)
  await waitFor('admitted', () => memberCount(node) === 2)
  t.is(refusals(late), 1)
})

test('peers that promise a certificate and send none do not keep a member out', async (t) => {
  const network = makeNetwork()
  const timers = new DrivenClock()
  const node = await makeNode(t, network, { knows: [network.first], inboundMax: 1, timers })
  const address = node.gossip.address()!
  const greeting = encodeHello({ ...hello, roles: HELLO_ROLE.certified })
  const rogues: Rogue[] = []
  for (let count = 0; count <= waitingPeersMax; count++) {
    const rogue = await dialAsRogue(t, network, { address, greeting })
    await greeted(rogue)
    rogues.push(rogue)
  }
  t.is(rogues.filter(({ gone }) => gone).length, 0, 'one is admitted and the others wait')
  const member = await makeNode(t, network, { peers: [address], ...certified(network, 1) })
  await waitFor('admitted', () => memberCount(node) === 1 && rogues[1]?.gone === true)
  t.is(rogues.filter(({ gone }) => gone).length, 1, 'the oldest made room')
  t.ok(
    rogues.slice(1).every(({ frames }) => frames.length === 0),
    'waiting peers are told nothing'
  )
  await timers.advance(6 * SECOND)
  await waitFor('synced', () => sameTrustState(member, node))
  await waitFor('refused', () => rogues.slice(2).every((rogue) => byes(rogue)[0] === BYE.full))
})

for (const [access, reason] of [
  ['any', 'it is full'],
  ['members', 'it accepts only members']
] as const) {
  test(`a peer that is refused because ${reason} can say so`, async (t) => {
    const network = makeNetwork(access)
    const options = { knows: [network.first], inboundMax: 1, timers: new DrivenClock() }
    const node = await makeNode(t, network, { ...options, ...certified(network, 0) })
    const address = node.gossip.address()!
    await greeted(await dialAsRogue(t, network, { address }))
    const late = await makeNode(t, network, { peers: [address] })
    await waitFor('refused', () => refusals(late) > 0 && late.gossip.peers().length === 0)
    const why = late.gossip.whyNoPeers()
    t.is(why?.cause, 'refused')
    t.ok(why?.text.includes(reason), why?.text)
  })
}

test("peers on apps' swarms take turns at a full node, and are not passed on", async (t) => {
  const network = makeNetwork()
  const timers = new DrivenClock()
  const node = await makeNode(t, network, { knows: [network.first], inboundMax: 1, timers })
  const dial = async (roles: number): Promise<Rogue> => {
    const greeting = encodeHello({ ...hello, roles })
    return await dialAsRogue(t, network, { address: node.gossip.address()!, greeting })
  }
  const first = await dial(HELLO_ROLE.sharesSwarm)
  await waitFor('admitted', () => node.gossip.peers().some(({ ready }) => ready))
  const early = await dial(HELLO_ROLE.sharesSwarm)
  await waitFor('refused', () => byes(early).length > 0)
  const referral = early.frames.find(({ number }) => number === FRAME.exchange)!
  t.alike(decodeExchange(referral.bytes), [])
  await timers.advance(guestTurnMs)
  const other = await dial(0)
  await waitFor('refused', () => byes(other).length > 0)
  t.alike(byes(first), [], 'a peer with a swarm of its own displaces nobody')
  const second = await dial(HELLO_ROLE.sharesSwarm)
  await waitFor('displaced', () => byes(first).length > 0)
  t.alike([byes(first), byes(second)], [[BYE.full], []])
})
