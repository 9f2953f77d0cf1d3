import HyperDHT from 'hyperdht'
import { alloc, copy, type Bytes } from '../../../lib/core/base/bytes.ts'
import { GossipChannel } from '../../../lib/net/gossip/channel.ts'
import { parsePeer } from '../../../lib/net/gossip/discovery/peer-address.ts'
import { decodeHello, encodeHello, type Hello } from '../../../lib/core/records/frames/hello.ts'
import { FRAME, type FrameNumber } from '../../../lib/core/records/frames/frame-numbers.ts'
import { decodeBye } from '../../../lib/core/records/frames/connection.ts'
import { nowMs, type TestNetwork } from './test-network.ts'
import { waitFor } from '../wait.ts'

interface Stream {
  readonly handshakeHash: Bytes
  readonly destroyed: boolean
  on(event: 'open' | 'close' | 'error', fn: () => void): void
  destroy(): void
}

/** A test-controlled peer that can send arbitrary gossip frames. */
export interface Rogue {
  readonly channel: GossipChannel
  readonly stream: Stream
  readonly frames: { readonly number: FrameNumber; readonly bytes: Bytes }[]
  hellos: number
  /** The last HELLO received. */
  greeting: Hello | null
  gone: boolean
}

/** The HELLO of a peer with no state. */
export const hello: Hello = {
  low: 1,
  high: 1,
  features: 0,
  roles: 0,
  shardBits: 0,
  clockS: nowMs / 1_000,
  trustVersion: 0,
  digest: alloc(32),
  running: null,
  beaconTsS: 0,
  beaconSeq: 0
}

/** Connects to a node and sends a HELLO. */
export async function dialAsRogue(
  t: { teardown(fn: () => unknown): void },
  network: Pick<TestNetwork, 'id'>,
  { address, greeting = encodeHello(hello) }: { address: string; greeting?: Bytes }
): Promise<Rogue> {
  const { key, host, port } = parsePeer(address)
  const dht = new HyperDHT({ bootstrap: [], host: '127.0.0.1', firewalled: false })
  t.teardown(() => dht.destroy({ force: true }))
  // Cast: hyperdht's stream is untyped.
  const stream = dht.connect(key, { relayAddresses: [{ host, port }] }) as unknown as Stream
  await new Promise<void>((resolve, reject) => {
    stream.on('open', resolve)
    stream.on('error', () => reject(new Error('no connection')))
  })
  const rogue: Rogue = {
    stream,
    frames: [],
    hellos: 0,
    greeting: null,
    gone: false,
    channel: GossipChannel.open(stream, network.id, {
      opened: (bytes) => {
        rogue.hellos += 1
        rogue.greeting = decodeHello(bytes)
      },
      frame: (number, bytes) => rogue.frames.push({ number, bytes: copy(bytes) }),
      closed: () => (rogue.gone ||= stream.destroyed),
      broken: () => stream.destroy()
    })
  }
  stream.on('close', () => (rogue.gone = true))
  rogue.channel.sendHello(greeting)
  return rogue
}

/** The reasons in the BYE frames received. */
export const byes = ({ frames }: Rogue): number[] =>
  frames.filter(({ number }) => number === FRAME.bye).map(({ bytes }) => decodeBye(bytes).reason)

/** The most items that a node examines from one peer that began to push at `sinceMs`. */
export const pushAllowance = (sinceMs: number): number =>
  200 + 40 * Math.ceil((performance.now() - sinceMs) / 1_000)

/** Waits for the node's HELLO. */
export async function greeted(rogue: Rogue): Promise<void> {
  await waitFor('greeted', () => rogue.hellos === 1)
}

export const rejects = (events: readonly { readonly event: string }[]): number =>
  events.filter(({ event }) => event === 'gossip-reject').length

/** Connections that ended because one of our own handlers threw. */
export const handlerFaults = (events: readonly { event: string; facts: object }[]): number =>
  events.filter(({ facts }) => 'why' in facts && facts.why === 'handler failed').length
