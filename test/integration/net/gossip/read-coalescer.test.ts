/** Tests read coalescing with real sockets and a manual clock. */
import { connect, createServer, type Socket } from 'node:net'
import test from 'brittle'
import { ReadCoalescer } from '../../../../lib/net/gossip/data/read-coalescer.ts'
import { listenOnFreePort } from '../../../support/ports.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { waitFor } from '../../../support/wait.ts'

interface Closer {
  teardown(fn: () => unknown): void
}

interface SocketPair {
  readonly clock: DrivenClock
  /** The end whose reads are coalesced. */
  readonly socket: Socket
  /** Sends from the other end. */
  readonly send: (bytes: number) => void
  /** Bytes delivered by `socket` so far. */
  readonly received: () => number
}

async function createPair(t: Closer): Promise<SocketPair> {
  const clock = new DrivenClock()
  const accepted: Socket[] = []
  const server = createServer({ noDelay: true }, (socket) => accepted.push(socket))
  const port = await listenOnFreePort(server)
  const socket = connect(port, '127.0.0.1')
  await waitFor('connected', () => accepted.length === 1 && !socket.connecting)
  const [other] = accepted as [Socket]
  let received = 0
  socket.on('data', ({ length }) => (received += length))
  new ReadCoalescer(clock).watch(socket)
  t.teardown(() => {
    for (const end of [socket, other]) end.on('error', () => undefined).destroy()
    server.close()
  })
  return {
    clock,
    socket,
    send: (bytes) => other.write(Buffer.alloc(bytes)),
    received: () => received
  }
}

/** Sends `bytes` bytes and waits for delivery. */
async function exchange({ send, received }: SocketPair, bytes: number): Promise<void> {
  const before = received()
  send(bytes)
  await waitFor('delivery', () => received() === before + bytes)
}

test('a busy connection is read in batches without loss', async (t) => {
  const pair = await createPair(t)
  await exchange(pair, 20_000)
  await exchange(pair, 20_000)
  t.pass('initial reads are immediate')
  await pair.clock.advance(250)
  await exchange(pair, 1_000)
  pair.send(2_000)
  pair.send(3_000)
  // Allows enough real time for both writes to arrive.
  await pair.clock.advance(20)
  t.is(pair.received(), 41_000, 'later reads are deferred')
  while (pair.received() < 46_000) await pair.clock.advance(150)
  t.is(pair.received(), 46_000)
})

test('reads are immediate after an idle period', async (t) => {
  const pair = await createPair(t)
  await exchange(pair, 20_000)
  await pair.clock.advance(250)
  await exchange(pair, 20_000)
  await pair.clock.advance(2_000)
  for (let i = 0; i < 5; i += 1) await exchange(pair, 1_000)
  t.is(pair.received(), 45_000)
})

test('a fast connection is not delayed', async (t) => {
  const pair = await createPair(t)
  await exchange(pair, 5_000_000)
  await pair.clock.advance(250)
  for (let i = 0; i < 5; i += 1) await exchange(pair, 500_000)
  t.is(pair.received(), 7_500_000, 'delivered without advancing the clock')
})

test('a socket that closes while paused is dropped', async (t) => {
  const pair = await createPair(t)
  await exchange(pair, 20_000)
  await pair.clock.advance(250)
  await exchange(pair, 1_000)
  pair.socket.destroy()
  await waitFor('closed', () => pair.socket.closed)
  await pair.clock.advance(1_000)
  t.is(pair.received(), 21_000)
})
