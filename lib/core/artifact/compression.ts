/** Compresses and decompresses chunks and manifests with `node:zlib`. */
import {
  brotliCompress,
  brotliCompressSync,
  brotliDecompress,
  brotliDecompressSync,
  constants,
  type BrotliOptions
} from 'node:zlib'
import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { chunkBytesMax } from '../base/limits.ts'

/**
 * Encoder 1 is one-shot brotli with quality 5, window 22, a size hint and generic mode. The
 * settings are fixed so that any node can reproduce the same bytes from the files.
 */
export const encoderId = 1

/** 0 raw, 1 brotli. */
export type Codec = 0 | 1

export interface Compressed {
  readonly codec: Codec
  readonly bytes: Bytes
}

export async function runZlib(
  coder: typeof brotliCompress,
  bytes: Bytes,
  options: BrotliOptions
): Promise<Bytes> {
  return await new Promise<Bytes>((resolve, reject) => {
    coder(bytes, options, (error, out) => {
      if (error === null) resolve(out)
      else reject(error)
    })
  })
}

/** Compresses with brotli if that saves at least 3%; otherwise returns the input. */
export type Compressor = (raw: Bytes) => Promise<Compressed>

/** Compresses on the thread pool, without blocking the event loop. */
export async function compress(raw: Bytes): Promise<Compressed> {
  return chooseCodec(raw, await runZlib(brotliCompress, raw, optionsFor(raw)))
}

/**
 * Same output as `compress`, computed on the calling thread. Meant for workers: it uses about 20%
 * less CPU, because brotli's tables stay in cache, and it inherits the thread's priority.
 */
export async function compressOnThisThread(raw: Bytes): Promise<Compressed> {
  return await Promise.resolve(chooseCodec(raw, brotliCompressSync(raw, optionsFor(raw))))
}

function optionsFor(raw: Bytes): BrotliOptions {
  const params = {
    [constants.BROTLI_PARAM_MODE]: constants.BROTLI_MODE_GENERIC,
    [constants.BROTLI_PARAM_QUALITY]: 5,
    [constants.BROTLI_PARAM_LGWIN]: 22,
    [constants.BROTLI_PARAM_SIZE_HINT]: raw.byteLength
  }
  // Use a single output buffer, since each additional one costs a native call.
  return { params, chunkSize: Math.max(64, raw.byteLength) }
}

function chooseCodec(raw: Bytes, out: Bytes): Compressed {
  const savesEnough = 100 * out.byteLength <= 97 * raw.byteLength
  return savesEnough ? { codec: 1, bytes: out } : { codec: 0, bytes: raw }
}

/**
 * Decompresses to exactly `rawSize` bytes or throws `LENGTH_EXCEEDED`. The output is capped in
 * advance, because 421 bytes can expand to 256 MiB. `label` names the data in errors.
 */
export async function decompress(
  packed: Bytes,
  codec: Codec,
  rawSize: number,
  label: string
): Promise<Bytes> {
  const raw = codec === 0 ? packed : await inflate(packed, rawSize, label)
  if (raw.byteLength !== rawSize) throw lengthError(label, rawSize, raw.byteLength)
  return raw
}

async function inflate(packed: Bytes, rawSize: number, label: string): Promise<Bytes> {
  try {
    // The extra byte lets zlib detect the end without allocating a second buffer.
    const chunkSize = Math.max(64, rawSize + 1)
    const options = { maxOutputLength: rawSize, chunkSize }
    // A chunk takes about as long as handing it to the thread pool.
    if (rawSize <= chunkBytesMax) return brotliDecompressSync(packed, options)
    return await runZlib(brotliDecompress, packed, options)
  } catch (cause) {
    if (cause instanceof RangeError) throw lengthError(label, rawSize, null, cause)
    throw new OtaError('HASH_MISMATCH', `${label} is not a brotli stream`, { cause })
  }
}

function lengthError(label: string, need: number, have: number | null, cause?: unknown): OtaError {
  const found = have === null ? 'more' : `${have}`
  const message = `${label} has ${found} bytes when decompressed, expected ${need}`
  return new OtaError('LENGTH_EXCEEDED', message, { facts: { need, have }, cause })
}
