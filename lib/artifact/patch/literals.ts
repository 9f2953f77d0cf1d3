import { constants, createBrotliDecompress, type BrotliDecompress } from 'node:zlib'
import type { Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { noop } from '../../base/noop.ts'
import { KIB, MIB } from '../../base/units.ts'
import { ByteReader } from '../varint.ts'
import type { Desc } from './desc.ts'
import { badPatch } from './sink.ts'

/** Literals up to here are unpacked at once, which is quicker for many short steps. */
export const heldBytesMax = 2 * MIB
const pieceBytes = 256 * KIB

/** Packed bytes of one stream, from an offset in it. */
type ReadPacked = (offset: number, size: number) => Promise<Bytes>

/** The literals of a window, from the first to the last. */
export interface Literals {
  /** One byte at least and `size` at most, a view; waited for where they are not at hand. */
  next(size: number): Bytes | Promise<Bytes>
  /** Nothing may be left. */
  end(): Promise<void>
}

/** All of them in memory. */
export function heldLiterals(bytes: Bytes): Literals {
  const reader = new ByteReader(bytes, 'the stream of literals')
  return {
    next: (size) => reader.bytes(size),
    end: async () => {
      await Promise.resolve(reader.end())
    }
  }
}

/** Literals that lie in the patch as they are: each is read when it is needed. */
export function plainLiterals(read: ReadPacked, size: number): Literals {
  let at = 0
  return {
    next: async (most) => {
      const part = await read(at, Math.min(most, size - at))
      if (part.byteLength === 0) throw badPatch('has fewer literals than it uses')
      at += part.byteLength
      return part
    },
    end: async () => {
      await Promise.resolve()
      if (at < size) throw badPatch('has literals of no use')
    }
  }
}

/**
 * Unpacks literals as they are read: memory holds the window of the decoder and a piece, where a
 * whole stream may have 128 MiB. A stream of another length than declared is `PATCH_FAILED`; what
 * `read` throws is thrown on.
 */
export class StreamedLiterals implements Literals {
  readonly #decoder: BrotliDecompress
  readonly #pieces: AsyncIterator<Bytes>
  #piece: Bytes = nothing
  /** Declared and not unpacked yet. */
  #left: number
  #readFailed: { readonly error: unknown } | null = null

  constructor(read: ReadPacked, desc: Desc) {
    this.#left = desc.rawSize
    const params = { [constants.BROTLI_DECODER_PARAM_LARGE_WINDOW]: true }
    this.#decoder = createBrotliDecompress({ params, chunkSize: pieceBytes })
    // It may break before anybody reads; whoever reads then hears of it.
    this.#decoder.on('error', noop)
    this.#pieces = this.#decoder[Symbol.asyncIterator]() as AsyncIterator<Bytes>
    this.#feed(read, desc.packedSize).catch((error: unknown) => {
      this.#readFailed ??= { error }
      this.#decoder.destroy()
    })
  }

  next(size: number): Bytes | Promise<Bytes> {
    return this.#piece.byteLength > 0 ? this.#take(size) : this.#more(size)
  }

  async end(): Promise<void> {
    if (this.#piece.byteLength > 0 || this.#left > 0) throw badPatch('has literals of no use')
    if (!(await this.#unpack())) return
    throw badPatch('has a stream of another length than declared')
  }

  close(): void {
    this.#decoder.destroy()
  }

  #take(size: number): Bytes {
    const part = this.#piece.subarray(0, size)
    this.#piece = this.#piece.subarray(part.byteLength)
    return part
  }

  async #more(size: number): Promise<Bytes> {
    if (this.#left > 0 && (await this.#unpack())) return this.#take(size)
    throw badPatch('has a stream of another length than declared')
  }

  /** The next piece; false at the end of the stream. */
  async #unpack(): Promise<boolean> {
    try {
      const next = await this.#pieces.next()
      this.#piece = next.done === true ? nothing : next.value
    } catch (cause) {
      if (this.#readFailed === null) throw broken(cause)
    }
    // A stream that ended before it was read looks like one that is over.
    if (this.#readFailed !== null) throw this.#readFailed.error
    if (this.#piece.byteLength === 0) return false
    this.#left -= this.#piece.byteLength
    if (this.#left < 0) throw badPatch('has a stream of another length than declared')
    return true
  }

  /** One piece after the other, as the decoder takes them. */
  async #feed(read: ReadPacked, size: number) {
    for (let at = 0; at < size && !this.#decoder.destroyed; at += pieceBytes) {
      const part = await read(at, Math.min(pieceBytes, size - at))
      await new Promise<void>((resolve) => {
        // An error shows where the stream is read.
        this.#decoder.write(part, () => resolve())
      })
    }
    this.#decoder.end()
  }
}

const nothing = new Uint8Array(0)

function broken(cause: unknown): OtaError {
  return new OtaError('PATCH_FAILED', 'a stream of the patch does not unpack', { cause })
}
