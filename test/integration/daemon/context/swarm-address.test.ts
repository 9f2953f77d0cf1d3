/** How long a node's address lasts, and how others find it on a local network. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { cpSync, existsSync } from 'node:fs'
import test from 'brittle'
import { alloc, equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { createNodeNetwork, openDaemonContext } from '../../../../lib/daemon/context/context.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import {
  broadcastTargets,
  keyInAnswer,
  keyRequest
} from '../../../../lib/net/gossip/discovery/lan-search.ts'
import { parsePeer } from '../../../../lib/net/gossip/discovery/peer-address.ts'
import { makeNetwork, makeNode, nowMs, pairOf } from '../../../support/net/test-network.ts'
import { reservePort } from '../../../support/ports.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork()
const slow = { timeout: 120_000 }
/** Status records are numbered by the clock. */
const runningMs = (): number => nowMs + Math.round(performance.now())

async function addressAfterStart(home: string, swarm: object): Promise<string> {
  const flags = { network: formatJoin(network.id), swarm: { host: '127.0.0.1', ...swarm } }
  const { config } = await readConfig({ file: `${home}/none.toml`, named: false, env: {}, flags })
  const context = await openDaemonContext(home, config, noop)
  const gossip = await createNodeNetwork(context, { running: () => null })
  await gossip.ready()
  const address = gossip.address()!
  await waitFor('the saved port', () => existsSync(`${home}/daemon/peers`))
  await gossip.close()
  return address
}

test('a node keeps its address across restarts, and a copy of its home has another', async (t) => {
  const [folder, swarm] = [await t.tmp(), { bootstrap: 'none' }]
  const first = parsePeer(await addressAfterStart(`${folder}/a`, swarm))
  const second = parsePeer(await addressAfterStart(`${folder}/a`, swarm))
  // Another test may have taken the port in between.
  t.alike(second.key, first.key)
  cpSync(`${folder}/a`, `${folder}/b`, { recursive: true })
  t.absent(equal(parsePeer(await addressAfterStart(`${folder}/b`, swarm)).key, first.key))
})

test('a node with a DHT tries its last port again', async (t) => {
  const rendezvous = await makeNode(t, network, { rendezvous: true })
  const bootstrap = [parsePeer(rendezvous.gossip.address()!)]
  const port = await reservePort()
  const kept: (readonly string[])[] = []
  const start = async (saved: readonly string[]): Promise<number> => {
    const passive = { saved, keep: (lines: readonly string[]) => void kept.push(lines) }
    const { gossip } = await makeNode(t, network, {
      bootstrap,
      passive,
      firstPair: pairOf('first')
    })
    return parsePeer(gossip.address()!).port
  }
  t.is(await start([`port ${port}`]), port)
  t.alike(kept, [])
  const other = await start([`port ${port}`, 'a cached peer'])
  t.alike(kept, [[`port ${other}`, 'a cached peer']], 'and saves another if that one is taken')
})

test('two copies of a machine that start with one key both stay connected', slow, async (t) => {
  const knows = [network.first]
  const connect = async (name: string, wallMs: () => number, reportsLosses: boolean) => {
    const hub = await makeNode(t, network, { knows })
    const options = { knows, wallMs, peers: [hub.gossip.address()!], firstPair: pairOf('first') }
    const copies = [await makeNode(t, network, options), await makeNode(t, network, options)]
    for (const [index, { gossip }] of copies.entries()) {
      let losses = 0
      const read = () => makeReport({ name: `copy ${index} ${losses}` })
      gossip.status.report({ pair: pairOf('web'), read })
      gossip.onChange((change) => {
        if (!reportsLosses || change !== 'peers' || gossip.peers().some(({ ready }) => ready))
          return
        losses += 1
        gossip.status.refresh()
      })
    }
    await waitFor(
      `two connections (${name})`,
      () => hub.gossip.peers().filter(({ ready }) => ready).length === 2
    )
    t.absent(equal(copies[0]!.gossip.key, copies[1]!.gossip.key), name)
  }
  await Promise.all([
    connect('they start together', runningMs, false),
    connect('their records have equal numbers', () => nowMs, false),
    connect('each has the newer record when it connects', runningMs, true)
  ])
})

test('a node answers the broadcast request of its own network only', async (t) => {
  const { gossip } = await makeNode(t, network, { exchangesAddresses: true })
  const socket = createSocket('udp4')
  t.teardown(() => void socket.close())
  const ask = async (id: Bytes): Promise<Bytes | null> => {
    socket.send(keyRequest(id), parsePeer(gossip.address()!).port, '127.0.0.1')
    const [bytes] = (await once(socket, 'message')) as [Bytes]
    return keyInAnswer(bytes)
  }
  t.ok(equal((await ask(network.id)) ?? alloc(0), gossip.key))
  t.is(await ask(alloc(32)), null)
})

test('only subnets in which the fleet may be are searched', (t) => {
  const subnets = ['10.1.0.5/16', '192.0.2.7/24', '10.9.9.1/32']
  const searched = (hosts: readonly string[], all = false): string[] => {
    const targets = broadcastTargets(
      subnets,
      hosts.map((host) => ({ host, port: 49_900 })),
      all
    )
    return [...new Set(targets.map(({ host }) => host))]
  }
  t.alike(searched([]), [])
  t.alike(searched(['127.0.0.1', 'localhost', '198.51.100.1', '10.9.9.1']), [])
  t.alike(searched(['192.0.2.200']), ['192.0.2.255'])
  t.alike(searched(['laptop.test']), ['10.1.255.255'])
  t.alike(searched([], true), ['10.1.255.255'])
  const ports = broadcastTargets(subnets, [{ host: '192.0.2.1', port: 49_900 }], false)
  t.alike([ports[0]?.port, ports.at(-1)?.port], [49_737, 49_900])
})
