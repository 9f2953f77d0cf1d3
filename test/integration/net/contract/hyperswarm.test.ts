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
import { SwarmShare } from '../../../../lib/net/gossip/discovery/swarm-share.ts'
import { discoveryTopic } from '../../../../lib/net/gossip/discovery/topic-shards.ts'
import { until } from '../../../support/wait.ts'

const timeout = { timeout: 120_000 }
const topic = alloc(32).fill(7)
const network = alloc(32).fill(1)
const announcing = { server: true, client: false }

type NewSwarm = (maxPeers?: number, firewall?: (key: Bytes) => boolean) => Hyperswarm

async function openNetwork(t: TestContext): Promise<NewSwarm> {
  const { bootstrap } = await createTestnet(3, t)
  return (maxPeers = 64, firewall) => {
    const dht = new HyperDHT({ host: '127.0.0.1', bootstrap, firewalled: false })
    const options: object = { dht, maxPeers, firewall }
    const swarm = new Hyperswarm(options as ConstructorParameters<typeof Hyperswarm>[0])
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

async function share(t: TestContext, swarm: Hyperswarm): Promise<void> {
  const context = { clock: realClock(), random: realRandom() }
  const events = { onConnection: noop, gossiping: () => [] }
  const shared = new SharedSwarm(context, { network, swarm }, events)
  t.teardown(() => shared.close(), { order: -2 })
  await shared.open((error) => t.fail(String(error)))
}

test('a peer is dialled once, whatever the limits', timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  const [server, first, second] = [newSwarm(1), newSwarm(0), newSwarm(0)]
  const discovery = server.join(topic, announcing)
  await discovery.flushed()
  t.alike([...(await lookUp(first, topic))], [nameOf(server)])
  for (const swarm of [first, second])
    SwarmShare.of(swarm, network).dial(server.keyPair.publicKey, 0)
  const { explicit, topics } = first.peers.get(nameOf(server))!
  t.alike([explicit, topics], [false, []])
  await until(() => connectionsOf(server) === 2)
  await discovery.destroy()
  t.is((await lookUp(first, topic)).size, 0, 'the announcement is withdrawn')
  t.is(connectionsOf(server), 2, 'and the connections stay')
})

test('a peer is forgotten once its dial or its connection has ended', timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  for (const maxPeers of [64, 0]) {
    const [server, client] = [newSwarm(), newSwarm(maxPeers)]
    const own = SwarmShare.of(client, network)
    await server.listen()
    for (const { keyPair } of [server, newSwarm()]) own.dial(keyPair.publicKey, 0)
    t.alike([client.peers.size, own.isAlive(nameOf(server))], [2, true])
    await until(() => connectionsOf(server) === 1 && client.peers.size === 1)
    for (const connection of server.connections) connection.destroy()
    await until(() => client.peers.size === 0)
    t.ok(own.dial(server.keyPair.publicKey, 0), `and can be dialled again, of ${maxPeers} peers`)
  }
})

test("the app's flush outlasts a dial, and ends", timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  const [server, client] = [newSwarm(), newSwarm()]
  await server.listen()
  SwarmShare.of(client, network).dial(server.keyPair.publicKey, 0)
  await client.flush()
  t.is(connectionsOf(client), 1)
})

test('a firewall bans nobody because of Upswell', timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  const contacts = new Set<string>()
  const guarded = newSwarm(64, (key) => !contacts.has(toHex(key)))
  const [stranger, contact] = [newSwarm(), newSwarm()]
  const blocking = newSwarm(64, (key) => toHex(key) === toHex(topic))
  contacts.add(nameOf(contact))
  await guarded.listen()
  const announced = (): Promise<ReadonlySet<string>> => lookUp(contact, discoveryTopic(network))
  for (const swarm of [stranger, contact, blocking]) await share(t, swarm)
  await until(async () => (await announced()).size === 3)
  await share(t, guarded)
  await until(() => connectionsOf(guarded) === 1)
  t.alike([...guarded.peers.keys()], [nameOf(contact)], 'it dials only those whom it admits')
  t.absent((await announced()).has(nameOf(guarded)), 'and attracts nobody')
  contacts.add(nameOf(stranger))
  stranger.joinPeer(guarded.keyPair.publicKey)
  await until(() => connectionsOf(guarded) === 2)
})

test('a shared swarm withdraws its topic before its share is full', timeout, async (t) => {
  const newSwarm = await openNetwork(t)
  const app = newSwarm(32)
  await share(t, app)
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
