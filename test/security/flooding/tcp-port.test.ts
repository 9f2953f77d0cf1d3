/** Garbage, slow handshakes and floods on the TCP port of this test's own node. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import test, { type TestContext } from 'brittle'
import { alloc } from '../../../lib/core/base/bytes.ts'
import {
  peersInMax,
  tcpHandshakesMax,
  tcpIncompleteBytesMax,
  waitingPeersMax
} from '../../../lib/core/base/limits.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { MIB, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { parseTcpPeer } from '../../../lib/net/gossip/discovery/peer-address.ts'
import { openNoiseStream } from '../../../lib/net/gossip/tcp/noise-stream.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { DrivenClock } from '../../support/clocks.ts'
import {
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  sameTrustState
} from '../../support/net/test-network.ts'
import { waitFor } from '../../support/wait.ts'

const network = makeNetwork()
const lengthOf = (bytes: number): Uint8Array => Uint8Array.of(bytes, bytes >> 8, bytes >> 16)

/** A node whose clock stands still, so that only its limits close connections. */
async function startHub(t: TestContext) {
  const timers = new DrivenClock()
  const hub = await makeNode(t, network, { tcp: 0, knows: [network.first], timers })
  const address = hub.gossip.tcpAddress()!
  const sockets: Socket[] = []
  t.teardown(() => sockets.forEach((socket) => socket.destroy()))
  const dial = async (): Promise<Socket> => {
    const socket = connect(parseTcpPeer(address).port, '127.0.0.1').on('error', noop)
    sockets.push(socket)
    await once(socket, 'connect')
    return socket
  }
  const handshake = async (): Promise<Socket> => {
    const socket = await dial()
    const timing = { handshakeMs: MINUTE, keepAliveMs: 0, silenceMs: 0 }
    const options = { isInitiator: true, pair: pairOf(`stranger ${sockets.length}`), ...timing }
    const stream = await openNoiseStream(new DrivenClock(), socket, options)
    // The node sends its HELLO once it has counted the connection.
    await new Promise<void>((resolve) => stream?.on('data', resolve))
    return socket
  }
  const admitsMember = async (): Promise<void> => {
    const nodePair = pairOf('member')
    const membership = membershipOf(network, 0, nodePair)
    const member = await makeNode(t, network, {
      peers: [address],
      proxyEnv: {},
      membership,
      nodePair
    })
    await waitFor('the member', () =>
      hub.gossip.peers().some((peer) => peer.ready && peer.member !== null)
    )
    await timers.advance(3 * SECOND)
    await waitFor('the trust', () => sameTrustState(member, hub))
    t.alike(member.gossip.tcpFailures(), [], 'a member gets in')
  }
  const open = (): number => sockets.filter(({ destroyed }) => !destroyed).length
  return { hub, timers, dial, handshake, admitsMember, open }
}

test('garbage on the TCP port is cut off without a large allocation', async (t) => {
  const { hub, dial, admitsMember, open } = await startHub(t)
  const random = new SeededRandom(1)
  const garbage = [
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    lengthOf(16 * MIB - 1),
    lengthOf(129),
    alloc(4_096),
    ...Array.from({ length: 100 }, () => random.fill(alloc(300)))
  ]
  const before = process.memoryUsage().arrayBuffers
  let peak = before
  for (const bytes of garbage) {
    const socket = (await dial()).resume()
    socket.write(bytes)
    await waitFor('the cut', () => socket.destroyed, { everyMs: 1 })
    peak = Math.max(peak, process.memoryUsage().arrayBuffers)
  }
  t.is(open(), 0)
  t.ok(peak - before < 8 * MIB, `${peak - before} bytes`)
  t.alike(
    hub.events.filter(({ event }) => event.startsWith('gossip')),
    [],
    'it fills no log'
  )
  await admitsMember()
})

test('slow handshakes are limited in number and time', async (t) => {
  const { timers, dial, admitsMember, open } = await startHub(t)
  const slow = async (): Promise<Socket> => {
    const socket = (await dial()).resume()
    socket.write(Uint8Array.of(...lengthOf(32), 1))
    return socket
  }
  const [oldest, second] = [await slow(), await slow()]
  for (let count = 2; count <= tcpHandshakesMax; count++) await slow()
  await waitFor('the oldest to go', () => oldest.destroyed)
  t.alike([open(), second.destroyed], [tcpHandshakesMax, false])
  for (let count = 0; count < 200; count++) await slow()
  await waitFor('the limit', () => open() === tcpHandshakesMax)
  await admitsMember()
  await timers.advance(10 * SECOND)
  await waitFor('the timeout', () => open() === 0)
})

test('a flood of finished handshakes holds a bounded number of connections', async (t) => {
  const { handshake, admitsMember, open } = await startHub(t)
  for (let count = 0; count < 200; count++) await handshake()
  await waitFor('the limit', () => open() === peersInMax + waitingPeersMax)
  await admitsMember()
})

test('unfinished messages of strangers share one limit', async (t) => {
  const { handshake, admitsMember, open } = await startHub(t)
  const announce = async (bytes: number): Promise<Socket> => {
    const socket = await handshake()
    socket.write(lengthOf(bytes))
    return socket
  }
  const oldest = await announce(tcpIncompleteBytesMax / 4)
  for (let count = 1; count < 4; count++) await announce(tcpIncompleteBytesMax / 4)
  await admitsMember()
  t.is(open(), 4, 'at the limit all stay')
  await announce(MIB)
  await waitFor('the oldest to go', () => oldest.destroyed)
  t.is(open(), 4)
  for (let count = 0; count < 20; count++) await announce(16 * MIB - 1)
  await waitFor('the limit', () => open() === 2)
})
