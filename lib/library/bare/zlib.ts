/** The brotli of `node:zlib`, which Bare lacks, from a decoder in WebAssembly. */
import {
  BrotliStreamResultCode,
  DecompressStream,
  initSync
} from 'brotli-dec-wasm/pkg/brotli_dec_wasm.js'
import wasm from 'brotli-dec-wasm/pkg/brotli_dec_wasm_bg.wasm'
import { concat, type Bytes } from '../../core/base/bytes.ts'
import { noop } from '../../core/base/noop.ts'
import { KIB } from '../../core/base/units.ts'
import { needsNode } from './needs-node.ts'

/** The decoder has no settings, and accepts every window. */
export const constants = {}

const pieceBytes = 256 * KIB

class Decoder {
  isFinished = false
  readonly #stream: DecompressStream

  constructor() {
    initSync({ module: wasm })
    this.#stream = new DecompressStream()
  }

  /** Yields in pieces, because a few bytes can expand without limit. Ignores input after the end. */
  *decode(input: Bytes): Generator<Bytes> {
    let needsOutput = false
    for (let offset = 0; !this.isFinished && (needsOutput || offset < input.byteLength);) {
      // Each call copies its input.
      const part = input.subarray(offset, offset + pieceBytes)
      const result = this.#stream.decompress(part, pieceBytes)
      const { buf, code, input_offset: used } = result
      result.free()
      offset += used
      this.isFinished = code === BrotliStreamResultCode.ResultSuccess
      // A full piece may leave more behind, also when the input has run out.
      needsOutput = buf.byteLength === pieceBytes
      if (buf.byteLength > 0) yield buf
    }
  }

  assertFinished(): void {
    if (!this.isFinished) throw new Error('unexpected end of file')
  }

  close(): void {
    this.#stream.free()
  }
}

interface DecodeOptions {
  readonly maxOutputLength: number
}

export function brotliDecompressSync(packed: Bytes, { maxOutputLength }: DecodeOptions): Bytes {
  const decoder = new Decoder()
  const pieces: Bytes[] = []
  let size = 0
  try {
    for (const piece of decoder.decode(packed)) {
      size += piece.byteLength
      if (size > maxOutputLength) throw new RangeError('the output is too long')
      pieces.push(piece)
    }
    decoder.assertFinished()
  } finally {
    decoder.close()
  }
  return concat(pieces)
}

export function brotliDecompress(
  packed: Bytes,
  options: DecodeOptions,
  callback: (error: unknown, raw?: Bytes) => void
): void {
  let raw: Bytes
  try {
    raw = brotliDecompressSync(packed, options)
  } catch (error) {
    return callback(error)
  }
  callback(null, raw)
}

/** The part of a stream that `StreamedLiterals` uses. It decodes only as much as is read. */
class DecodingStream {
  destroyed = false
  #isEnded = false
  /** The writer waits for the callback, so there is at most one. */
  #written: { readonly input: Bytes; readonly callback: () => void } | null = null
  #wake: () => void = noop

  /** Errors reach the reader. */
  on(): void {}

  write(input: Bytes, callback: () => void): void {
    this.#written = { input, callback }
    if (this.destroyed) callback()
    this.#wake()
  }

  end(): void {
    this.#isEnded = true
    this.#wake()
  }

  destroy(): void {
    this.destroyed = true
    this.#written?.callback()
    this.#wake()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Bytes> {
    const decoder = new Decoder()
    try {
      while (!this.destroyed && !decoder.isFinished) {
        const written = this.#written
        if (written !== null) {
          yield* decoder.decode(written.input)
          this.#written = null
          written.callback()
        } else if (this.#isEnded) decoder.assertFinished()
        else await new Promise<void>((resolve) => (this.#wake = resolve))
      }
    } finally {
      decoder.close()
      this.destroy()
    }
  }
}

export function createBrotliDecompress(): DecodingStream {
  return new DecodingStream()
}

/** A node rebuilds a tree's exact bytes to seed it, which no other encoder would produce. */
function refuseEncoder(): never {
  throw needsNode('seeding a whole release after a partial download')
}

export { deflateRawSync, inflateRawSync } from 'node:zlib'
export {
  refuseEncoder as brotliCompress,
  refuseEncoder as brotliCompressSync,
  refuseEncoder as createBrotliCompress
}
