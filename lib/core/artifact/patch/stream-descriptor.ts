/** Encodes the codec and sizes of one stream in a patch. */
import type { Bytes } from '../../base/bytes.ts'
import { badPatch, type ByteSink, type ByteReader } from '../byte-codec.ts'

/** 0: raw. 1: brotli, window up to 2^24. 2: large-window brotli, up to 2^27. */
export type StreamCodec = 0 | 1 | 2

export interface StreamDescriptor {
  readonly rawSize: number
  readonly codec: StreamCodec
  readonly packedSize: number
}

export function writeStreamDescriptor(
  out: ByteSink,
  { rawSize, codec, packedSize }: StreamDescriptor
): void {
  out.varint(rawSize)
  if (rawSize === 0) return
  out.u8(codec)
  if (codec > 0) out.varint(packedSize)
}

/** Throws `BAD_TREE` or `PATCH_FAILED` if malformed or if the raw size exceeds `rawMax`. */
export function readStreamDescriptor(reader: ByteReader, rawMax: number): StreamDescriptor {
  const rawSize = reader.varint(rawMax)
  if (rawSize === 0) return { rawSize, codec: 0, packedSize: 0 }
  const codec = reader.u8()
  if (codec !== 0 && codec !== 1 && codec !== 2) throw badPatch(`has the unknown codec ${codec}`)
  return { rawSize, codec, packedSize: codec === 0 ? rawSize : reader.varint(rawMax + 1_024) }
}

export interface PackedStream {
  readonly desc: StreamDescriptor
  readonly bytes: Bytes
}
