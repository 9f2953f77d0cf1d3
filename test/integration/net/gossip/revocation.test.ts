/** Tests that open connections end with the membership that opened them. */
import test, { type TestContext } from 'brittle'
import { concat, equal, fromText, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, KIB } from '../../../../lib/core/base/units.ts'
import { ROLE } from '../../../../lib/core/records/authority/roles.ts'
import type { Trust } from '../../../../lib/core/records/authority/trust.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { encodeHello, HELLO_ROLE } from '../../../../lib/core/records/frames/hello.ts'
import { linkKeyInput } from '../../../../lib/net/gossip/channel.ts'
import { encodeProof } from '../../../../lib/core/records/frames/connection.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { sign } from '../../../../lib/core/trust/keys.ts'
import { attempt, isOtaError } from '../../../../lib/core/base/errors.ts'
import { AppConnection, ManualSwarm, type PeerApp } from '../../../support/library/peer-app.ts'
import { dialAsRogue, hello, type Rogue } from '../../../support/net/rogue-peer.ts'
import {
  makeNetwork,
  makeNode,
  membershipOf,
  nowMs,
  pairOf,
  revokeOf,
  seal,
  type Node,
  type NodeOptions,
  type TestNetwork
} from '../../../support/net/test-network.ts'
import { bytesOver, createStoreNode, publishNoise } from './store-node.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork('members')

function member(slot: number, invite: Parameters<typeof membershipOf>[3] = {}, of = network) {
  const nodePair = pairOf(`n${slot}`)
  return { knows: [of.first], membership: membershipOf(of, slot, nodePair, invite), nodePair }
}

function nextTrust({ id, trust, signer }: TestNetwork, change: Partial<Trust>): Bytes {
  return seal(id, { tag: 'trust', trust: { ...trust, version: 2, ...change } }, [signer])
}

const via = ({ gossip }: Node): NodeOptions => ({ peers: [gossip.address()!] })
const readyPeers = ({ gossip }: Node) => gossip.peers().filter(({ ready }) => ready)
const isLinked = (a: Node, b: Node): boolean =>
  readyPeers(a).some(({ key }) => equal(key, b.gossip.key))

async function dialAsMember(t: TestContext, server: Node, membership: Bytes): Promise<Rogue> {
  const greeting = encodeHello({ ...hello, roles: HELLO_ROLE.certified })
  const rogue = await dialAsRogue(t, network, { address: server.gossip.address()!, greeting })
  const linkKey = hash([linkKeyInput(rogue.stream.handshakeHash)])
  const input = concat([fromText('upswell/gossip/cert'), linkKey, Uint8Array.of(0)])
  rogue.channel.send(FRAME.proof, encodeProof({ membership, signature: sign(input, pairOf('n1')) }))
  await waitFor('the proof', () => server.gossip.peers().some((peer) => peer.member !== null))
  return rogue
}

test('a revoked slot loses its swarm and data connections, and others keep theirs', async (t) => {
  const seed = await createStoreNode(t, network, member(0))
  const revoked = await createStoreNode(
    t,
    network,
    { ...member(1), ...via(seed) },
    { stallMs: 500 }
  )
  const other = await createStoreNode(t, network, { ...member(2), ...via(seed) })
  await Promise.all([revoked.dial(), other.dial()])
  await seed.authority.intake(revokeOf(network, [1]), 'test')
  t.absent(isLinked(seed, revoked), 'at once')
  const artifact = await publishNoise(t, seed, 256 * KIB)
  const fetching = revoked.store
    .fetchTree(artifact, { into: `${revoked.folder}/into` })
    .catch(isOtaError)
  await other.store.fetchTree(artifact, { into: `${other.folder}/into` })
  t.ok(await fetching)
  t.ok(bytesOver([...revoked.swarm, ...revoked.data]) < 16 * KIB)
  t.is(other.swarm.length, 1)
  await waitFor('it has its revocation', () => revoked.authority.trustState.revokes.length === 1)
})

test('revoking an invite cuts off all its nodes, and its expiry none', async (t) => {
  let wallMs = nowMs
  const server = await makeNode(t, network, { ...member(0), wallMs: () => wallMs })
  const join = (options: NodeOptions) => makeNode(t, network, { ...options, ...via(server) })
  await join(member(1, { name: 'stolen' }))
  await join(member(2, { name: 'stolen' }))
  const enrolledInTime = await join(member(3, { name: 'expiring', notAfterMs: nowMs + 1 }))
  await waitFor('three members', () => readyPeers(server).length === 3)
  wallMs += DAY
  await server.authority.intake(revokeOf(network, [], 'stolen'), 'test')
  t.is(readyPeers(server).length, 1)
  t.ok(isLinked(server, enrolledInTime))
})

test('a trust that removes the enrol key reaches the peers that it cuts off', async (t) => {
  const first = await makeNode(t, network, member(0))
  const second = await makeNode(t, network, { ...member(1), ...via(first) })
  const third = await makeNode(t, network, { ...member(2), ...via(second) })
  await waitFor('a line', () => readyPeers(second).length === 2 && isLinked(first, second))
  const replacement = { key: pairOf('new').key, label: 'new', draw: null, organisation: null }
  const roles = network.trust.roles.map((role) =>
    role.role === ROLE.enrol ? { ...role, members: [replacement] } : role
  )
  await first.authority.intake(nextTrust(network, { roles }), 'test')
  t.is(first.gossip.expelledWithTrust, 1)
  await waitFor('the trust', () => third.authority.trustState.trust?.body.version === 2)
  t.alike(
    [first, second, third].map((node) => readyPeers(node).length),
    [0, 0, 0]
  )
})

test('a switch to members-only access cuts off peers without a slot', async (t) => {
  const open = makeNetwork('any')
  const server = await makeNode(t, open, member(0, {}, open))
  const kept = await makeNode(t, open, { ...member(1, {}, open), ...via(server) })
  const revoked = await makeNode(t, open, { ...member(2, {}, open), ...via(server) })
  await makeNode(t, open, { knows: [open.first], ...via(server) })
  const proven = (): number => readyPeers(server).filter((peer) => peer.member !== null).length
  await waitFor('three peers', () => readyPeers(server).length === 3 && proven() === 2)
  await server.authority.intake(revokeOf(open, [2]), 'test')
  t.ok(isLinked(server, revoked), 'anyone may stay connected')
  t.is(proven(), 1, 'but not as a member')
  await server.authority.intake(nextTrust(open, { access: 'members' }), 'test')
  t.is(readyPeers(server).length, 1)
  t.ok(isLinked(server, kept))
})

test('a certificate accepted before the first trust is verified when it arrives', async (t) => {
  const server = await makeNode(t, network, { ...member(0), knows: [] })
  const forged = membershipOf({ ...network, enrol: pairOf('nobody') }, 1, pairOf('n1'), {
    enrol: network.enrol.key
  })
  const rogue = await dialAsMember(t, server, forged)
  await server.authority.intake(network.first, 'test')
  await waitFor('the cut', () => rogue.gone)
  t.absent(rogue.frames.some(({ number }) => number === FRAME.auth))
})

test('closing the gossip channel does not keep replication open', async (t) => {
  const server = await makeNode(t, network, member(0))
  const rogue = await dialAsMember(t, server, member(1).membership)
  rogue.channel.close()
  await waitFor('replication only', () => readyPeers(server).length === 0)
  t.absent(rogue.stream.destroyed)
  await server.authority.intake(revokeOf(network, [1]), 'test')
  await waitFor('the cut', () => rogue.stream.destroyed)
})

test("a revoked peer stops replicating on an app's connection, which stays open", async (t) => {
  const keys: Bytes[] = []
  const open = async (slot: number) => {
    const swarm = new ManualSwarm()
    const storeOptions = { stallMs: 500, ownCores: () => keys }
    const node = await createStoreNode(t, network, { ...member(slot), swarm }, storeOptions)
    return { node, app: { swarm } as PeerApp }
  }
  const [seed, revoked] = [await open(0), await open(1)]
  const connection = await new AppConnection([seed.app, revoked.app], false).open()
  t.teardown(() => connection.cut())
  await waitFor('a member', () => isLinked(seed.node, revoked.node))
  const fetchNew = async (bytes: number): Promise<boolean> => {
    const artifact = await publishNoise(t, seed.node, bytes)
    keys.push(artifact.tree.key)
    const { store, folder } = revoked.node
    await Promise.all([seed.node.store.openFeeds([]), store.openFeeds([])])
    return !isOtaError(
      await attempt(() => store.fetchTree(artifact, { into: `${folder}/${bytes}` }))
    )
  }
  t.ok(await fetchNew(KIB), 'as a member')
  await seed.node.authority.intake(revokeOf(network, [1]), 'test')
  t.is(readyPeers(seed.node).length, 0)
  await waitFor('its revocation', () => revoked.node.authority.trustState.revokes.length === 1)
  await waitFor('the BYE', () => readyPeers(revoked.node).length === 0)
  // It goes on asking for cores all the same.
  revoked.node.store.replicate(connection.ends[1].stream)
  t.absent(await fetchNew(2 * KIB), 'after its revocation')
  connection.chat()
  await waitFor('the chat', () => connection.hasDeliveredAll)
  t.is(connection.damage, null)
})
