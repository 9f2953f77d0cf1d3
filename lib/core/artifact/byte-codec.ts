/** Binary reader and writer for manifests, tree heads and patches. */
import { concat, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'

/** Shortest-form unsigned LEB128, up to 2^53 - 1. Statements use a different integer encoding. */
function encodeVarint(value: number): Bytes {
  const out: number[] = []
  let rest = value
  while (rest >= 0x80) {
    out.push((rest % 0x80) + 0x80)
    rest = Math.floor(rest / 0x80)
  }
  out.push(rest)
  return Uint8Array.from(out)
}

/** Collects parts and joins them once. */
export class ByteWriter {
  readonly #parts: Bytes[] = []

  bytes(part: Bytes): this {
    this.#parts.push(part)
    return this
  }

  u8(value: number): this {
    return this.bytes(Uint8Array.of(value))
  }

  varint(value: number): this {
    return this.bytes(encodeVarint(value))
  }

  /** Writes length-prefixed bytes. */
  sized(part: Bytes): this {
    return this.varint(part.byteLength).bytes(part)
  }

  join(): Bytes {
    return concat(this.#parts)
  }
}

/**
 * Throws `BAD_TREE` on truncated input or non-minimal integers. `label` names the data in errors.
 */
export class ByteReader {
  readonly #bytes: Bytes
  readonly #label: string
  #offset = 0

  constructor(bytes: Bytes, label: string) {
    this.#bytes = bytes
    this.#label = label
  }

  get offset(): number {
    return this.#offset
  }

  get remaining(): number {
    return this.#bytes.byteLength - this.#offset
  }

  /** Returns a view of the next `size` bytes. */
  bytes(size: number): Bytes {
    if (size > this.remaining)
      throw this.error(`needs ${size} more bytes and has ${this.remaining}`)
    const part = this.#bytes.subarray(this.#offset, this.#offset + size)
    this.#offset += size
    return part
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
    const byte = this.#bytes[this.#offset]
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
