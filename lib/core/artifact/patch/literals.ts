/** Readers for the literal bytes of a patch window: in memory, uncompressed or streamed. */
import { constants, createBrotliDecompress, type BrotliDecompress } from 'node:zlib'
import type { Bytes } from '../../base/bytes.ts'
import { noop } from '../../base/noop.ts'
import { KIB, MIB } from '../../base/units.ts'
import { ByteReader, badPatch } from '../byte-codec.ts'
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
