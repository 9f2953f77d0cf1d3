/** Codecs for numbers, byte strings, text and enums. */
import { equal, fromText, toText, type Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import { PPM } from '../../base/units.ts'
import { refine, type Codec } from './codec.ts'
import type { Reader } from './reader.ts'
import type { Writer } from './writer.ts'

export const u8: Codec<number> = { write: (w, n) => w.u8(n), read: (r) => r.u8() }
export const u16: Codec<number> = { write: (w, n) => w.u16(n), read: (r) => r.u16() }
export const u32: Codec<number> = { write: (w, n) => w.u32(n), read: (r) => r.u32() }
export const i8: Codec<number> = { write: (w, n) => w.i8(n), read: (r) => r.i8() }
export const i16: Codec<number> = { write: (w, n) => w.i16(n), read: (r) => r.i16() }
/** 0 to 2^53 − 1, shortest form only. */
export const uint: Codec<number> = { write: (w, n) => w.uint(n), read: (r) => r.uint() }
/** Unix milliseconds or a duration in milliseconds. */
export const ms: Codec<number> = { ...uint }
/** Parts per million, 0 to 1,000,000. */
export const ppm = within(uint, { min: 0, max: PPM })

interface Range {
  readonly min: number
  readonly max?: number
  /** The error code for out-of-range values. Defaults to `NOT_CANONICAL`. */
  readonly code?: Code
}

/** A number from `min` to `max`, both included. */
export function within(codec: Codec<number>, { min, max, code }: Range): Codec<number> {
  const top = max ?? Number.MAX_SAFE_INTEGER
  const span = max === undefined ? `at least ${min}` : `${min} to ${max}`
  return refine(codec, (value, fail) => {
    if (value < min || value > top) fail(code ?? 'NOT_CANONICAL', `need ${span}, have ${value}`)
  })
}

/** Exactly `size` raw bytes. */
export function fixed(size: number): Codec<Bytes> {
  return {
    write(writer, bytes) {
      if (bytes.byteLength !== size) {
        writer.fail('NOT_CANONICAL', `need ${size} bytes, have ${bytes.byteLength}`)
      }
      writer.raw(bytes)
    },
    read: (reader) => reader.raw(size)
  }
}

/** An Ed25519 public key. The trust module checks that it is a valid curve point. */
export const key = fixed(32)
/** A BLAKE2b-256 hash. */
export const id = fixed(32)

/** Length-prefixed bytes. Throws `OVER_LIMIT` above `max`, before allocating. */
export function blob(max: number): Codec<Bytes> {
  return {
    write(writer, bytes) {
      if (bytes.byteLength > max) tooLong(writer, bytes.byteLength, max)
      writer.uint(bytes.byteLength)
      writer.raw(bytes)
    },
    read(reader) {
      const size = reader.uint()
      if (size > max) tooLong(reader, size, max)
      return reader.raw(size)
    }
  }
}

function tooLong(stream: Reader | Writer, size: number, max: number): never {
  return stream.fail('OVER_LIMIT', `at most ${max} bytes, have ${size}`)
}

const invalidName = 'need a-z, 0-9, "." and "-", beginning with a letter or digit'

/** 1 to 32 bytes of `[a-z0-9][a-z0-9.-]*`. */
export const name: Codec<string> = refine(utf8(32), (value, fail) => {
  if (!/^[a-z0-9][a-z0-9.-]*$/.test(value)) fail('NOT_CANONICAL', invalidName)
})

const control = /\p{Cc}/u
const controlButNewline = /(?!\n)\p{Cc}/u

/** 0 to `max` bytes of UTF-8 in NFC without control characters. */
export function text(max: number): Codec<string> {
  return plainText(max, control)
}

/** As `text`, line breaks (U+000A) allowed: notes and reasons. */
export function note(max: number): Codec<string> {
  return plainText(max, controlButNewline)
}

function plainText(max: number, forbidden: RegExp): Codec<string> {
  return refine(utf8(max), (value, fail) => {
    // Fast path: printable ASCII is always normalized and has no control characters.
    if (isPrintableAscii(value)) return
    // An escape sequence in a label could alter what a signer sees in the terminal.
    if (forbidden.test(value)) fail('NOT_CANONICAL', 'control character in text')
    if (value.normalize('NFC') !== value) fail('NOT_CANONICAL', 'text is not in NFC')
  })
}

/** Rejects invalid sequences and lone surrogates, which would otherwise become U+FFFD. */
function utf8(max: number): Codec<string> {
  const bytes = blob(max)
  return {
    write(writer, value) {
      if (isPrintableAscii(value)) {
        if (value.length > max) tooLong(writer, value.length, max)
        writer.uint(value.length)
        return writer.tag(value)
      }
      const encoded = fromText(value)
      if (toText(encoded) !== value) writer.fail('NOT_CANONICAL', 'text is not well-formed')
      bytes.write(writer, encoded)
    },
    read(reader) {
      const size = reader.uint()
      if (size > max) tooLong(reader, size, max)
      const raw = reader.view(size)
      if (isAscii(raw)) return decodeAscii(raw)
      const value = toText(raw)
      if (!equal(fromText(value), raw)) reader.fail('NOT_CANONICAL', 'text is not UTF-8')
      return value
    }
  }
}

function isPrintableAscii(value: string): boolean {
  for (let index = 0; index < value.length; index++) {
    const code = value.charCodeAt(index)
    if (code < 0x20 || code > 0x7e) return false
  }
  return true
}

function decodeAscii(bytes: Bytes): string {
  let value = ''
  const { length } = bytes
  for (let index = 0; index < length; index++) value += String.fromCharCode(bytes[index] ?? 0)
  return value
}

/** ASCII is valid UTF-8, so it needs no round-trip check. */
function isAscii(bytes: Bytes): boolean {
  const { length } = bytes
  for (let index = 0; index < length; index++) if ((bytes[index] ?? 0) > 0x7f) return false
  return true
}

/** An enum, encoded as one byte: `first` plus the index. Other values fail with `code`. */
export function oneOf<const T extends string | boolean>(
  values: readonly T[],
  code: Code = 'UNSUPPORTED',
  first = 0
): Codec<T> {
  return {
    write(writer, value) {
      const index = values.indexOf(value)
      if (index < 0) writer.fail(code, `need one of ${values.join(', ')}, have ${value}`)
      writer.u8(first + index)
    },
    read(reader) {
      const byte = reader.u8()
      const value = values[byte - first]
      if (value === undefined) return reader.fail(code, `unknown value ${byte}`)
      return value
    }
  }
}

export const bool: Codec<boolean> = oneOf<boolean>([false, true])
