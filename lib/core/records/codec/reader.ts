import c from 'compact-encoding'
import type { Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import { OtaError } from '../../base/errors.ts'

/** High half of the first number above 2^53 − 1. */
const highMax = 0x200000

/**
 * Reads untrusted bytes. Every failure is an `OtaError` that names the record, field and offset. It
 * never throws a RangeError, which would crash the daemon.
 */
export class Reader {
  readonly what: string
  readonly #state: ReturnType<typeof c.state>
  readonly #bytes: Bytes
  readonly #path: (string | number)[] = []
  /** `fail` bound to this reader, for passing to validators. */
  readonly reject = (code: Code, reason: string): never => this.fail(code, reason)

  /** `what` names the record in errors. */
  constructor(bytes: Bytes, what: string) {
    this.what = what
    // Slicing a plain Uint8Array is faster than slicing a Buffer.
    this.#bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.#state = c.state(0, bytes.byteLength, this.#bytes)
  }

  /** Bytes read so far. */
  get offset(): number {
    return this.#state.start
  }

  /** Bytes not read yet. */
  get remaining(): number {
    return this.#state.end - this.#state.start
  }

  /** Shortest form only, at most 2^53 − 1 (`NOT_CANONICAL`). */
  uint(): number {
    const first = this.#require(1)
    const head = this.#bytes[first] ?? 0
    if (head <= 0xfc) {
      this.#state.start = first + 1
      return head
    }
    const size = head === 0xfd ? 3 : head === 0xfe ? 5 : 9
    this.#require(size)
    if (size === 9 && c.uint32.decode(c.state(first + 5, first + 9, this.#bytes)) >= highMax) {
      this.fail('NOT_CANONICAL', 'number above 2^53 - 1')
    }
    const value = c.uint.decode(this.#state)
    const min = size === 3 ? 0xfd : size === 5 ? 0x10000 : 0x100000000
    if (value < min) this.fail('NOT_CANONICAL', 'number not in its shortest form')
    return value
  }

  u8(): number {
    const index = this.#require(1)
    this.#state.start = index + 1
    return this.#bytes[index] ?? 0
  }

  u16(): number {
    this.#require(2)
    return c.uint16.decode(this.#state)
  }

  u32(): number {
    this.#require(4)
    return c.uint32.decode(this.#state)
  }

  /** Two's complement. */
  i8(): number {
    return (this.u8() << 24) >> 24
  }

  /** Two's complement, little-endian. */
  i16(): number {
    return (this.u16() << 16) >> 16
  }

  /** Copies the next `size` bytes. A view would keep the whole network buffer alive. */
  raw(size: number): Bytes {
    const start = this.#require(size)
    this.#state.start += size
    return this.#bytes.slice(start, start + size)
  }

  /** Returns the next `size` bytes without copying. Use it for short-lived or owned data. */
  view(size: number): Bytes {
    const start = this.#require(size)
    this.#state.start += size
    return this.#bytes.subarray(start, start + size)
  }

  /** Consumes `bytes` if they come next, and returns whether they did. */
  skipOver(bytes: Bytes): boolean {
    const { start, end } = this.#state
    const { length } = bytes
    if (end - start < length) return false
    const input = this.#bytes
    for (let index = 0; index < length; index++)
      if (input[start + index] !== bytes[index]) return false
    this.#state.start = start + length
    return true
  }

  /** Copies the remaining bytes. */
  rest(): Bytes {
    return this.raw(this.remaining)
  }

  /** A view of the bytes read since the offset `start`. */
  since(start: number): Bytes {
    return this.#bytes.subarray(start, this.offset)
  }

  /** Consumes the given domain tag, or throws `NOT_CANONICAL`. */
  tag(text: string): void {
    const start = this.offset
    if (this.remaining >= text.length) {
      this.#state.start += text.length
      if (matchesAscii(this.since(start), text)) return
    }
    this.fail('NOT_CANONICAL', `does not begin with "${text}"`)
  }

  /** Throws `NOT_CANONICAL` if there are trailing bytes. */
  end(): void {
    if (this.remaining > 0)
      this.fail('NOT_CANONICAL', `unexpected trailing bytes: ${this.remaining}`)
  }

  /** Reads one field; its name appears in the error if it fails. */
  field<T>(name: string | number, read: () => T): T {
    this.enter(name)
    const value = read()
    this.leave()
    return value
  }

  /** Adds `name` to the field path shown in errors, until `leave`. */
  enter(name: string | number): void {
    this.#path.push(name)
  }

  leave(): void {
    this.#path.pop()
  }

  /** Throws an error for the current field. */
  fail(code: Code, reason: string): never {
    const field = this.#path.join('.')
    const location = field === '' ? this.what : `${this.what}: ${field}`
    throw new OtaError(code, `${location}: ${reason}`, {
      facts: { record: this.what, field, offset: this.offset }
    })
  }

  #require(size: number): number {
    const { start, end } = this.#state
    if (end - start < size) {
      this.fail('NOT_CANONICAL', `ends early, need ${size} bytes, have ${this.remaining}`)
    }
    return start
  }
}

function matchesAscii(bytes: Bytes, text: string): boolean {
  const { length } = text
  for (let index = 0; index < length; index++)
    if (bytes[index] !== text.charCodeAt(index)) return false
  return true
}
