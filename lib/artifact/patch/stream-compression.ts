/** Brotli compression for the streams of a patch. */
import { brotliCompress, brotliDecompress, constants, type BrotliOptions } from 'node:zlib'
import type { Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { MIB } from '../../base/units.ts'
import type { StreamDescriptor, PackedStream, StreamCodec } from './stream-descriptor.ts'
import { badPatch } from './byte-sink.ts'

/** The large window (codec 2) is tried above this size. */
const largeWindowMinBytes = 16 * MIB
/** From this size a fast pass first tests whether the stream is compressible. */
const probeMinBytes = MIB
/** Zlib needs at least 64 bytes, and allocates another buffer if it fills one exactly. */
const spareBytes = 64
/** Decoder window per codec, as declared in the patch core index. */
const declaredBits = { 1: 24, 2: 27 } as const
/**
 * Window actually used. Half of the maximum saves each node 64 MiB and costs 0.1% in size on the
 * 192 MB of next 16.4.6. A quarter would cost 1.6%.
 */
const usedBits = { 1: 24, 2: 26 } as const

/** Compressed size at the given quality, used to compare alignments. */
export async function compressedSize(raw: Bytes, quality: number): Promise<number> {
  if (raw.byteLength === 0) return 0
  return (await brotli(raw, quality, 1)).byteLength
}

/** Returns the smallest encoding: brotli, large-window brotli if it saves 2% more, or raw. */
export async function packStream(raw: Bytes, maxQuality = 11): Promise<PackedStream> {
  const rawSize = raw.byteLength
  if (rawSize === 0) return toPackedStream(raw, 0, rawSize)
  const quality = Math.min(maxQuality, await qualityFor(raw))
  const normal = await brotli(raw, quality, 1)
  if (rawSize > largeWindowMinBytes) {
    const large = await brotli(raw, quality, 2)
    if (large.byteLength < rawSize && 100 * large.byteLength <= 98 * normal.byteLength) {
      return toPackedStream(large, 2, rawSize)
    }
  }
  return normal.byteLength < rawSize
    ? toPackedStream(normal, 1, rawSize)
    : toPackedStream(raw, 0, rawSize)
}

/** Nearly incompressible data gains nothing from quality 11, which is ten times slower. */
async function qualityFor(raw: Bytes): Promise<number> {
  if (raw.byteLength < probeMinBytes) return 11
  const probe = await brotli(raw, 5, 1)
  return 100 * probe.byteLength > 97 * raw.byteLength ? 9 : 11
}

/** Largest decoder window these streams require, in bits: 24 or 27. */
export function requiredWindowBits(streams: readonly PackedStream[]): number {
  return streams.some(({ desc }) => desc.codec === 2) ? declaredBits[2] : declaredBits[1]
}

/** Returns exactly the declared size or throws `PATCH_FAILED`. Output is capped up front (S34). */
export async function unpackStream(
  bytes: Bytes,
  { rawSize, codec }: StreamDescriptor
): Promise<Bytes> {
  if (rawSize === 0) return new Uint8Array(0)
  const raw = codec === 0 ? bytes : await inflate(bytes, rawSize)
  if (raw.byteLength !== rawSize) throw badPatch('has a stream with the wrong length')
  return raw
}

async function inflate(bytes: Bytes, rawSize: number): Promise<Bytes> {
  const params = { [constants.BROTLI_DECODER_PARAM_LARGE_WINDOW]: true }
  // Use one output buffer, since concatenating pieces would double the memory.
  const chunkSize = rawSize + spareBytes
  try {
    return await runZlib(brotliDecompress, bytes, { params, maxOutputLength: rawSize, chunkSize })
  } catch (cause) {
    throw new OtaError('PATCH_FAILED', 'cannot decompress a stream of the patch', { cause })
  }
}

async function brotli(raw: Bytes, quality: number, codec: 1 | 2): Promise<Bytes> {
  const params = {
    [constants.BROTLI_PARAM_MODE]: constants.BROTLI_MODE_GENERIC,
    [constants.BROTLI_PARAM_QUALITY]: quality,
    [constants.BROTLI_PARAM_LGWIN]: usedBits[codec],
    [constants.BROTLI_PARAM_LARGE_WINDOW]: codec === 2 ? 1 : 0,
    [constants.BROTLI_PARAM_SIZE_HINT]: raw.byteLength
  }
  return await runZlib(brotliCompress, raw, { params })
}

type ZlibFunction = typeof brotliCompress

async function runZlib(coder: ZlibFunction, bytes: Bytes, options: BrotliOptions): Promise<Bytes> {
  return await new Promise<Bytes>((resolve, reject) => {
    coder(bytes, options, (error, out) => {
      if (error === null) resolve(out)
      else reject(error)
    })
  })
}

function toPackedStream(bytes: Bytes, codec: StreamCodec, rawSize: number): PackedStream {
  return { desc: { rawSize, codec, packedSize: bytes.byteLength }, bytes }
}
