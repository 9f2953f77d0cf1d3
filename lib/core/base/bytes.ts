/** Byte array helpers, built on b4a. */
import b4a from 'b4a'

/** Binary data is always a plain `Uint8Array`, never a `Buffer`. */
export type Bytes = Uint8Array

export function alloc(size: number): Bytes {
  return new Uint8Array(size)
}

export function concat(parts: readonly Bytes[]): Bytes {
  let size = 0
  for (const part of parts) size += part.byteLength
  const result = new Uint8Array(size)
  let offset = 0
  for (const part of parts) {
    result.set(part, offset)
    offset += part.byteLength
  }
  return result
}

export function equal(a: Bytes, b: Bytes): boolean {
  const { length } = a
  if (length !== b.length) return false
  if (length > 64) return b4a.compare(a, b) === 0
  for (let offset = 0; offset < length; offset++) if (a[offset] !== b[offset]) return false
  return true
}

/** Lexicographic comparison; a prefix sorts first. */
export function compare(a: Bytes, b: Bytes): number {
  // Most inputs differ in the first byte, which is cheaper to check than a native call.
  const first = (a[0] ?? -1) - (b[0] ?? -1)
  return first === 0 ? b4a.compare(a, b) : first
}

/** Compares by UTF-8 bytes. That is JavaScript's own order, up to the first surrogate. */
export function compareText(a: string, b: string): number {
  if (surrogate.test(a) || surrogate.test(b)) return compare(fromText(a), fromText(b))
  return a < b ? -1 : Number(a !== b)
}

const surrogate = /[\ud800-\udfff]/

export function fromText(text: string): Bytes {
  return plain(b4a.from(text, 'utf8'))
}

/** The length of `text` in UTF-8. */
export function textBytes(text: string): number {
  return b4a.byteLength(text)
}

/** Returns the number of bytes written. Unlike `fromText`, it allocates none. */
export function writeText(into: Bytes, text: string, offset: number): number {
  return b4a.write(into, text, offset)
}

export function toText(bytes: Bytes): string {
  return b4a.toString(bytes, 'utf8')
}

export function fromHex(hex: string): Bytes {
  return plain(b4a.from(hex, 'hex'))
}

export function toHex(bytes: Bytes): string {
  return encode(bytes, 'hex')
}

/** Encodes one character per byte. Short values take about a third of the memory this way. */
export function toChars(bytes: Bytes): string {
  return encode(bytes, 'latin1')
}

const scratch = b4a.alloc(64)

/** V8 keeps a short array on its heap. Viewing it as a `Buffer` would move it out, which is slow. */
function encode(bytes: Bytes, encoding: 'hex' | 'latin1'): string {
  if (bytes.length > scratch.length) return b4a.toString(bytes, encoding)
  scratch.set(bytes)
  return b4a.toString(scratch, encoding, 0, bytes.length)
}

/** A key for a map of 32-byte hashes. It is a quarter as long as hex, and made without a native call. */
export function hashKey(hash: Bytes): string {
  for (let i = 0; i < units.length; i++)
    units[i] = (hash[2 * i] ?? 0) | ((hash[2 * i + 1] ?? 0) << 8)
  return String.fromCharCode(...units)
}

const units = Array.from({ length: 16 }, () => 0)

export function fromChars(chars: string): Bytes {
  return plain(b4a.from(chars, 'latin1'))
}

/**
 * Views a `Buffer` as a plain `Uint8Array`. `Buffer.slice` shares memory instead of copying, so
 * wiping a slice would also wipe the original.
 */
export function plain(bytes: Bytes): Bytes {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** A copy for other people's code, which may call the methods of a `Buffer`. */
export function toBuffer(bytes: Bytes): Bytes {
  return b4a.from(bytes)
}

/** Copies the bytes, so that a small slice does not keep a large network buffer alive. */
export function copy(bytes: Bytes): Bytes {
  const result = new Uint8Array(bytes.byteLength)
  result.set(bytes)
  return result
}

export function isZero(bytes: Bytes): boolean {
  const { length } = bytes
  for (let offset = 0; offset < length; offset++) if (bytes[offset] !== 0) return false
  return true
}

/** Encodes a 32-bit unsigned integer, little-endian. */
export function u32le(value: number): Bytes {
  return Uint8Array.of(value, value >>> 8, value >>> 16, value >>> 24)
}

/** Reads the bytes as a big-endian unsigned integer. */
export function toBigInt(bytes: Bytes): bigint {
  return bytes.byteLength === 0 ? 0n : BigInt('0x' + toHex(bytes))
}
