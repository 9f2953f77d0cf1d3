/** Test vectors for every gossip frame type. */
import {
  decodeAddresses,
  decodeBehind,
  decodeBye,
  decodeData,
  decodeExchange,
  decodeProof,
  decodeRuns,
  encodeAddresses,
  encodeBehind,
  encodeBye,
  encodeData,
  encodeExchange,
  encodeProof,
  encodeRuns,
  signerFrame
} from '../../../lib/core/records/frames/connection.ts'
import {
  statusFrame,
  statusHaveFrame,
  statusPollFrame,
  statusWantFrame
} from '../../../lib/core/records/frames/status.ts'
import {
  failureAnswerFrame,
  failureRequestFrame
} from '../../../lib/core/records/frames/failures.ts'
import { alloc, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import {
  decodeAuthIds,
  decodeAuthWant,
  decodeHeads,
  encodeAuthIds,
  encodeAuthWant,
  encodeHeads
} from '../../../lib/core/records/frames/authority.ts'
import {
  decodeBuckets,
  decodeHave,
  decodeIds,
  decodePush,
  decodeSums,
  decodeWant,
  encodeBuckets,
  encodeHave,
  encodeIds,
  encodePush,
  encodeSums,
  encodeWant
} from '../../../lib/core/records/frames/evidence.ts'
import { decodeHello, encodeHello } from '../../../lib/core/records/frames/hello.ts'
import { signingQueryFrame, signingReplyFrame } from '../../../lib/core/records/frames/signing.ts'

const fill = (size: number, byte: number): Bytes => alloc(size).fill(byte)
export const set = { type: 32, subject: fill(8, 2), a: 0, b: 3, c: 300 }
const hello = {
  low: 1,
  high: 2,
  features: 0,
  roles: 5,
  shardBits: 0,
  clockS: 1_760_000_000,
  trustVersion: 3,
  digest: fill(32, 7),
  running: { channel: 'main', epoch: 1, seq: 9 },
  beaconTsS: 0,
  beaconSeq: 0
}

/** An encoded frame, a function that decodes and re-encodes it, and the expected hex. */
interface Sample {
  readonly name: string
  readonly bytes: Bytes
  readonly roundTrip: (bytes: Bytes) => Bytes
  readonly golden: string
}

const hex = (size: number, byte: number): string => toHex(fill(size, byte))
const setHex = `20${hex(8, 2)}0003fd2c01`

const envelope = {
  id: fill(16, 3),
  from: { signer: fill(32, 1), delegate: fill(32, 4), signature: fill(64, 5) },
  session: fill(32, 6),
  signature: fill(64, 2)
}
const senderHex = `${hex(32, 1)}${hex(32, 4)}${hex(64, 5)}${hex(32, 6)}`

export const samples: readonly Sample[] = [
  {
    name: 'HELLO',
    bytes: encodeHello(hello),
    roundTrip: (bytes) => encodeHello(decodeHello(bytes)),
    golden: `010200000000050000 78e76803${hex(32, 7)}046d61696e01090000`.replace(' ', '')
  },
  {
    name: 'HELLO of a node that runs nothing',
    bytes: encodeHello({ ...hello, running: null }),
    roundTrip: (bytes) => encodeHello(decodeHello(bytes)),
    golden: `01020000000005000078e76803${hex(32, 7)}0000000000`
  },
  {
    name: 'PUSH',
    bytes: encodePush([fill(3, 1), fill(2, 2)]),
    roundTrip: (bytes) => encodePush(decodePush(bytes)),
    golden: '0203010101020202'
  },
  {
    name: 'IHAVE',
    bytes: encodeHave({ set, sids: [fill(8, 9)] }),
    roundTrip: (bytes) => encodeHave(decodeHave(bytes)),
    golden: `${setHex}01${hex(8, 9)}`
  },
  {
    name: 'IWANT',
    bytes: encodeWant([fill(8, 9), fill(8, 8)]),
    roundTrip: (bytes) => encodeWant(decodeWant(bytes)),
    golden: `02${hex(8, 9)}${hex(8, 8)}`
  },
  {
    name: 'SUM',
    bytes: encodeSums([{ set, count: 5, kthRank: fill(8, 255), fingerprint: fill(8, 4) }]),
    roundTrip: (bytes) => encodeSums(decodeSums(bytes)),
    golden: `01${setHex}05${hex(8, 255)}${hex(8, 4)}`
  },
  {
    name: 'BUCKETS',
    bytes: encodeBuckets({ set, fingerprints: Array.from({ length: 64 }, () => fill(8, 3)) }),
    roundTrip: (bytes) => encodeBuckets(decodeBuckets(bytes)),
    golden: `${setHex}${hex(512, 3)}`
  },
  {
    name: 'IDS',
    bytes: encodeIds({ set, mask: fill(8, 1), sids: [fill(8, 6)] }),
    roundTrip: (bytes) => encodeIds(decodeIds(bytes)),
    golden: `${setHex}${hex(8, 1)}01${hex(8, 6)}`
  },
  {
    name: 'PX',
    bytes: encodeExchange([fill(32, 5)]),
    roundTrip: (bytes) => encodeExchange(decodeExchange(bytes)),
    golden: `01${hex(32, 5)}`
  },
  {
    name: 'BYE',
    bytes: encodeBye({ reason: 1, retryAfterS: 3_600, low: 1, high: 1 }),
    roundTrip: (bytes) => encodeBye(decodeBye(bytes)),
    golden: '01fd100e0101'
  },
  {
    name: 'HEADS',
    bytes: encodeHeads({ trustVersion: 3, digest: fill(32, 7) }),
    roundTrip: (bytes) => encodeHeads(decodeHeads(bytes)),
    golden: `03${hex(32, 7)}`
  },
  {
    name: 'AUTH_IDS',
    bytes: encodeAuthIds([{ type: 2, id: fill(32, 1), a: 1, b: 4, sigs: 2 }]),
    roundTrip: (bytes) => encodeAuthIds(decodeAuthIds(bytes)),
    golden: `0102${hex(32, 1)}010402`
  },
  {
    name: 'AUTH_WANT',
    bytes: encodeAuthWant([fill(32, 1)]),
    roundTrip: (bytes) => encodeAuthWant(decodeAuthWant(bytes)),
    golden: `01${hex(32, 1)}`
  },
  {
    name: 'CERT',
    bytes: encodeProof({ membership: fill(5, 1), signature: fill(64, 2) }),
    roundTrip: (bytes) => encodeProof(decodeProof(bytes)),
    golden: `05${hex(5, 1)}${hex(64, 2)}`
  },
  {
    name: 'RUNS',
    bytes: encodeRuns(hello.running),
    roundTrip: (bytes) => encodeRuns(decodeRuns(bytes)),
    golden: '046d61696e0109'
  },
  {
    name: 'BEHIND',
    bytes: encodeBehind(fill(32, 4)),
    roundTrip: (bytes) => encodeBehind(decodeBehind(bytes)),
    golden: hex(32, 4)
  },
  {
    name: 'DATA',
    bytes: encodeData(49_737),
    roundTrip: (bytes) => encodeData(decodeData(bytes)),
    golden: '49c2'
  },
  {
    name: 'STATUS',
    bytes: statusFrame.encode([
      { key: fill(32, 1), seq: 7, body: fill(2, 3), signature: fill(64, 2), ageMs: 9 }
    ]),
    roundTrip: (bytes) => statusFrame.encode(statusFrame.decode(bytes)),
    golden: `01${hex(32, 1)}07020303${hex(64, 2)}09`
  },
  {
    name: 'STATUS_HAVE',
    bytes: statusHaveFrame.encode([{ id: fill(8, 1), seq: 7 }]),
    roundTrip: (bytes) => statusHaveFrame.encode(statusHaveFrame.decode(bytes)),
    golden: `01${hex(8, 1)}07`
  },
  {
    name: 'STATUS_WANT',
    bytes: statusWantFrame.encode([fill(8, 1)]),
    roundTrip: (bytes) => statusWantFrame.encode(statusWantFrame.decode(bytes)),
    golden: `01${hex(8, 1)}`
  },
  {
    name: 'STATUS_POLL',
    bytes: statusPollFrame.encode(fill(8, 5)),
    roundTrip: (bytes) => statusPollFrame.encode(statusPollFrame.decode(bytes)),
    golden: hex(8, 5)
  },
  {
    name: 'ADDRS',
    bytes: encodeAddresses({
      cannotDial: true,
      peers: [{ host: '192.0.2.7', port: 49_737, key: fill(32, 1) }]
    }),
    roundTrip: (bytes) => encodeAddresses(decodeAddresses(bytes)),
    golden: `0101c000020749c2${hex(32, 1)}`
  },
  {
    name: 'FAILURES_WANT',
    bytes: failureRequestFrame.encode({ id: fill(16, 3), node: fill(32, 1) }),
    roundTrip: (bytes) => failureRequestFrame.encode(failureRequestFrame.decode(bytes)),
    golden: `${hex(16, 3)}${hex(32, 1)}`
  },
  ...[fill(2, 4), null].map((sealed): Sample => ({
    name: sealed === null ? 'FAILURES of a node that refuses' : 'FAILURES',
    bytes: failureAnswerFrame.encode({
      id: fill(16, 3),
      node: fill(32, 1),
      sealed,
      signature: fill(64, 2)
    }),
    roundTrip: (bytes) => failureAnswerFrame.encode(failureAnswerFrame.decode(bytes)),
    golden: `${hex(16, 3)}${hex(32, 1)}${sealed === null ? '00' : '01020404'}${hex(64, 2)}`
  })),
  ...[null, { search: fill(16, 7), author: fill(32, 8), sealed: fill(2, 9) }].map(
    (call): Sample => ({
      name: `SIGNING_QUERY with a ${call === null ? 'search' : 'call'}`,
      bytes: signingQueryFrame.encode({ ...envelope, issuedMs: 9, call }),
      roundTrip: (bytes) => signingQueryFrame.encode(signingQueryFrame.decode(bytes)),
      golden: `${hex(16, 3)}09${senderHex}${call === null ? '00' : `01${hex(16, 7)}${hex(32, 8)}020909`}${hex(64, 2)}`
    })
  ),
  {
    name: 'SIGNING_REPLY',
    bytes: signingReplyFrame.encode({ ...envelope, asker: fill(32, 7), sealed: fill(2, 9) }),
    roundTrip: (bytes) => signingReplyFrame.encode(signingReplyFrame.decode(bytes)),
    golden: `${hex(16, 3)}${hex(32, 7)}${senderHex}020909${hex(64, 2)}`
  },
  {
    name: 'SIGNER',
    bytes: signerFrame.encode({ kind: 'reader', key: fill(32, 1), proof: fill(3, 2) }),
    roundTrip: (bytes) => signerFrame.encode(signerFrame.decode(bytes)),
    golden: `01${hex(32, 1)}03020202`
  }
]
