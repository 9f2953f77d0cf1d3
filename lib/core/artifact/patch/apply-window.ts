/** Applies one window of a patch to its source bytes, with literal bytes that are in memory or streamed. */
import { constants, createBrotliDecompress, type BrotliDecompress } from 'node:zlib'
import { equal, type Bytes } from '../../base/bytes.ts'
import { noop } from '../../base/noop.ts'
import { KIB, MIB } from '../../base/units.ts'
import { badPatch, ByteReader, unzigzag } from '../byte-codec.ts'
import { decompressionError } from './stream-compression.ts'
import type { StreamDescriptor } from './stream-descriptor.ts'

/** Streams up to this size are decompressed at once, which is faster for many short steps. */
export const maxBufferedLiteralBytes = 2 * MIB
const pieceBytes = 256 * KIB

/** Reads compressed bytes at an offset within one stream. */
type ReadPacked = (offset: number, size: number) => Promise<Bytes>

/** Sequential access to the literals of a window. */
export interface Literals {
  /** Returns a view of 1 to `size` bytes, synchronously if they are buffered. */
  next(size: number): Bytes | Promise<Bytes>
  /** Throws if any literals are unused. */
  end(): Promise<void>
}

export function bufferedLiterals(bytes: Bytes): Literals {
  const reader = new ByteReader(bytes, 'the stream of literals')
  return {
    next: (size) => reader.bytes(size),
    end: async () => {
      await Promise.resolve(reader.end())
    }
  }
}

/** Reads uncompressed literals from the patch on demand. */
export function uncompressedLiterals(read: ReadPacked, size: number): Literals {
  let position = 0
  return {
    next: async (maxBytes) => {
      const part = await read(position, Math.min(maxBytes, size - position))
      if (part.byteLength === 0) throw badPatch('has fewer literals than it uses')
      position += part.byteLength
      return part
    },
    end: async () => {
      await Promise.resolve()
      if (position < size) throw badPatch('has unused literals')
    }
  }
}

/**
 * Decompresses literals on demand, so only the decoder window and one piece of a stream of up to
 * 128 MiB are in memory. Throws `PATCH_FAILED` if the length differs from the declared one. Errors
 * from `read` propagate.
 */
export class StreamedLiterals implements Literals {
  readonly #decoder: BrotliDecompress
  readonly #pieces: AsyncIterator<Bytes>
  #piece: Bytes = emptyBytes
  /** Declared bytes not yet decompressed. */
  #remaining: number
  #readFailed: { readonly error: unknown } | null = null

  constructor(read: ReadPacked, desc: StreamDescriptor) {
    this.#remaining = desc.rawSize
    const params = { [constants.BROTLI_DECODER_PARAM_LARGE_WINDOW]: true }
    this.#decoder = createBrotliDecompress({ params, chunkSize: pieceBytes })
    // The decoder can fail before the first read. The iterator reports the error later.
    this.#decoder.on('error', noop)
    this.#pieces = this.#decoder[Symbol.asyncIterator]() as AsyncIterator<Bytes>
    this.#feed(read, desc.packedSize).catch((error: unknown) => {
      this.#readFailed ??= { error }
      this.#decoder.destroy()
    })
  }

  next(size: number): Bytes | Promise<Bytes> {
    return this.#piece.byteLength > 0 ? this.#take(size) : this.#refillAndTake(size)
  }

  async end(): Promise<void> {
    if (this.#piece.byteLength > 0 || this.#remaining > 0) throw badPatch('has unused literals')
    if (!(await this.#decompressNext())) return
    throw badPatch('has a stream with the wrong length')
  }

  close(): void {
    this.#decoder.destroy()
  }

  #take(size: number): Bytes {
    const part = this.#piece.subarray(0, size)
    this.#piece = this.#piece.subarray(part.byteLength)
    return part
  }

  async #refillAndTake(size: number): Promise<Bytes> {
    if (this.#remaining > 0 && (await this.#decompressNext())) return this.#take(size)
    throw badPatch('has a stream with the wrong length')
  }

  /** Decompresses the next piece. Returns false at the end of the stream. */
  async #decompressNext(): Promise<boolean> {
    try {
      const next = await this.#pieces.next()
      this.#piece = next.done === true ? emptyBytes : next.value
    } catch (cause) {
      if (this.#readFailed === null) throw decompressionError(cause)
    }
    // A decoder destroyed before the first read looks like a normal end of stream.
    if (this.#readFailed !== null) throw this.#readFailed.error
    if (this.#piece.byteLength === 0) return false
    this.#remaining -= this.#piece.byteLength
    if (this.#remaining < 0) throw badPatch('has a stream with the wrong length')
    return true
  }

  /** Writes compressed input to the decoder, respecting back-pressure. */
  async #feed(read: ReadPacked, size: number) {
    for (let position = 0; position < size && !this.#decoder.destroyed; position += pieceBytes) {
      const part = await read(position, Math.min(pieceBytes, size - position))
      await new Promise<void>((resolve) => {
        // Errors surface on the reading side.
        this.#decoder.write(part, () => resolve())
      })
    }
    this.#decoder.end()
  }
}

const emptyBytes = new Uint8Array(0)

/** The decompressed streams of a window. Their output is bounded by `targetSize`. */
export interface WindowStreams {
  readonly targetSize: number
  readonly sourceSize: number
  readonly control: Bytes
  readonly zeros: Bytes
  readonly differences: Bytes
  readonly extra: Literals
}

/**
 * Yields the target bytes of one window in pieces that reuse a single buffer. Checks every length
 * and offset before use (missing checks caused overflows in C bspatch) and requires every stream to
 * be fully consumed. Throws `PATCH_FAILED` or `BAD_TREE`.
 */
export async function* applyWindow(
  streams: WindowStreams,
  readSource: ReadSource
): AsyncGenerator<Bytes> {
  const control = new ByteReader(streams.control, 'the control stream')
  const zeros = new ByteReader(streams.zeros, 'the stream of runs')
  const differences = new ByteReader(streams.differences, 'the stream of differences')
  const { targetSize, sourceSize, extra } = streams
  const out = new Uint8Array(pieceBytes)
  const source = new PageCache(readSource, sourceSize)
  let sourceOffset = 0
  let produced = 0
  let buffered = 0
  while (produced < targetSize) {
    const copy = control.varint(targetSize - produced)
    const literals = control.varint(targetSize - produced - copy)
    const seek = unzigzag(control.varint())
    if (copy + literals === 0) throw badPatch('has a step with no output')
    if (sourceOffset + copy > sourceSize) throw badPatch('copies from outside its source')
    const runs = new DifferenceRuns(zeros, differences, copy)
    for (let remaining = copy; remaining > 0;) {
      const next = source.next(sourceOffset, Math.min(remaining, pieceBytes - buffered))
      // Most reads are cached, and awaiting would cost more than the copy.
      const part = next instanceof Uint8Array ? next : await next
      const size = part.length
      out.set(part, buffered)
      runs.add(out.subarray(buffered, buffered + size))
      buffered += size
      remaining -= size
      sourceOffset += size
      if (buffered === pieceBytes) {
        yield out
        buffered = 0
      }
    }
    runs.end()
    for (let remaining = literals; remaining > 0;) {
      const next = extra.next(Math.min(remaining, pieceBytes - buffered))
      const part = next instanceof Uint8Array ? next : await next
      out.set(part, buffered)
      buffered += part.length
      remaining -= part.length
      if (buffered === pieceBytes) {
        yield out
        buffered = 0
      }
    }
    produced += copy + literals
    sourceOffset += seek
    if (sourceOffset < 0 || sourceOffset > sourceSize) throw badPatch('seeks outside its source')
    if (produced === targetSize && seek !== 0) throw badPatch('seeks after its last step')
  }
  if (buffered > 0) yield out.subarray(0, buffered)
  for (const reader of [control, zeros, differences]) reader.end()
  await extra.end()
}

/** Adds the differences of one copy operation to its source bytes, across piece boundaries. */
class DifferenceRuns {
  readonly #zeros: ByteReader
  readonly #differences: ByteReader
  #remaining: number
  #equal = 0
  #different = 0
  #isFirst = true

  constructor(zeros: ByteReader, differences: ByteReader, copy: number) {
    this.#zeros = zeros
    this.#differences = differences
    this.#remaining = copy
  }

  add(piece: Bytes): void {
    for (let offset = 0; offset < piece.length;) {
      if (this.#equal === 0 && this.#different === 0) this.#readRunPair()
      const equalBytes = Math.min(this.#equal, piece.length - offset)
      offset += equalBytes
      this.#equal -= equalBytes
      const changedBytes = Math.min(this.#different, piece.length - offset)
      if (this.#equal > 0 || changedBytes === 0) continue
      const bytes = this.#differences.input
      const from = this.#differences.skip(changedBytes)
      for (let i = 0; i < changedBytes; i += 1) {
        const add = bytes[from + i] as number
        if (add === 0) throw badPatch('has a zero difference')
        piece[offset + i] = (piece[offset + i] as number) + add
      }
      offset += changedBytes
      this.#different -= changedBytes
    }
  }

  /** Checks that the runs add up to the length of the copy. */
  end(): void {
    if (this.#remaining !== 0 || this.#equal !== 0 || this.#different !== 0) {
      throw badPatch('has runs that do not match the copy length')
    }
  }

  #readRunPair(): void {
    this.#equal = this.#zeros.varint(this.#remaining)
    this.#different = this.#zeros.varint(this.#remaining - this.#equal)
    this.#remaining -= this.#equal + this.#different
    if (this.#equal === 0 && !this.#isFirst) throw badPatch('has an empty run')
    if (this.#different === 0 && this.#remaining > 0) throw badPatch('has an empty run')
    this.#isFirst = false
  }
}

/** Compares a digest with its prefix in the patch header. Catches mix-ups, not tampering. */
export function matchesDigestPrefix(prefix: Bytes, digest: Bytes | null): boolean {
  return equal(prefix, digest === null ? new Uint8Array(8) : digest.subarray(0, 8))
}

/** Reads `size` bytes at `offset` of a window's source. The range must be in bounds. It may use `into`. */
type ReadSource = (offset: number, size: number, into?: Bytes) => Promise<Bytes>

const pageBytes = 128 * KIB
/** Patches of binaries make many short reads, mostly close to recent ones. */
const maxCacheBytes = 32 * MIB

/** An LRU page cache over the source of a patch window. */
class PageCache {
  readonly #read: ReadSource
  readonly #size: number
  /** Pages by number, most recently used last. */
  readonly #pages = new Map<number, Bytes>()
  #currentNumber = -1
  #currentPage: Bytes = new Uint8Array(0)

  constructor(read: ReadSource, size: number) {
    this.#read = read
    this.#size = size
  }

  /** Returns a view of 1 to `size` bytes at `offset`, synchronously if the page is cached. */
  next(offset: number, size: number): Bytes | Promise<Bytes> {
    const number = Math.floor(offset / pageBytes)
    if (number !== this.#currentNumber) {
      const page = this.#pages.get(number)
      if (page === undefined) return this.#load(number, offset, size)
      this.#touch(number, page)
    }
    return this.#currentPage.subarray(offset % pageBytes, (offset % pageBytes) + size)
  }

  async #load(number: number, offset: number, size: number): Promise<Bytes> {
    const start = number * pageBytes
    const length = Math.min(pageBytes, this.#size - start)
    let spare: Bytes | undefined
    if (this.#pages.size * pageBytes >= maxCacheBytes) {
      const [[oldest, page] = [number]] = this.#pages
      this.#pages.delete(oldest)
      if (page?.length === length) spare = page
    }
    this.#touch(number, await this.#read(start, length, spare))
    return this.#currentPage.subarray(offset - start, offset - start + size)
  }

  #touch(number: number, page: Bytes): void {
    this.#pages.delete(number)
    this.#pages.set(number, page)
    this.#currentNumber = number
    this.#currentPage = page
  }
}
