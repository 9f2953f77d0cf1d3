import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import test from 'brittle'
import type { Clock } from '../../lib/base/ports.ts'
import { MINUTE, SECOND } from '../../lib/base/units.ts'
import { Data } from '../../lib/gossip/data/data.ts'
import type { DataStream } from '../../lib/gossip/data/secure.ts'
import type { Peer } from '../../lib/gossip/peer.ts'
import { HELLO_FEATURE } from '../../lib/records/frames/hello.ts'
import { decodeData } from '../../lib/records/frames/link.ts'
import type { KeyPair } from '../../lib/trust/keys.ts'
import { drivenClock } from '../feed/driven.ts'
import { patient } from '../net/clocks.ts'
import { pairOf, until } from '../net/world.ts'

/** Data connections by themselves: who gets one, and who does not. */
interface Closer {
  teardown(fn: () => unknown): void
}

interface End {
  readonly data: Data
  readonly pair: KeyPair
  /** Where it told its last peer that it listens. */
  port: number
  opened: number
  failed: number
}

const host = '127.0.0.1'

async function makeEnd(t: Closer, name: string, clock: Clock = patient(20)): Promise<End> {
  const pair = pairOf(name)
  const log = (_: string, facts: object = {}): void => {
    if ('open' in facts && facts.open === false) end.failed += 1
  }
  const opened = (): void => {
    end.opened += 1
  }
  const data = new Data({ clock, log }, { host }, { pair: () => pair, opened })
  const end: End = { data, pair, port: 0, opened: 0, failed: 0 }
  await data.listen()
  t.teardown(() => data.close())
  return end
}

/** `end` takes `other` for a peer of the swarm, and tells it its port. */
function joins(end: End, other: Pick<End, 'pair'>): Peer {
  const send = (_: number, bytes: Uint8Array): void => {
    end.port = decodeData(bytes)
  }
  // Cast: what a data connection needs to know of a peer.
  const hello = { features: HELLO_FEATURE.data }
  const peer = { key: other.pair.key, host, label: '', hello, send } as unknown as Peer
  end.data.joined(peer)
  return peer
}

/** Two ends that are peers, and know where the other listens. */
function meet(a: End, b: End): { readonly atA: Peer; readonly atB: Peer } {
  const [atA, atB] = [joins(a, b), joins(b, a)]
  a.data.told(atA, b.port)
  b.data.told(atB, a.port)
  return { atA, atB }
}

const onlyOf = ({ data }: End): DataStream | null => data.open[0]?.stream ?? null

test('a data connection is made when it is asked for, and ends with the peer', async (t) => {
  const [a, b] = [await makeEnd(t, 'a'), await makeEnd(t, 'b')]
  const { atA, atB } = meet(a, b)
  t.is(a.data.to(atA), null, 'nobody waits for it')
  await until('open at both ends', () => onlyOf(a) !== null && onlyOf(b) !== null)
  t.is(a.data.to(atA), onlyOf(a))
  t.is(b.data.to(atB), onlyOf(b), 'one for both directions')
  a.data.left(atA)
  await until('gone at the other end', () => onlyOf(b) === null)
  t.is(a.data.open.length, 0)
})

test('one over which nothing goes is closed, and made again when it is asked for', async (t) => {
  const clock = drivenClock()
  const [a, b] = [await makeEnd(t, 'a', clock), await makeEnd(t, 'b')]
  const { atA } = meet(a, b)
  a.data.to(atA)
  await until('open', () => onlyOf(a) !== null)
  await clock.pass(MINUTE)
  t.ok(onlyOf(a) !== null)
  await clock.pass(MINUTE)
  await until('closed', () => onlyOf(a) === null && onlyOf(b) === null)
  a.data.to(atA)
  await until('open again', () => onlyOf(a) !== null && onlyOf(b) !== null)
  t.is(a.failed, 0)
})

test('of two that were dialled at once one stays', async (t) => {
  const [a, b] = [await makeEnd(t, 'a'), await makeEnd(t, 'b')]
  const { atA, atB } = meet(a, b)
  a.data.to(atA)
  b.data.to(atB)
  const portsOf = (end: End, side: 'localPort' | 'remotePort'): number =>
    (onlyOf(end) as unknown as { rawStream: Socket } | null)?.rawStream[side] ?? 0
  await until('the same one at both ends', () => {
    return portsOf(a, 'localPort') !== 0 && portsOf(a, 'localPort') === portsOf(b, 'remotePort')
  })
  t.is(onlyOf(a)!.destroyed, false)
})

test('only who is a peer now gets one', async (t) => {
  const [node, stranger] = [await makeEnd(t, 'node'), await makeEnd(t, 'stranger')]
  const friend = { pair: pairOf('friend') }
  const atNode = joins(node, friend)
  const atStranger = joins(stranger, node)
  stranger.data.told(atStranger, node.port)
  stranger.data.to(atStranger)
  await until('heard', () => stranger.opened === 1)
  await until('hung up', () => stranger.data.open.length === 0)
  t.is(node.opened, 0, 'its key is not that of a peer')
  // The same from an address at which there is no peer at all, as after a ban.
  node.data.left(atNode)
  const socket = connect({ host, port: node.port })
  socket.on('error', () => undefined)
  await new Promise<void>((resolve) => socket.once('close', () => resolve()))
  t.is(node.opened, 0)
})

test('a port where nobody answers is left alone for a while', async (t) => {
  const clock = drivenClock()
  const node = await makeEnd(t, 'node', clock)
  const sockets: Socket[] = []
  const mute = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  await new Promise<void>((resolve) => mute.listen(0, host, resolve))
  t.teardown(() => mute.close())
  t.teardown(() => sockets.forEach((socket) => socket.destroy()))
  const peer = joins(node, { pair: pairOf('mute') })
  node.data.told(peer, (mute.address() as AddressInfo).port)
  t.is(node.data.to(peer), null)
  await until('dialled', () => sockets.length === 1)
  await clock.pass(2 * SECOND)
  await until('given up', () => node.failed === 1)
  t.is(node.data.to(peer), null)
  await clock.pass(5 * MINUTE)
  t.is(sockets.length, 1, 'once, whoever asks')
  node.data.to(peer)
  await until('dialled again', () => sockets.length === 2)
})

test('a flood of half-open ones keeps no peer out', async (t) => {
  const [node, peer] = [await makeEnd(t, 'node'), await makeEnd(t, 'peer')]
  const { atB } = meet(node, peer)
  const flood = { open: 0, closed: 0 }
  for (let i = 0; i < 300; i += 1) {
    const socket = connect({ host, port: node.port })
    socket.on('error', () => undefined)
    socket.once('connect', () => (flood.open += 1))
    socket.once('close', () => (flood.closed += 1))
    t.teardown(() => socket.destroy())
  }
  await until('the flood is there', () => flood.open === 300)
  await until('all but a few are cut', () => flood.closed >= 300 - 32)
  peer.data.to(atB)
  await until('the peer has its connection', () => onlyOf(node) !== null && onlyOf(peer) !== null)
  t.pass()
})
