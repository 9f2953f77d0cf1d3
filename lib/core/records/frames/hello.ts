/** The HELLO frame, which opens a gossip channel. */
import { concat } from '../../base/bytes.ts'
import { decodeWhole, struct, encodeAndDecode, type Codec, type Infer } from '../codec/codec.ts'
import { id, name, u32, u8, uint } from '../codec/primitives.ts'

/** Bits of `roles` in HELLO. */
export const HELLO_ROLE = {
  /** The sender keeps serving the releases that it has. A short-lived program does not. */
  servesBytes: 1,
  catchingUp: 2,
  /** Also set without a certificate, to ask for that of a peer that dialled. */
  certified: 4,
  keepsKey: 8,
  /** The receiver has refused the sender before, and the sender has found too few other peers. */
  needsPeer: 16,
  /** The sender is on an app's swarm and cannot refuse a connection, so do not pass its key on. */
  sharesSwarm: 32,
  /** The sender admits only members and signers. Until a proof arrives, it reads only statements. */
  needsProof: 64
} as const

/** Bits of `features` in HELLO: optional capabilities beyond the protocol version. */
export const HELLO_FEATURE = {
  data: 1,
  status: 2,
  addresses: 4,
  privacy: 8,
  presence: 16,
  longNonce: 32,
  /** Variables, their trials, and requests for logs and restarts. */
  remote: 64,
  /** Synchronises only the memberships of nodes that are seen, and serves statements quickly. */
  recent: 512,
  /** Requests that move a node to another invite. */
  move: 1_024,
  /** Requests with which a member asks its group before it stops its app. */
  group: 8_192,
  /** Requests that stop a scheduled run. */
  stopRun: 65_536,
  /** Requests with which a canary asks other nodes to test it, or for their readings. */
  peerTest: 131_072,
  /** Messages between the author of a signing request and its signers. */
  signing: 262_144,
  /** Admits a signer that proves a delegate key. */
  delegates: 524_288
} as const

/** The channel and order of the release that a node runs. */
export interface Running {
  readonly channel: string
  readonly epoch: number
  readonly seq: number
}

/** Null is encoded as an empty name and two zeros. */
export const running: Codec<Running | null> = {
  write(writer, value) {
    if (value === null) {
      writer.uint(0)
    } else {
      name.write(writer, value.channel)
    }
    writer.uint(value?.epoch ?? 0)
    writer.uint(value?.seq ?? 0)
  },
  read(reader) {
    const size = reader.uint()
    if (size > 32) reader.fail('OVER_LIMIT', `channel name of ${size} bytes`)
    const text = concat([Uint8Array.of(size), reader.raw(size)])
    const [epoch, seq] = [reader.uint(), reader.uint()]
    if (size === 0 && epoch + seq > 0) reader.fail('NOT_CANONICAL', 'order without a channel')
    if (size === 0) return null
    return { channel: decodeWhole(name, text, { what: 'channel', bytesMax: 33 }), epoch, seq }
  }
}

/** The handshake of the gossip channel. */
export type Hello = Infer<typeof hello>
const hello = struct({
  /** Lowest and highest version of this channel that the sender speaks. */
  low: u8,
  high: u8,
  /** `HELLO_FEATURE` bits. Unknown ones are ignored. */
  features: u32,
  /** Sum of `HELLO_ROLE` bits. */
  roles: u8,
  /** 0 until topics are sharded. */
  shardBits: u8,
  /** Unix seconds of the sender's clock. */
  clockS: u32,
  /** 0: no trust yet. */
  trustVersion: uint,
  digest: id,
  running,
  beaconTsS: uint,
  beaconSeq: uint
})

/** The caller must check that low ≤ high. */
export const [encodeHello, decodeHello] = encodeAndDecode('hello', hello, 256)
