/** Tests the lifecycle and access control of TCP data connections. */
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import test from 'brittle'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  DataConnections,
  type DataStream
} from '../../../../lib/net/gossip/data/data-connections.ts'
import type { Peer } from '../../../../lib/net/gossip/peer.ts'
import { HELLO_FEATURE } from '../../../../lib/core/records/frames/hello.ts'
import { decodeData } from '../../../../lib/core/records/frames/connection.ts'
import type { KeyPair } from '../../../../lib/core/trust/keys.ts'
import { slowedClock, DrivenClock } from '../../../support/clocks.ts'
import { pairOf } from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

interface Closer {
  teardown(fn: () => unknown): void
}

interface Endpoint {
  readonly data: DataConnections
  readonly pair: KeyPair
  /** The port most recently advertised. */
  port: number
  opened: number
  failed: number
}

const host = '127.0.0.1'

async function createEndpoint(
  t: Closer,
  name: string,
  clock: Clock = slowedClock(20)
): Promise<Endpoint> {
  const pair = pairOf(name)
  const log = (_: string, facts: object = {}): void => {
    if ('open' in facts && facts.open === false) end.failed += 1
  }
  const opened = (): void => {
    end.opened += 1
  }
  const data = new DataConnections({ clock, log }, { host }, { pair: () => pair, opened })
  const end: Endpoint = { data, pair, port: 0, opened: 0, failed: 0 }
  await data.listen()
  t.teardown(() => data.close())
  return end
}

/** Registers `other` as a swarm peer of `end`, which then advertises its port. */
function addPeer(end: Endpoint, other: Pick<Endpoint, 'pair'>): Peer {
  const send = (_: number, bytes: Uint8Array): void => {
    end.port = decodeData(bytes)
  }
  // Cast: data connections use only these fields.
  const hello = { features: HELLO_FEATURE.data }
  const peer = { key: other.pair.key, host, label: '', hello, send } as unknown as Peer
  end.data.joined(peer)
  return peer
}

/** Makes two endpoints peers and exchanges their ports. */
function introduce(a: Endpoint, b: Endpoint): { readonly atA: Peer; readonly atB: Peer } {
  const [atA, atB] = [addPeer(a, b), addPeer(b, a)]
  a.data.handlePort(atA, b.port)
  b.data.handlePort(atB, a.port)
  return { atA, atB }
}

const firstStream = ({ data }: Endpoint): DataStream | null => data.open[0]?.stream ?? null

test('a data connection opens on demand and closes when the peer leaves', async (t) => {
  const [a, b] = [await createEndpoint(t, 'a'), await createEndpoint(t, 'b')]
  const { atA, atB } = introduce(a, b)
  t.is(a.data.getOrDial(atA), null, 'the caller does not wait')
  await waitFor('open at both ends', () => firstStream(a) !== null && firstStream(b) !== null)
  t.is(a.data.getOrDial(atA), firstStream(a))
  t.is(b.data.getOrDial(atB), firstStream(b), 'one for both directions')
  a.data.left(atA)
  await waitFor('gone at the other end', () => firstStream(b) === null)
  t.is(a.data.open.length, 0)
})

test('an idle connection is closed and reopened on demand', async (t) => {
  const clock = new DrivenClock()
  const [a, b] = [await createEndpoint(t, 'a', clock), await createEndpoint(t, 'b')]
  const { atA } = introduce(a, b)
  a.data.getOrDial(atA)
  await waitFor('open', () => firstStream(a) !== null)
  await clock.advance(MINUTE)
  t.ok(firstStream(a) !== null)
  await clock.advance(MINUTE)
  await waitFor('closed', () => firstStream(a) === null && firstStream(b) === null)
  a.data.getOrDial(atA)
  await waitFor('open again', () => firstStream(a) !== null && firstStream(b) !== null)
  t.is(a.failed, 0)
})

test('simultaneous dials leave one connection', async (t) => {
  const [a, b] = [await createEndpoint(t, 'a'), await createEndpoint(t, 'b')]
  const { atA, atB } = introduce(a, b)
  a.data.getOrDial(atA)
  b.data.getOrDial(atB)
  const portsOf = (end: Endpoint, side: 'localPort' | 'remotePort'): number =>
    (firstStream(end) as unknown as { rawStream: Socket } | null)?.rawStream[side] ?? 0
  await waitFor('the same one at both ends', () => {
    return portsOf(a, 'localPort') !== 0 && portsOf(a, 'localPort') === portsOf(b, 'remotePort')
  })
  t.is(firstStream(a)!.destroyed, false)
})

test('only current peers are accepted', async (t) => {
  const [node, stranger] = [await createEndpoint(t, 'node'), await createEndpoint(t, 'stranger')]
  const friend = { pair: pairOf('friend') }
  const atNode = addPeer(node, friend)
  const atStranger = addPeer(stranger, node)
  stranger.data.handlePort(atStranger, node.port)
  stranger.data.getOrDial(atStranger)
  await waitFor('heard', () => stranger.opened === 1)
  await waitFor('hung up', () => stranger.data.open.length === 0)
  t.is(node.opened, 0, 'its key is not that of a peer')
  // The same from an address at which there is no peer at all, as after a ban.
  node.data.left(atNode)
  const socket = connect({ host, port: node.port })
  socket.on('error', () => undefined)
  await new Promise<void>((resolve) => socket.once('close', () => resolve()))
  t.is(node.opened, 0)
})

test('an unresponsive port is retried only after a backoff', async (t) => {
  const clock = new DrivenClock()
  const node = await createEndpoint(t, 'node', clock)
  const sockets: Socket[] = []
  const mute = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  await new Promise<void>((resolve) => mute.listen(0, host, resolve))
  t.teardown(() => mute.close())
  t.teardown(() => sockets.forEach((socket) => socket.destroy()))
  const peer = addPeer(node, { pair: pairOf('mute') })
  node.data.handlePort(peer, (mute.address() as AddressInfo).port)
  t.is(node.data.getOrDial(peer), null)
  await waitFor('dialled', () => sockets.length === 1)
  await clock.advance(2 * SECOND)
  await waitFor('given up', () => node.failed === 1)
  t.is(node.data.getOrDial(peer), null)
  await clock.advance(5 * MINUTE)
  t.is(sockets.length, 1, 'dialled only once')
  node.data.getOrDial(peer)
  await waitFor('dialled again', () => sockets.length === 2)
})

test('a connection that hung is not redialled until after a backoff', async (t) => {
  const clock = new DrivenClock()
  const [a, b] = [await createEndpoint(t, 'a', clock), await createEndpoint(t, 'b')]
  const { atA } = introduce(a, b)
  a.data.getOrDial(atA)
  await waitFor('open', () => a.opened === 1)
  await clock.advance(20 * SECOND)
  firstStream(a)?.setTimeout(1)
  await waitFor('the timeout', () => firstStream(a) === null)
  const hungMs = clock.steadyMs()
  await waitFor(
    'the redial',
    async () => {
      if (a.data.getOrDial(atA) === null) await clock.advance(SECOND)
      return a.opened === 2
    },
    { everyMs: 1 }
  )
  t.ok(clock.steadyMs() - hungMs >= 5 * MINUTE)
})

test('a flood of half-open connections does not lock out peers', async (t) => {
  const [node, peer] = [await createEndpoint(t, 'node'), await createEndpoint(t, 'peer')]
  const { atB } = introduce(node, peer)
  const flood = { open: 0, closed: 0 }
  for (let i = 0; i < 300; i += 1) {
    const socket = connect({ host, port: node.port })
    socket.on('error', () => undefined)
    socket.once('connect', () => (flood.open += 1))
    socket.once('close', () => (flood.closed += 1))
    t.teardown(() => socket.destroy())
  }
  await waitFor('the flood is there', () => flood.open === 300)
  await waitFor('all but a few are cut', () => flood.closed >= 300 - 32)
  peer.data.getOrDial(atB)
  await waitFor(
    'the peer has its connection',
    () => firstStream(node) !== null && firstStream(peer) !== null
  )
  t.pass()
})
