import { assert } from '../../base/assert.ts'
import { alloc, textBytes, writeText, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'

/** A growable buffer for streams that are written a few bytes at a time. */
export class ByteSink {
  #bytes: Bytes = alloc(1_024)
  #size = 0

  get size(): number {
    return this.#size
  }

  u8(value: number): void {
    this.#reserve(1)
    this.#bytes[this.#size++] = value
  }

  bytes(part: Bytes): void {
    this.#reserve(part.byteLength)
    this.#bytes.set(part, this.#size)
    this.#size += part.byteLength
  }

  /** UTF-8 after its length. */
  text(value: string): void {
    const size = textBytes(value)
    this.varint(size)
    this.#reserve(size)
    this.#size += writeText(this.#bytes, value, this.#size)
  }

  /** Unsigned LEB128, shortest form. */
  varint(value: number): void {
    assert(value >= 0 && Number.isSafeInteger(value), 'a varint is a non-negative integer')
    let rest = value
    while (rest >= 0x80) {
      this.u8((rest % 0x80) + 0x80)
      rest = Math.floor(rest / 0x80)
    }
    this.u8(rest)
  }

  /** 2v for v ≥ 0, else −2v − 1. */
  zigzag(value: number): void {
    this.varint(value >= 0 ? 2 * value : -2 * value - 1)
  }

  /** Returns a view of the bytes written. */
  toBytes(): Bytes {
    return this.#bytes.subarray(0, this.#size)
  }

  #reserve(extraBytes: number): void {
    const required = this.#size + extraBytes
    if (required <= this.#bytes.byteLength) return
    const grown = alloc(Math.max(required, this.#bytes.byteLength * 2))
    grown.set(this.#bytes.subarray(0, this.#size))
    this.#bytes = grown
  }
}

/** Inverse of `ByteSink.zigzag`. */
export function unzigzag(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2
}

/** The error for an invalid patch. The downloader then tries another route. */
export function badPatch(reason: string): OtaError {
  return new OtaError('PATCH_FAILED', `the patch ${reason}`)
}
