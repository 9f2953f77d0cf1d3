/** Pins the internals of hyperdht and dht-rpc with which an idle node saves traffic. */
import test from 'brittle'
import HyperDHT from 'hyperdht'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { keyPairFromSeed } from '../../../../lib/core/trust/keys.ts'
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
  t.alike(dht.dialFailures, ['silent'])
})
