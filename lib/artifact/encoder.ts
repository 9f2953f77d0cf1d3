import {
  brotliCompress,
  brotliCompressSync,
  brotliDecompress,
  constants,
  type BrotliOptions
} from 'node:zlib'
import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'

/**
 * The door of node:zlib. Encoder 1 is brotli of quality 5, window 22, size hint, generic mode, in
 * one shot: everyone with the files can make the same bytes.
 */
export const encoderId = 1

/** 0 raw, 1 brotli. */
export type Codec = 0 | 1

export interface Packed {
  readonly codec: Codec
  readonly bytes: Bytes
}

type Coder = typeof brotliCompress

/** One call of zlib as a promise. */
async function run(coder: Coder, bytes: Bytes, options: BrotliOptions): Promise<Bytes> {
  return await new Promise<Bytes>((resolve, reject) => {
    coder(bytes, options, (error, out) => {
      if (error === null) resolve(out)
      else reject(error)
    })
  })
}

/** Brotli if it saves at least 3 %, else the bytes themselves. */
export type Encode = (raw: Bytes) => Promise<Packed>

/** Encodes on the threads of zlib, so that the event loop goes on. */
export async function packBytes(raw: Bytes): Promise<Packed> {
  return smaller(raw, await run(brotliCompress, raw, optionsFor(raw)))
}

/**
 * The same bytes, made at once, for a thread that has nothing else to do: it takes a fifth less
 * processor time, as the next chunk finds the tables of the last one in the cache, and no more
 * priority than the thread has.
 */
export async function packBytesHere(raw: Bytes): Promise<Packed> {
  return await Promise.resolve(smaller(raw, brotliCompressSync(raw, optionsFor(raw))))
}

function optionsFor(raw: Bytes): BrotliOptions {
  const params = {
    [constants.BROTLI_PARAM_MODE]: constants.BROTLI_MODE_GENERIC,
    [constants.BROTLI_PARAM_QUALITY]: 5,
    [constants.BROTLI_PARAM_LGWIN]: 22,
    [constants.BROTLI_PARAM_SIZE_HINT]: raw.byteLength
  }
  // all of it in one piece: each further one costs a call of its own
  return { params, chunkSize: Math.max(64, raw.byteLength) }
}

function smaller(raw: Bytes, out: Bytes): Packed {
  const saves = 100 * out.byteLength <= 97 * raw.byteLength
  return saves ? { codec: 1, bytes: out } : { codec: 0, bytes: raw }
}

/**
 * Exactly `rawSize` bytes again, else `LENGTH_EXCEEDED`: 256 MiB of zeros are a stream of 421
 * bytes, so the output is bounded before it exists (S32). `what` names the thing in the sentence.
 */
export async function unpackBytes(
  packed: Bytes,
  codec: Codec,
  rawSize: number,
  what: string
): Promise<Bytes> {
  const raw = codec === 0 ? packed : await inflate(packed, rawSize, what)
  if (raw.byteLength !== rawSize) throw wrongLength(what, rawSize, raw.byteLength)
  return raw
}

async function inflate(packed: Bytes, rawSize: number, what: string): Promise<Bytes> {
  try {
    // one buffer of the right size, and one byte more for it to be seen that there is no more
    const chunkSize = Math.max(64, rawSize + 1)
    return await run(brotliDecompress, packed, { maxOutputLength: rawSize, chunkSize })
  } catch (cause) {
    if (cause instanceof RangeError) throw wrongLength(what, rawSize, null, cause)
    throw new OtaError('HASH_MISMATCH', `${what} is not a brotli stream`, { cause })
  }
}

function wrongLength(what: string, need: number, have: number | null, cause?: unknown): OtaError {
  const found = have === null ? 'more' : `${have}`
  const text = `${what} has ${found} bytes unpacked where ${need} are declared`
  return new OtaError('LENGTH_EXCEEDED', text, { facts: { need, have }, cause })
}
