/** Tests discovery and synchronization between real gossip nodes on loopback. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import createTestnet from '@hyperswarm/testnet'
import test, { type TestContext } from 'brittle'
import type { Authority } from '../../../../lib/core/authority/authority.ts'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import type { PoolOptions } from '../../../../lib/core/evidence/pool-view.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { censusInterval } from '../../../../lib/core/evidence/census/census-set.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import {
  item,
  makeNetwork,
  makeNode,
  makeNodeWith,
  membershipOf,
  nowMs,
  pairOf,
  sameTrustState,
  type Node,
  type NodeOptions
} from '../../../support/net/test-network.ts'
import { reservePort } from '../../../support/ports.ts'
import { waitFor } from '../../../support/wait.ts'
import { newestKept } from '../../../../lib/core/evidence/membership/membership-store.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'

const steadyMs = (): number => realClock().steadyMs()

test('a node with only the network id syncs statements and evidence from a peer', async (t) => {
  const network = makeNetwork()
  const { first, second, era } = network
  const old = await makeNode(t, network, { knows: [first, second, era] })
  for (let number = 0; number < 100; number++) old.pool.offer(item(2, number))
  const fresh = await makeNode(t, network, { peers: [old.gossip.address()!] })
  await waitFor('equal trust state', () => sameTrustState(old, fresh))
  await waitFor('all evidence', () => fresh.pool.items.size === 100)
  t.is(fresh.authority.trustState.trust?.body.version, 2)
  t.is(fresh.authority.trustState.eras.length, 1)
  t.ok(fresh.gossip.peers().every(({ outbound, ready }) => outbound && ready))
})

test('three nodes that know one address find each other without any other DHT node', async (t) => {
  const network = makeNetwork()
  const middle = await makeNode(t, network, { knows: [network.first] })
  const byName = middle.gossip.address()!.replace('127.0.0.1', 'localhost')
  const left = await makeNode(t, network, { peers: [byName] })
  const right = await makeNode(t, network, { peers: [middle.gossip.address()!] })
  await waitFor(
    'trust everywhere',
    () => sameTrustState(middle, left) && sameTrustState(middle, right)
  )
  left.gossip.publish(item(1, 1))
  right.gossip.publish(item(2, 2))
  await waitFor('both items everywhere', () =>
    [left, middle, right].every(({ pool }) => pool.items.size === 2)
  )
  await right.authority.intake(network.second, 'test')
  await waitFor('second trust at the far end', () => sameTrustState(left, right))
  t.is(left.authority.trustState.trust?.body.version, 2)
})

test('S37 a cached peer is reached without static peers or a DHT', async (t) => {
  const network = makeNetwork()
  const known = await makeNode(t, network, { knows: [network.first], keyPair: pairOf('known') })
  const dead = createSocket('udp4').bind(0, '127.0.0.1')
  t.teardown(() => dead.close())
  await once(dead, 'listening')
  const saved = [known.gossip.address()!, `127.0.0.1:${dead.address().port}#${'y'.repeat(52)}`]
  const passive = { saved, keep: () => undefined }
  const back = await makeNode(t, network, { passive })
  await waitFor('trust', () => sameTrustState(known, back))
  t.is(back.gossip.peers().length, 1)
})

test('a static peer that starts late is reached', async (t) => {
  const network = makeNetwork()
  const keyPair = pairOf('late')
  const port = await reservePort()
  const early = await makeNode(t, network, {
    peers: [`127.0.0.1:${port}#${Buffer.from(keyPair.key).toString('hex')}`]
  })
  const late = await makeNode(t, network, { knows: [network.first], port, keyPair })
  await waitFor('trust', () => sameTrustState(early, late))
  t.is(late.gossip.address()?.startsWith(`127.0.0.1:${port}#`), true)
})

test('statements and evidence reach all eight nodes of a DHT', async (t) => {
  const testnet = await createTestnet(6)
  t.teardown(() => testnet.destroy(), { order: Infinity })
  const network = makeNetwork()
  const options = { bootstrap: testnet.bootstrap }
  const nodes: Node[] = [await makeNode(t, network, { ...options, knows: [network.first] })]
  while (nodes.length < 8) nodes.push(await makeNode(t, network, options))
  const [head, ...rest] = nodes
  await waitFor('trust everywhere', () => rest.every((node) => sameTrustState(head!, node)))
  nodes.forEach(({ gossip }, number) => gossip.publish(item(1 + (number % 2), number)))
  await waitFor('every statement everywhere', () =>
    nodes.every(({ pool }) => pool.items.size === 8)
  )
  await nodes[5]!.authority.intake(network.second, 'test')
  await waitFor('second trust everywhere', () => rest.every((node) => sameTrustState(head!, node)))
  t.is(head!.authority.trustState.trust?.body.version, 2)
})

test('anti-entropy reconciles in both directions and then settles', async (t) => {
  const network = makeNetwork()
  const knows = [network.first]
  const one = await makeNode(t, network, { knows })
  const two = await makeNode(t, network, { knows })
  const sinceMs = steadyMs()
  for (let number = 0; number < 300; number++) {
    if (number % 3 !== 0) one.pool.offer(item(2, number))
    if (number % 3 !== 1) two.pool.offer(item(2, number))
  }
  const three = await makeNode(t, network, {
    knows,
    peers: [one.gossip.address()!, two.gossip.address()!]
  })
  await waitFor('300 everywhere', () =>
    [one, two, three].every(({ pool }) => pool.items.size === 300)
  )
  await waitFor('settled', () => three.gossip.settled(sinceMs))
  t.is(three.gossip.settled(steadyMs() + 1), false, 'not from now on')
  t.is(one.gossip.settled(sinceMs), false, 'inbound strangers do not count')
  t.is(three.gossip.coverage(new Uint8Array(32).fill(2), 0), 1_000_000)
  t.is(three.gossip.clockSkewMs(), null, 'two peers are too few to estimate skew')
})

/** Without a trust statement the pool treats every node as a member, so check `isOpen` too. */
const isEnrolled = ({ pool }: Node<Pool>, slot: number): boolean =>
  !pool.isOpen && pool.memberOf(pairOf(`node ${slot}`).key) !== null

/** Replicate either all three memberships or just one. */
for (const places of [undefined, { common: 1, others: 8 }]) {
  const label = places === undefined ? 'all slots' : 'one slot'
  test(`census and ${label} propagate through the real pool`, async (t) => {
    await countEachOther(t, places)
  })
}

async function countEachOther(t: TestContext, places?: PoolOptions['places']): Promise<void> {
  const network = makeNetwork()
  const census = {
    running: alloc(8),
    protoLow: 1,
    protoHigh: 1,
    eraBits: 0,
    migratable: true,
    platform: 1,
    flags: 0
  }
  const nodes: Node<Pool>[] = []
  for (const slot of [0, 1, 2]) {
    const nodePair = pairOf(`node ${slot}`)
    const deps = {
      network,
      makePool: ({ trustState }: Authority) => new Pool(trustState, places && { places })
    }
    const before = nodes.at(-1)?.gossip.address()
    const node = await makeNodeWith(t, deps, {
      knows: slot === 0 ? [network.first] : [],
      peers: before ? [before] : [],
      membership: membershipOf(network, slot, nodePair),
      nodePair
    })
    node.authority.onChange((trustState) => node.pool.setContext({ trustState }))
    nodes.push(node)
  }
  await waitFor('all nodes are enrolled', () => nodes.every(isEnrolled))
  await waitFor('slots everywhere', () =>
    nodes.every(({ pool }) =>
      pool.sets().some(({ ref, count }) => ref.type === 0 && count === (places?.common ?? 3))
    )
  )
  nodes.forEach(({ gossip }, slot) => {
    const draft = {
      subject: network.id.slice(0, 16),
      stage: 0,
      interval: censusInterval(nowMs),
      seq: 0,
      ttlS: 10_800,
      body: { tag: 'census', census } as const
    }
    const evidence = signEvidence(network.id, pairOf(`node ${slot}`), draft, nowMs / 1_000)
    t.is(gossip.publish(evidence.wire).answer, 'accepted')
  })
  await waitFor('three in the census everywhere', () =>
    nodes.every(({ pool }) => pool.members(nowMs).length === 3)
  )
  t.ok(nodes.every((node) => nodes.every((_, slot) => isEnrolled(node, slot))))
  await waitFor('certificates are shown', () =>
    nodes[1]!.gossip.peers().every(({ member }) => member !== null)
  )
  t.absent(nodes.some(({ events }) => events.some(({ event }) => event === 'gossip-reject')))
}

test('a peer that dialled in settles a node only if that node would have dialled it', async (t) => {
  const network = makeNetwork()
  const keyPair = pairOf('publisher')
  const start = (options: NodeOptions) =>
    makeNode(t, network, { knows: [network.first], ...options })
  // Its dials lead nowhere, so the connection is inbound.
  const port = await reservePort()
  const naming = await start({ peers: [`127.0.0.1:${port}#${toZ32(keyPair.key)}`] })
  const other = await start({})
  await start({ keyPair, peers: [naming.gossip.address()!, other.gossip.address()!] })
  await waitFor('the node that names it', () => naming.gossip.settled(0))
  await waitFor('two rounds on the other', () => other.gossip.settled(0, { anyPeer: true }))
  t.alike(
    naming.gossip.peers().map(({ outbound }) => outbound),
    [false]
  )
  t.absent(other.gossip.settled(0))
})

const countMemberships = ({ pool }: Node<Pool>): number => pool.sets()[0]?.count ?? 0

test('a new node fetches the memberships of departed nodes only if it asks for them', async (t) => {
  const network = makeNetwork()
  const deps = { network, makePool: ({ trustState }: Authority) => new Pool(trustState) }
  const knows = [network.first]
  const old = await makeNodeWith(t, deps, { knows, wallMs: () => nowMs + HOUR })
  for (let slot = 0; slot < 40; slot++)
    old.pool.offer(membershipOf(network, slot, pairOf(`node ${slot}`), { slots: 40 }), nowMs)
  const peers = [old.gossip.address()!]
  const added = await makeNodeWith(t, deps, { knows, peers })
  await waitFor('the newest memberships', () => countMemberships(added) >= newestKept)
  const asking = await makeNodeWith(t, deps, { knows, peers, syncsDeparted: true })
  await waitFor('all memberships', () => countMemberships(asking) === 40)
  t.is(countMemberships(added), newestKept)
})
