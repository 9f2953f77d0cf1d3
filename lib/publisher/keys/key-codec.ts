/** The binary format of key files. */
import { alloc, copy, equal, fromText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import {
  decodeWhole,
  encodeWhole,
  struct,
  tagged,
  type Infer
} from '../../core/records/codec/codec.ts'
import { blob } from '../../core/records/codec/primitives.ts'
import { Reader } from '../../core/records/codec/reader.ts'
import { Writer } from '../../core/records/codec/writer.ts'
import { isKey } from '../../core/trust/keys.ts'
import {
  boxCostMax,
  boxNonceBytes,
  boxSaltBytes,
  type BoxOptions
} from '../../core/trust/secretbox.ts'

/** The public half of a key file. */
export interface KeyInfo {
  readonly label: string
  readonly key: Bytes
  /** Key of the signer's hypercore; a hash, not a curve point. */
  readonly feed: Bytes
  /** Anchor of this key's one-time values, should it be listed as a draw signer. */
  readonly drawRoot: Bytes
  /** True if an agent or external program holds the signing key. */
  readonly isExternal: boolean
}

export interface KeyFile extends KeyInfo {
  readonly options: BoxOptions
  /** The encrypted seed and draw secret, or only the draw secret for an external key. */
  readonly box: Bytes
  readonly bytes: Bytes
}

const HEAD = 'upswell/key/1'
const BOX_BYTES_MAX = 256
/** Size of a box with only the draw secret and authentication tag. */
const DRAW_BOX_BYTES = 32 + 16
const LABEL = /^[a-z0-9][a-z0-9.-]{0,31}$/

/** Throws `USAGE` for an invalid key label. */
export function checkLabel(label: string): void {
  if (LABEL.test(label)) return
  throw new OtaError('USAGE', `"${label}" is not a valid label`, {
    hint: 'use 1 to 32 of a-z, 0-9, "." and "-", beginning with a letter or digit'
  })
}

/** Encodes the public header, which the encrypted box authenticates. */
export function encodePublic(
  info: Omit<KeyInfo, 'isExternal'>,
  { salt, nonce, cost }: BoxOptions
): Bytes {
  const writer = new Writer('key file')
  const label = fromText(info.label)
  writer.tag(HEAD)
  writer.uint(label.byteLength)
  for (const part of [label, info.key, info.feed, info.drawRoot, salt, nonce]) writer.raw(part)
  writer.uint(cost.ops)
  writer.uint(cost.memory)
  return writer.finish()
}

/** Throws `NOT_CANONICAL`, `OVER_LIMIT`, `BAD_KEY` or `USAGE` for an invalid file. */
export function decodeKeyFile(bytes: Bytes, fileName: string): KeyFile {
  const reader = new Reader(bytes, fileName)
  reader.tag(HEAD)
  const label = String.fromCharCode(...reader.raw(Math.min(33, reader.uint())))
  checkLabel(label)
  const key = reader.raw(32)
  const feed = reader.raw(32)
  const drawRoot = reader.raw(32)
  const salt = reader.raw(boxSaltBytes)
  const nonce = reader.raw(boxNonceBytes)
  const cost = { ops: reader.uint(), memory: reader.uint() }
  // Limit the key derivation cost that an untrusted file can demand.
  if (cost.ops > boxCostMax.ops || cost.memory > boxCostMax.memory) {
    reader.fail('OVER_LIMIT', 'exceeds the key derivation cost limit')
  }
  const associatedData = copy(reader.since(0))
  if (reader.remaining > BOX_BYTES_MAX) reader.fail('OVER_LIMIT', 'is too long')
  const box = reader.raw(reader.remaining)
  if (!isKey(key)) reader.fail('BAD_KEY', 'contains an invalid key')
  const isExternal = box.byteLength === DRAW_BOX_BYTES
  const options = { salt, nonce, cost, associatedData }
  return { label, key, feed, drawRoot, isExternal, options, box, bytes }
}

/** Begins like a key file, so that whatever recognises those recognises this too. */
const EXPORT_HEAD = `${HEAD}+delegate`
const EXPORT_PART_BYTES_MAX = 1_024
const part = blob(EXPORT_PART_BYTES_MAX)
const keyExport = tagged(EXPORT_HEAD, struct({ key: part, delegate: part, membership: part }))
type KeyExport = Infer<typeof keyExport>

export function encodeKeyExport(value: KeyExport): Bytes {
  return encodeWhole(keyExport, value, 'exported key')
}

/** Also takes a key file by itself. */
export function decodeKeyExport(bytes: Bytes, what: string): KeyExport {
  if (!equal(bytes.subarray(0, EXPORT_HEAD.length), fromText(EXPORT_HEAD)))
    return { key: bytes, delegate: alloc(0), membership: alloc(0) }
  return decodeWhole(keyExport, bytes, { what, bytesMax: 4 * EXPORT_PART_BYTES_MAX })
}
