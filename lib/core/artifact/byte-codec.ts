/** Binary reader and writer for manifests, tree heads and patches. */
import { alloc, textBytes, writeText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { assert } from '../base/assert.ts'

/**
 * Throws `BAD_TREE` on truncated input or non-minimal integers. `label` names the data in errors.
 */
export class ByteReader {
  readonly input: Bytes
  readonly #label: string
  #offset = 0

  constructor(bytes: Bytes, label: string) {
    this.input = bytes
    this.#label = label
  }

  get offset(): number {
    return this.#offset
  }

  get remaining(): number {
    return this.input.length - this.#offset
  }

  /** Returns a view of the next `size` bytes. */
  bytes(size: number): Bytes {
    const from = this.skip(size)
    return this.input.subarray(from, from + size)
  }

  /** Skips `size` bytes and returns their offset. Avoids allocating a view in hot loops. */
  skip(size: number): number {
    if (size > this.remaining)
      throw this.error(`needs ${size} more bytes and has ${this.remaining}`)
    const from = this.#offset
    this.#offset += size
    return from
  }

  u8(): number {
    const byte = this.input[this.#offset]
    if (byte === undefined) throw this.error('ends early')
    this.#offset += 1
    return byte
  }

  /** Reads an integer of at most `max`, which must not exceed 2^53 - 1. */
  varint(max: number = Number.MAX_SAFE_INTEGER): number {
    let value = 0
    let scale = 1
    for (let count = 0; count < 8; count += 1) {
      const byte = this.u8()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (byte === 0 && count > 0) throw this.error('has an integer longer than needed')
        if (value > max) throw this.error(`has ${value} where at most ${max} is allowed`)
        return value
      }
      scale *= 0x80
    }
    throw this.error('has an integer above 2^53 - 1')
  }

  end(): void {
    if (this.remaining > 0) throw this.error(`has ${this.remaining} bytes after its end`)
  }

  error(reason: string): OtaError {
    return new OtaError('BAD_TREE', `${this.#label} ${reason}`, { facts: { at: this.#offset } })
  }
}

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
    this.#reserve(part.length)
    this.#bytes.set(part, this.#size)
    this.#size += part.length
  }

  /** UTF-8 after its length. */
  text(value: string): void {
    const size = textBytes(value)
    this.varint(size)
    this.#reserve(size)
    this.#size += writeText(this.#bytes, value, this.#size)
  }

  /** Shortest-form unsigned LEB128. Statements use a different integer encoding. */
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
    if (required <= this.#bytes.length) return
    const grown = alloc(Math.max(required, this.#bytes.length * 2))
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
