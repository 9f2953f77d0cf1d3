// What a shared swarm relies on, and what `test/support/net/model-swarm.ts` imitates.
import createTestnet from '@hyperswarm/testnet'
import test, { type TestContext } from 'brittle'
import HyperDHT from 'hyperdht'
import Hyperswarm from 'hyperswarm'
import { alloc, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { SharedSwarm } from '../../../../lib/net/gossip/discovery/shared-swarm.ts'
import { discoveryTopic } from '../../../../lib/net/gossip/discovery/topic-shards.ts'
import { until } from '../../../support/wait.ts'

const timeout = { timeout: 120_000 }
const topic = alloc(32).fill(7)
const announcing = { server: true, client: false }

async function openNetwork(t: TestContext): Promise<(maxPeers?: number) => Hyperswarm> {
  const { bootstrap } = await createTestnet(3, t)
  return (maxPeers = 64) => {
    const dht = new HyperDHT({ host: '127.0.0.1', bootstrap, firewalled: false })
    const swarm = new Hyperswarm({ dht, maxPeers } as ConstructorParameters<typeof Hyperswarm>[0])
    swarm.on('connection', (connection) => connection.on('error', noop))
    t.teardown(() => swarm.destroy(), { order: -1 })
    return swarm
  }
}

async function lookUp(swarm: Hyperswarm, target: Bytes): Promise<ReadonlySet<string>> {
  const found = new Set<string>()
  for await (const { peers } of swarm.dht.lookup(target))
    for (const { publicKey } of peers) found.add(toHex(publicKey))
  return found
}

const nameOf = (swarm: Hyperswarm): string => toHex(swarm.keyPair.publicKey)
const connectionsOf = (swarm: Hyperswarm): number => [...swarm.connections].length

test('a peer that is joined and left is dialled once, whatever the limits', timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  const [server, first, second] = [newSwarm(1), newSwarm(0), newSwarm(0)]
  const discovery = server.join(topic, announcing)
  await discovery.flushed()
  t.alike([...(await lookUp(first, topic))], [nameOf(server)])
  for (const swarm of [first, second]) {
    swarm.joinPeer(server.keyPair.publicKey)
    swarm.leavePeer(server.keyPair.publicKey)
  }
  const { explicit, topics } = first.peers.get(nameOf(server))!
  t.alike([explicit, topics], [false, []])
  await until(() => connectionsOf(server) === 2)
  await discovery.destroy()
  t.is((await lookUp(first, topic)).size, 0, 'the announcement is withdrawn')
  t.is(connectionsOf(server), 2, 'and the connections stay')
})

test('a peer is forgotten once its dial or its connection has ended', timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  const [server, client] = [newSwarm(), newSwarm()]
  await server.listen()
  for (const key of [server.keyPair.publicKey, newSwarm().keyPair.publicKey]) {
    client.joinPeer(key)
    client.leavePeer(key)
  }
  t.is(client.peers.size, 2)
  await until(() => connectionsOf(server) === 1 && client.peers.size === 1)
  for (const connection of server.connections) connection.destroy()
  await until(() => client.peers.size === 0)
})

test('a shared swarm withdraws its topic before its share is full', timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  const [app, network] = [newSwarm(32), alloc(32).fill(1)]
  const context = { clock: realClock(), random: realRandom() }
  const events = { onConnection: noop, gossiping: () => [] }
  const shared = new SharedSwarm(context, { network, swarm: app }, events)
  t.teardown(() => shared.close(), { order: -2 })
  await shared.open((error) => t.fail(String(error)))
  const isAnnounced = async (): Promise<boolean> =>
    (await lookUp(app, discoveryTopic(network))).has(nameOf(app))
  await until(isAnnounced)
  // Like libraries before 0.33.0, these dial every peer of the topic.
  const others = [newSwarm(), newSwarm(), newSwarm()]
  for (const other of others) other.join(discoveryTopic(network), { server: false, client: true })
  await until(async () => !(await isAnnounced()))
  t.is(connectionsOf(app), 3)
  t.is([...app.explicitPeers!].length, 0, "no joined peer lowers the app's limit")
  await others[0]!.destroy()
  await until(isAnnounced)
})
