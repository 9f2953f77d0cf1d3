/** Tells text from binary data, which need different settings for diffing and compression. */
import type { Bytes } from '../../base/bytes.ts'
import { KIB } from '../../base/units.ts'

export const textBlockBytes = 4 * KIB
const samples = 256

/** A block without a zero byte counts as text. */
export function isTextAt(bytes: Bytes, offset: number): boolean {
  return !bytes.subarray(offset, offset + textBlockBytes).includes(0)
}

export function isMostlyText(bytes: Bytes): boolean {
  const step = Math.max(textBlockBytes, Math.ceil(bytes.byteLength / samples))
  let balance = 0
  for (let at = 0; at < bytes.byteLength; at += step) balance += isTextAt(bytes, at) ? 1 : -1
  return balance > 0
}
