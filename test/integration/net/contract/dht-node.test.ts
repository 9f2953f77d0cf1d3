/** Pins the internals of hyperdht and dht-rpc with which an idle node saves traffic. */
/* oxlint-disable no-underscore-dangle -- names defined by hyperdht */
import { setTimeout as sleep } from 'node:timers/promises'
import createTestnet from '@hyperswarm/testnet'
import test from 'brittle'
import HyperDHT from 'hyperdht'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { keyPairFromSeed } from '../../../../lib/core/trust/keys.ts'
import { DelayingSwarm } from '../../../../lib/net/gossip/discovery/delaying-swarm.ts'
import { DirectDialDht } from '../../../../lib/net/gossip/discovery/dht-node.ts'
import { waitFor } from '../../../support/wait.ts'

const host = '127.0.0.1'

/** A node that listens on a DHT of three. The pings that it really sends are recorded. */
async function listeningNode(t: { teardown(fn: () => Promise<void>): void }) {
  const routers: HyperDHT[] = []
  for (let i = 0; i < 3; i++) {
    const bootstrap = routers.slice(0, 1).map((node) => ({ host, port: node.localAddress()!.port }))
    routers.push(new HyperDHT({ host, bootstrap, ephemeral: false, firewalled: false }))
    await routers[i]!.fullyBootstrapped()
  }
  const bootstrap = routers.map((node) => ({ host, port: node.localAddress()!.port }))
  const dht = new DirectDialDht({ host, bootstrap, ephemeral: true })
  const { ping } = HyperDHT.prototype as { ping: Function }
  const seen = { pings: 0, address: null as string | null }
  HyperDHT.prototype.ping = async function (this: HyperDHT, ...args: unknown[]) {
    const reply = await ping.apply(this, args)
    if (this !== dht) return reply
    seen.pings += 1
    return { ...reply, to: { ...reply.to, host: seen.address ?? reply.to.host } }
  }
  t.teardown(async () => {
    Object.assign(HyperDHT.prototype, { ping })
    for (const node of [dht, ...routers]) await node.destroy({ force: true })
  })
  const { key, secret } = keyPairFromSeed(alloc(32))
  const server = dht.createServer({ firewall: () => false }, (stream) => stream.destroy())
  await server.listen({ publicKey: key, secretKey: secret })
  const { relayAddresses } = server as unknown as { relayAddresses: typeof bootstrap }
  return { dht, seen, relay: relayAddresses[0]!, relays: relayAddresses.length }
}

test('relays are pinged every 18 seconds, and a new address is announced once', async (t) => {
  const { dht, seen, relay, relays } = await listeningNode(t)
  let nowMs = performance.now()
  Object.assign(performance, { now: () => nowMs })
  t.teardown(() => void Reflect.deleteProperty(performance, 'now'))
  let moves = 0
  dht.onNewAddress = () => (moves += 1)
  await waitFor('the first round of pings', () => seen.pings === relays)
  nowMs += 10_000
  await dht.ping(relay)
  t.alike([seen.pings, moves], [relays, 0])
  seen.address = '192.0.2.7'
  nowMs += 10_000
  await waitFor('the next round of pings', () => seen.pings >= 2 * relays)
  t.is(moves, 1)
})

test('a dial that finds nobody is recorded', async (t) => {
  const { dht } = await listeningNode(t)
  const { key } = keyPairFromSeed(alloc(32).fill(1))
  await new Promise((resolve) => dht.connect(key).once('error', resolve))
  t.alike(dht.dialFailures.causes, ['silent'])
})

test('the limits on punching through a symmetric NAT replace those of hyperdht', (t) => {
  const limitsOf = (dht: HyperDHT): readonly unknown[] => {
    t.teardown(() => dht.destroy({ force: true }))
    return ['_randomPunchLimit', '_randomPunchInterval'].map((name) => Reflect.get(dht, name))
  }
  t.alike(limitsOf(new HyperDHT({ host, bootstrap: [] })), [1, 20_000])
  t.alike(limitsOf(new DirectDialDht({ host, bootstrap: [] })), [4, 0])
})

test('a swarm knows which keys its lookups have returned', async (t) => {
  const { bootstrap } = await createTestnet(3, t)
  const dht = new HyperDHT({ host, bootstrap })
  const [announced, own] = [1, 2].map((byte) => {
    const { key, secret } = keyPairFromSeed(alloc(32).fill(byte))
    return { publicKey: key, secretKey: secret }
  })
  const topic = alloc(32).fill(3)
  await dht.announce(topic, announced!).finished()
  const limits = { maxPeers: 1, maxClientConnections: 0, backoffs: [1, 1, 1, 1] }
  const swarm = new DelayingSwarm({ ...limits, keyPair: own!, dht })
  t.teardown(() => swarm.destroy(), { order: -1 })
  t.absent(swarm.hasFound(announced!.publicKey))
  swarm.join(topic, { server: false, client: true })
  await waitFor('the lookup', () => swarm.hasFound(announced!.publicKey))
  t.absent(swarm.hasFound(topic))
})

test('an idle node renews its announcement with its relays, and seldom asks others', async (t) => {
  const { bootstrap } = await createTestnet(8, t)
  const [dht, client] = [new DirectDialDht({ host, bootstrap }), new HyperDHT({ host, bootstrap })]
  t.teardown(() => Promise.all([dht.destroy(), client.destroy()]))
  const { key, secret } = keyPairFromSeed(alloc(32))
  const server = dht.createServer({ firewall: () => false }, (stream) => stream.destroy())
  await server.listen({ publicKey: key, secretKey: secret })
  type Announcer = { _runUpdate(): Promise<void>; _closestNodes: unknown[]; refresh(): void }
  const announcer = Reflect.get(server, '_announcer') as Announcer
  const asksOthers = async (): Promise<boolean> => {
    await announcer._runUpdate()
    return announcer._closestNodes.length > 3
  }
  const rounds: boolean[] = []
  for (let round = 0; round < 7; round++) rounds.push(await asksOthers())
  t.alike(rounds, [false, false, false, false, false, true, false])
  let holders = 0
  for await (const _ of client.findPeer(key) as AsyncIterable<unknown>) holders += 1
  t.ok(holders >= 3, 'others find it')
  announcer.refresh()
  t.ok(await asksOthers(), 'a lost relay is replaced at once')

  const { queries } = Reflect.get(dht, 'stats') as { queries: { total: number } }
  const refreshes = (): number => {
    const before = queries.total
    dht.refresh()
    return queries.total - before
  }
  t.is(
    Array.from({ length: 12 }, refreshes).reduce((a, b) => a + b),
    2
  )
  Reflect.get(dht, '_onwakeup').call(dht)
  t.is(refreshes(), 1, 'the table is refreshed after a sleep')
})

test('every other announcement of a topic goes to the closest nodes only', async (t) => {
  const { bootstrap } = await createTestnet(8, t)
  const dht = new DirectDialDht({ host, bootstrap, ephemeral: true })
  const { key, secret } = keyPairFromSeed(alloc(32))
  const limits = { maxPeers: 1, maxClientConnections: 0, backoffs: [1, 1, 1, 1] }
  const swarm = new DelayingSwarm({
    ...limits,
    keyPair: { publicKey: key, secretKey: secret },
    dht
  })
  t.teardown(() => swarm.destroy())
  const session = swarm.join(alloc(32).fill(3), { server: true, client: true })
  const discovery = Reflect.get(session, 'discovery') as { _closestNodes: unknown[] }
  const asksAll = async (): Promise<boolean> => {
    await session.refresh()
    return discovery._closestNodes.length > 3
  }
  t.alike([await asksAll(), await asksAll(), await asksAll()], [true, false, true])
  dht.widenAnnouncements()
  t.ok(await asksAll())
})

test('the timer of the congestion window runs only while it has work', async (t) => {
  const { bootstrap } = await createTestnet(1, t)
  const dht = new DirectDialDht({ host, bootstrap, ephemeral: true })
  t.teardown(() => dht.destroy({ force: true }))
  await dht.fullyBootstrapped()
  const { io } = dht as unknown as {
    io: { _drainInterval: unknown; token(address: object, secret: number): Uint8Array }
  }
  await waitFor('the timer to stop', () => io._drainInterval === null)
  // The window holds 80 requests. The others wait for the timer.
  const replies = await Promise.all(Array.from({ length: 100 }, () => dht.ping(bootstrap[0]!)))
  t.is(replies.length, 100)
  await waitFor('the timer to stop again', () => io._drainInterval === null)
  io.token({ host }, 1)
  await sleep(1_000)
  t.not(io._drainInterval, null, 'the secrets of tokens go on being renewed')
})
