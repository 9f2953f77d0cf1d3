import { concat, fromHex, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'

/** Replaces `remove` bytes at offset `at`. */
export function splice(bytes: Bytes, at: number, remove: number, insert: Bytes | string): Bytes {
  const middle = typeof insert === 'string' ? fromHex(insert) : insert
  return concat([bytes.subarray(0, at), middle, bytes.subarray(at + remove)])
}

/** Offset of the first differing byte, used to locate a field. */
export function place(a: Bytes, b: Bytes): number {
  return a.findIndex((byte, index) => byte !== b[index])
}

/** Recursively converts bytes to hex, so Buffer and Uint8Array compare equal. */
export function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return toHex(value)
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, plain(field)]))
}
