/** Peers over TCP, directly and through a proxy. Every socket is on loopback. */
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { parseTcpPeer } from '../../../../lib/net/gossip/discovery/peer-address.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import {
  item,
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  sameTrustState,
  type Node,
  type NodeOptions
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork()
const hubKey = toZ32(pairOf('hub').key)
const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1')
)

const start = (t: TestContext, options: NodeOptions): Promise<Node> =>
  makeNode(t, network, { proxyEnv: {}, ...options })
const startHub = (t: TestContext, options: NodeOptions = {}): Promise<Node> =>
  start(t, { tcp: 0, keyPair: pairOf('hub'), knows: [network.first], ...options })
const addressOf = ({ gossip }: Node): string => gossip.tcpAddress()!
const portOf = (node: Node): number => parseTcpPeer(addressOf(node)).port
const readyPeers = ({ gossip }: Node): number => gossip.peers().filter(({ ready }) => ready).length

function certified(slot: number): NodeOptions {
  const nodePair = pairOf(`node ${slot}`)
  return { membership: membershipOf(network, slot, nodePair, { slots: 64 }), nodePair }
}

async function listen(t: TestContext, server: Server): Promise<number> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket.on('error', noop)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return (server.address() as AddressInfo).port
}

/** Tunnels every authorised request to one local port, whatever host it names. */
async function startProxy(
  t: TestContext,
  port: number
): Promise<{ at: string; targets: unknown[] }> {
  const targets: unknown[] = []
  const server = createHttpServer().on('connect', ({ url, headers }, client: Socket) => {
    targets.push(url)
    // As tinyproxy answers a wrong password.
    if (headers['proxy-authorization'] === `Basic ${btoa('me:wrong')}`) {
      client.end('HTTP/1.1 401 Unauthorized\r\n\r\n')
      return
    }
    if (headers['proxy-authorization'] !== `Basic ${btoa('me:p@ss')}`) {
      client.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n')
      return
    }
    const upstream = connect(port, '127.0.0.1').on('error', noop)
    client.on('close', () => upstream.destroy()).write('HTTP/1.1 200 OK\r\n\r\n')
    client.pipe(upstream).pipe(client)
  })
  return { at: `127.0.0.1:${await listen(t, server)}`, targets }
}

async function failureOf(node: Node): Promise<string> {
  await waitFor('the failure', () => node.gossip.tcpFailures().length > 0)
  return node.gossip.tcpFailures()[0]!.error
}

test('TCP peers exchange statements and evidence, prove membership and replicate', async (t) => {
  // More peers than a broadcast draws, and than the places for members with an alternative.
  const hub = await startHub(t, { inboundMax: 2 })
  t.ok(/^tcp:\/\/127\.0\.0\.1:\d+#\w{52}$/.test(addressOf(hub)))
  const streams: boolean[] = []
  hub.gossip.onStream((_, { isData }) => streams.push(isData))
  const nodes: Node[] = []
  for (let slot = 0; slot < 13; slot++) {
    const peers = [addressOf(hub).replace('127.0.0.1', slot % 2 ? 'localhost' : '127.0.0.1')]
    nodes.push(await start(t, { peers, ...certified(slot) }))
  }
  await waitFor('the trust', () => nodes.every((node) => sameTrustState(node, hub)))
  t.is(hub.gossip.peers().filter(({ member }) => member !== null).length, 13)
  t.alike(
    streams,
    nodes.map(() => false),
    'one stream each'
  )
  nodes[0]!.gossip.publish(item(1, 1))
  await nodes[1]!.authority.intake(network.second, 'test')
  await waitFor('both spread', () =>
    nodes.every((node) => node.pool.has(item(1, 1)) && sameTrustState(node, nodes[1]!))
  )
  t.absent(nodes.some(({ events }) => events.some(({ event }) => event === 'gossip-bye')))
})

test('a TCP peer is reached by IPv6 address', { skip: !hasIpv6 }, async (t) => {
  const hub = await startHub(t)
  const forwarder = createServer((client) => {
    const upstream = connect(portOf(hub), '127.0.0.1').on('error', noop)
    client.on('error', noop).pipe(upstream).pipe(client)
  })
  await once(forwarder.listen(0, '::1'), 'listening')
  t.teardown(() => void forwarder.close())
  const { port } = forwarder.address() as AddressInfo
  const node = await start(t, { peers: [`tcp://[::1]:${port}#${hubKey}`] })
  await waitFor('the trust', () => sameTrustState(node, hub))
  t.is(readyPeers(hub), 1)
})

test('HTTPS_PROXY carries a TCP peer, unless NO_PROXY names it', async (t) => {
  const hub = await startHub(t)
  const { at, targets } = await startProxy(t, portOf(hub))
  const HTTPS_PROXY = `http://me:p%40ss@${at}`
  for (const host of ['hub.test', '[2001:db8::1]']) {
    const node = await start(t, {
      peers: [`tcp://${host}:443#${hubKey}`],
      proxyEnv: { HTTPS_PROXY }
    })
    await waitFor('the trust', () => sameTrustState(node, hub))
  }
  const peers = [addressOf(hub)]
  const direct = await start(t, { peers, proxyEnv: { HTTPS_PROXY, no_proxy: '127.0.0.0/8' } })
  await waitFor('the trust', () => sameTrustState(direct, hub))
  t.alike(targets, ['hub.test:443', '[2001:db8::1]:443'])
  const refused = await start(t, { peers, proxyEnv: { https_proxy: at } })
  t.is(
    await failureOf(refused),
    `the proxy ${at}: it answered 407; give the proxy as http://USER:PASSWORD@HOST:PORT`
  )
  const wrong = await start(t, { peers, proxyEnv: { https_proxy: `me:wrong@${at}` } })
  t.ok((await failureOf(wrong)).endsWith('401; check the user and password in HTTPS_PROXY'))
})

test('a TCP peer that cannot be used is reported with the cause', async (t) => {
  const hub = await startHub(t)
  const web = await listen(
    t,
    createServer((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'))
  )
  const cause = async (address: string, proxyEnv = {}): Promise<string> =>
    await failureOf(await start(t, { peers: [address], proxyEnv }))
  const otherKey = addressOf(hub).replace(hubKey, toZ32(pairOf('other').key))
  t.is(await cause(otherKey), 'the peer there has another key; copy its address again')
  t.is(await cause(`tcp://127.0.0.1:${web}#${hubKey}`), 'it does not answer as an Upswell peer')
  t.ok(
    (await cause(addressOf(hub), { HTTPS_PROXY: 'socks5://127.0.0.1:1' })).startsWith(
      'HTTPS_PROXY must'
    )
  )
  await t.exception(start(t, { tcp: web }), /cannot listen on 127.0.0.1:\d+ \(TCP\)/)
})

test('a lost TCP peer is redialled with growing delays, also after a suspend', async (t) => {
  let [dials, hubPort] = [0, 0]
  const forwarder = createServer((client) => {
    dials += 1
    if (hubPort === 0) client.destroy()
    else client.pipe(connect(hubPort, '127.0.0.1').on('error', noop)).pipe(client)
  })
  const peers = [`tcp://127.0.0.1:${await listen(t, forwarder)}#${hubKey}`]
  const timers = new DrivenClock()
  const node = await start(t, { peers, timers })
  await failureOf(node)
  t.absent(node.gossip.hasTcpPeer())
  for (let seconds = 0; seconds < 300; seconds += 1) await timers.advance(SECOND)
  t.ok(dials <= 25, `${dials} dials in five minutes`)
  const hub = await startHub(t)
  hubPort = portOf(hub)
  await waitFor('the redial', async () => {
    await timers.advance(SECOND)
    return sameTrustState(node, hub)
  })
  t.alike(node.gossip.tcpFailures(), [])
  t.alike([node.gossip.hasTcpPeer(), hub.gossip.hasTcpPeer()], [true, false])
  await node.gossip.suspend()
  await waitFor('gone', () => readyPeers(hub) === 0)
  await timers.advance(MINUTE)
  t.is(readyPeers(hub), 0)
  await node.gossip.resume()
  await waitFor('back', () => readyPeers(hub) === 1)
})

test('peers that reach each other in several ways keep one connection', async (t) => {
  let otherPort = 0
  const forwarder = createServer((client) => {
    if (otherPort === 0) client.destroy()
    else client.pipe(connect(otherPort, '127.0.0.1').on('error', noop)).pipe(client)
  })
  const toOther = `tcp://127.0.0.1:${await listen(t, forwarder)}#${toZ32(pairOf('other').key)}`
  // An invite also names the hub to itself.
  const hub = await startHub(t, { peers: [toOther, toOther.replace(/#.*/, `#${hubKey}`)] })
  const peers = [
    addressOf(hub),
    addressOf(hub).replace('127.0.0.1', 'localhost'),
    hub.gossip.address()!
  ]
  const other = await start(t, { tcp: 0, keyPair: pairOf('other'), peers })
  otherPort = portOf(other)
  let changedMs = performance.now()
  hub.gossip.onStream(() => (changedMs = performance.now()))
  // Both transports redial within two seconds.
  await waitFor(
    'a lasting connection',
    () => readyPeers(other) === 1 && performance.now() - changedMs > 3 * SECOND
  )
  t.alike([readyPeers(hub), hub.gossip.tcpFailures(), other.gossip.tcpFailures()], [1, [], []])
})

test('a node counts as cut off only if its last peer has gone without a goodbye', async (t) => {
  for (const addressFor of [addressOf, ({ gossip }: Node): string => gossip.address()!]) {
    for (const pauses of [false, true]) {
      const hub = await startHub(t)
      const node = await start(t, { peers: [addressFor(hub)] })
      await waitFor('a peer', () => readyPeers(node) + readyPeers(hub) === 2)
      if (pauses) hub.gossip.announcePause()
      else await hub.gossip.close()
      await waitFor('the departure', () => !node.gossip.contact().isConnected)
      t.is(node.gossip.contact().lostForMs !== null, pauses)
      await Promise.all([node.gossip.close(), hub.gossip.close()])
    }
  }
  const hub = await startHub(t)
  const links: Socket[] = []
  const tunnel = createServer((client) => {
    links.push(client)
    client.pipe(connect(portOf(hub), '127.0.0.1').on('error', noop)).pipe(client)
  })
  const node = await start(t, { peers: [`tcp://127.0.0.1:${await listen(t, tunnel)}#${hubKey}`] })
  await waitFor('a peer', () => node.gossip.contact().isConnected)
  tunnel.close()
  for (const link of links) link.destroy()
  await waitFor('the loss', () => !node.gossip.contact().isConnected)
  t.is(typeof node.gossip.contact().lostForMs, 'number')
})
