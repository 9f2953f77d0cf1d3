/**
 * The format of an offline bundle, a file that carries releases to nodes without a network: a tag,
 * length-prefixed frames and a checksum. The frames hold a table of contents, signed records and the blocks
 * of cores (hypercores, the verifiable logs that store a release's files).
 */

import { compare, fromText, u32le, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import {
  coreBlockBytesMax,
  evidenceBytesMax,
  offlineCoresMax,
  offlineRecordsMax,
  statementBytesMax
} from '../base/limits.ts'
import { decodeBody } from './authority/statement-body.ts'
import type { CoreRef } from './authority/release.ts'
import { decodeStatement, STATEMENT } from './authority/statement.ts'
import { struct, encodeAndDecode, type Codec, type Infer } from './codec/codec.ts'
import { list } from './codec/collections.ts'
import { id, key, uint, within } from './codec/primitives.ts'

export const bundleTag = fromText('upswell/bundle/1')

/** Each frame is prefixed with its length as a little-endian u32. */
export const frameHeadBytes = 4

/** The last bytes of a bundle: BLAKE2b-256 of everything before them. */
export const bundleSumBytes = 32

/** A reference to a static core. Its key can be recomputed from the blocks. */
export const coreRef: Codec<CoreRef> = struct({
  key,
  blocks: within(uint, { min: 1, max: 0xffffffff }),
  bytes: within(uint, { min: 1 })
})

/** A bundle's table of contents. It is untrusted. */
export type BundleHead = Infer<typeof head>
const head = struct({
  network: id,
  /** The number of statement and evidence frames, which come first. */
  records: within(uint, { min: 0, max: offlineRecordsMax, code: 'OVER_LIMIT' }),
  /** The cores whose blocks follow in this order, one block per frame. */
  cores: list(offlineCoresMax, coreRef)
})

/** The maximum frame size per section, checked before allocating. */
export const frameBytesMaxOf = {
  head: 128 + offlineCoresMax * 64,
  paper: statementBytesMax,
  block: coreBlockBytesMax
} as const

/** Sorts the cores by key. */
export const [encodeBundleHead, decodeBundleHead] = encodeAndDecode(
  'bundle',
  head,
  frameBytesMaxOf.head
)

/** Encodes a frame's length prefix. */
export const encodeFrameHead = u32le

export function decodeFrameHead(bytes: Bytes): number {
  return new DataView(bytes.buffer, bytes.byteOffset, frameHeadBytes).getUint32(0, true)
}

/** A statement, such as a release, or evidence, such as a node's report. `place` is its sort key. */
export interface SignedRecord {
  readonly tag: 'statement' | 'evidence'
  readonly bytes: Bytes
  readonly place: readonly [group: number, version: number]
}

/** First byte of evidence in its wire form; a statement begins with its tag. */
const evidenceByte = 0x01
const evidenceGroup = 256

/**
 * Determines a record's kind and sort key without verifying signatures. Throws `OVER_LIMIT`,
 * `NOT_CANONICAL` or, for a trust, the errors of `decodeBody`.
 */
export function readSignedRecord(bytes: Bytes): SignedRecord {
  if (bytes[0] === evidenceByte) {
    if (bytes.byteLength > evidenceBytesMax) {
      const text = `evidence: at most ${evidenceBytesMax} bytes, have ${bytes.byteLength}`
      throw new OtaError('OVER_LIMIT', text)
    }
    return { tag: 'evidence', bytes, place: [evidenceGroup, 0] }
  }
  const statement = decodeStatement(bytes)
  const { type } = statement
  const body = type === STATEMENT.trust ? decodeBody(statement) : null
  const version = body?.tag === 'trust' ? body.trust.version : 0
  return { tag: 'statement', bytes, place: [type, version] }
}

/** Orders trusts by version, then other statements by type, then evidence. Ties go by bytes. */
export function compareSignedRecords(a: SignedRecord, b: SignedRecord): number {
  return a.place[0] - b.place[0] || a.place[1] - b.place[1] || compare(a.bytes, b.bytes)
}
