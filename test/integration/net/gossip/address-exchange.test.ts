/** Real gossip nodes without a DHT, which at first know only one common peer. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import test, { type TestContext } from 'brittle'
import { equal } from '../../../../lib/core/base/bytes.ts'
import { parsePeer } from '../../../../lib/net/gossip/discovery/peer-address.ts'
import type { PeerCacheStore } from '../../../../lib/net/gossip/discovery/peer-cache.ts'
import {
  item,
  makeNetwork,
  makeNode,
  type Node,
  type NodeOptions
} from '../../../support/net/test-network.ts'
import { reservePort } from '../../../support/ports.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork()

function startNode(t: TestContext, options: NodeOptions = {}): Promise<Node> {
  return makeNode(t, network, { knows: [network.first], exchangesAddresses: true, ...options })
}

function addressOf({ gossip }: Node): string {
  return gossip.address() ?? ''
}

function isLinked(a: Node, b: Node): boolean {
  return a.gossip.peers().some(({ key, ready }) => ready && equal(key, b.gossip.key))
}

/** An address with a key that nobody has. */
function stale(port: number): string {
  return `127.0.0.1:${port}#${'y'.repeat(52)}`
}

function memoryStore(): PeerCacheStore {
  const store = {
    saved: [] as readonly string[],
    keep: (lines: readonly string[]) => void (store.saved = lines)
  }
  return store
}

async function assertConnected(
  t: TestContext,
  nodes: readonly Node[],
  what: string
): Promise<void> {
  const sizes = nodes.map(({ pool }) => pool.items.size)
  const published = nodes.map(({ gossip }, index) => gossip.publish(item(1, index)).answer)
  await waitFor(what, () =>
    nodes.every(({ pool }, i) => pool.items.size >= (sizes[i] ?? 0) + nodes.length)
  )
  t.alike(new Set(published), new Set(['accepted']), what)
}

test('evidence still spreads after the only static peer has left', async (t) => {
  const hub = await startNode(t)
  const peers = [addressOf(hub)]
  const nodes = await Promise.all([1, 2, 3].map(() => startNode(t, { peers })))
  await waitFor('a full mesh', () => nodes.every(({ gossip }) => gossip.peers().length === 3))
  await hub.gossip.close()
  await assertConnected(t, nodes, 'all three have all evidence')

  const late = await startNode(t, { peers: nodes.slice(0, 1).map(addressOf) })
  await waitFor('a later node finds the rest', () => nodes.every((node) => isLinked(late, node)))
  t.is(late.gossip.peers().length, 3)
})

test('nodes that all restart with new keys find each other at their saved ports', async (t) => {
  const hub = await startNode(t)
  const peers = [addressOf(hub)]
  const stores = [memoryStore(), memoryStore()]
  // Ports that no other test takes in between.
  const ports = [await reservePort(), await reservePort()]
  const before = await Promise.all(
    stores.map((passive, i) => startNode(t, { peers, passive, port: ports[i] ?? null }))
  )
  await waitFor('saved addresses', () => stores.every(({ saved }) => saved.length === 3))
  await Promise.all([hub, ...before].map(({ gossip }) => gossip.close()))

  const after = await Promise.all(stores.map((passive) => startNode(t, { peers, passive })))
  t.alike(
    after.map((node) => parsePeer(addressOf(node)).port),
    ports
  )
  t.unlike(after.map(addressOf), before.map(addressOf), 'the keys have changed')
  await assertConnected(t, after, 'both have all evidence')
})

test('a node whose port is taken after a restart is found at its new one', async (t) => {
  const [stayingStore, movingStore] = [memoryStore(), memoryStore()]
  const staying = await startNode(t, { passive: stayingStore })
  const port = await reservePort()
  const moving = await startNode(t, { peers: [addressOf(staying)], passive: movingStore, port })
  await waitFor('a saved address', () => movingStore.saved.length === 2)
  await moving.gossip.close()
  const squatter = createSocket('udp4').bind(port, '127.0.0.1')
  t.teardown(() => squatter.close())
  await once(squatter, 'listening')

  const moved = await startNode(t, { passive: movingStore })
  t.not(parsePeer(addressOf(moved)).port, port)
  await waitFor('the new address is saved', () => stayingStore.saved.includes(addressOf(moved)))
  t.ok(isLinked(staying, moved))
})

test('nodes that learn no addresses are dialled, whether they joined earlier or later', async (t) => {
  const hub = await startNode(t)
  const peers = [addressOf(hub)]
  const earlier = await startNode(t, { peers, exchangesAddresses: false })
  await waitFor('the first connection', () => isLinked(hub, earlier))
  const learner = await startNode(t, { peers })
  await waitFor('the earlier node is dialled', () => isLinked(learner, earlier))
  const later = await startNode(t, { peers, exchangesAddresses: false })
  await waitFor('the later node is dialled', () => isLinked(learner, later))
  await hub.gossip.close()
  await assertConnected(t, [earlier, learner, later], 'all three have all evidence')
})

test('a node that a full peer refuses is sent to others', async (t) => {
  const hub = await startNode(t, { inboundMax: 1 })
  const peers = [addressOf(hub)]
  const first = await startNode(t, { peers })
  await waitFor('the hub is full', () => isLinked(hub, first))
  const refused = await startNode(t, { peers })
  await waitFor('the referral', () => isLinked(refused, first))
  t.ok(isLinked(refused, first))
})

test('outbound connections stay limited in a larger fleet', async (t) => {
  const hub = await startNode(t)
  const nodes: Node[] = []
  for (let i = 0; i < 10; i++) nodes.push(await startNode(t, { peers: [addressOf(hub)] }))
  await waitFor('several peers each', () => nodes.every(({ gossip }) => gossip.peers().length >= 4))
  await hub.gossip.close()
  await assertConnected(t, nodes, 'all ten have all evidence')
  for (const { gossip } of nodes) t.ok(gossip.peers().filter((peer) => peer.outbound).length <= 7)
})

test('invalid and dead entries in the cache do not keep a node from the live one', async (t) => {
  const live = await startNode(t)
  const dead = createSocket('udp4').bind(0, '127.0.0.1')
  t.teardown(() => dead.close())
  await once(dead, 'listening')
  const saved = [
    'port x',
    'junk',
    stale(dead.address().port),
    stale(parsePeer(addressOf(live)).port)
  ]
  const node = await startNode(t, { passive: { saved, keep: () => undefined } })
  await waitFor('the live node', () => isLinked(node, live))
  t.is(node.gossip.peers().length, 1)
})
