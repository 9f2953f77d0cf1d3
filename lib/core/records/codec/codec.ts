/** Combinators for canonical binary formats, in which each value has exactly one encoding. */
import { equal, type Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import { OtaError } from '../../base/errors.ts'
import { Reader } from './reader.ts'
import { Writer } from './writer.ts'

/** `read` accepts exactly the bytes that `write` can produce. */
export interface Codec<T> {
  write(writer: Writer, value: T): void
  read(reader: Reader): T
}

/** The type that a codec reads and writes. */
export type Infer<C extends Codec<unknown>> = ReturnType<C['read']>

/** Rejects a value during reading or writing. */
export type Fail = (code: Code, reason: string) => never

/** Encodes `value` with the same validation as decoding. `what` names the record in errors. */
export function encodeWhole<T>(codec: Codec<T>, value: T, what: string): Bytes {
  const writer = new Writer(what)
  codec.write(writer, value)
  return writer.finish()
}

const scratchWriter = new Writer('record', 4_096)

/** Whether `value` re-encodes to `bytes`. Calls never nest, so they share one writer. */
function encodesTo<T>(codec: Codec<T>, value: T, bytes: Bytes): boolean {
  scratchWriter.truncate(0)
  scratchWriter.field = ''
  codec.write(scratchWriter, value)
  return equal(scratchWriter.since(0), bytes)
}

interface DecodeOptions {
  /** Names the record in errors. */
  readonly what: string
  /** Checked before anything is read (`OVER_LIMIT`). */
  readonly bytesMax: number
}

/**
 * Decodes all of `bytes`. Throws `OVER_LIMIT` above `bytesMax`, `NOT_CANONICAL` if the value would
 * encode differently, or a field's error.
 */
export function decodeWhole<T>(codec: Codec<T>, bytes: Bytes, options: DecodeOptions): T {
  checkSize(bytes.byteLength, options)
  const reader = new Reader(bytes, options.what)
  const value = codec.read(reader)
  reader.end()
  if (!encodesTo(codec, value, bytes)) {
    reader.fail('NOT_CANONICAL', 'encoding is not canonical')
  }
  return value
}

/**
 * Like `decodeWhole` without the re-encoding check. Use it only for formats of raw bytes and
 * integers, whose canonical form the reader already enforces.
 */
export function readWhole<T>(codec: Codec<T>, bytes: Bytes, { what, bytesMax }: DecodeOptions): T {
  checkSize(bytes.byteLength, { what, bytesMax })
  const reader = new Reader(bytes, what)
  const value = codec.read(reader)
  reader.end()
  return value
}

/**
 * A record's encoder and decoder. Both throw `NOT_CANONICAL`, `OVER_LIMIT`, or a field's own code,
 * such as `UNSUPPORTED` for an unlisted value. Only the decoder checks `bytesMax`.
 */
export function encodeAndDecode<T>(
  what: string,
  codec: Codec<T>,
  bytesMax: number,
  decode = decodeWhole
): readonly [encode: (value: T) => Bytes, decode: (bytes: Bytes) => T] {
  const options = { what, bytesMax }
  return [(value) => encodeWhole(codec, value, what), (bytes) => decode(codec, bytes, options)]
}

/** Throws `OVER_LIMIT` if `size` bytes are more than `bytesMax`. */
export function checkSize(size: number, { what, bytesMax }: DecodeOptions): void {
  if (size <= bytesMax) return
  throw new OtaError('OVER_LIMIT', `${what}: at most ${bytesMax} bytes, have ${size}`, {
    facts: { record: what, bytes: size, bytesMax }
  })
}

/** A codec for an object. Fields are encoded in declaration order. */
export function struct<F extends Record<keyof F, Codec<unknown>>>(
  fields: F
): Codec<{ readonly [K in keyof F]: Infer<F[K]> }> {
  type T = { [K in keyof F]: Infer<F[K]> }
  // Cast: every key of T is there, and a field's codec is of the field's own type.
  const entries = Object.entries(fields) as [keyof T & string, Codec<T[keyof T & string]>][]
  return {
    write(writer, value) {
      const parent = writer.field
      for (const [name, codec] of entries) {
        writer.field = name
        codec.write(writer, value[name])
      }
      writer.field = parent
    },
    read(reader) {
      const value: Partial<T> = {}
      for (const [name, codec] of entries) {
        reader.enter(name)
        value[name] = codec.read(reader)
        reader.leave()
      }
      return value as T // Cast: the loop has set every key.
    }
  }
}

/**
 * Caches the last value read, since policies rarely change between releases. Encodings are
 * self-delimiting, so input that starts with the cached bytes has the same value. Only canonical
 * encodings are cached. Values are shared and must not be mutated.
 */
export function withReadCache<T extends object>(codec: Codec<T>): Codec<T> {
  let last: { readonly bytes: Bytes; readonly value: T } | null = null
  return {
    write(writer, value) {
      if (last !== null && last.value === value) writer.raw(last.bytes)
      else codec.write(writer, value)
    },
    read(reader) {
      if (last !== null && reader.skipOver(last.bytes)) return last.value
      const start = reader.offset
      const value = codec.read(reader)
      const bytes = encodeWhole(codec, value, reader.what)
      if (equal(bytes, reader.since(start))) last = { bytes, value }
      return value
    }
  }
}

/** Adds a check that runs on both reading and writing. */
export function refine<T>(codec: Codec<T>, check: (value: T, fail: Fail) => void): Codec<T> {
  return {
    write(writer, value) {
      check(value, writer.reject)
      codec.write(writer, value)
    },
    read(reader) {
      const value = codec.read(reader)
      check(value, reader.reject)
      return value
    }
  }
}

/** Prefixes the encoding with an ASCII domain tag. */
export function tagged<T>(tag: string, codec: Codec<T>): Codec<T> {
  return {
    write(writer, value) {
      writer.tag(tag)
      codec.write(writer, value)
    },
    read(reader) {
      reader.tag(tag)
      return codec.read(reader)
    }
  }
}
