import c from 'compact-encoding'
import { alloc, copy, type Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import { OtaError } from '../../base/errors.ts'

/** The largest number a record may hold: 2^53 − 1. */
const uintMax = Number.MAX_SAFE_INTEGER

type State = ReturnType<typeof c.state>

/**
 * Writes primitives to a growing buffer. A value without a canonical form, such as a fraction,
 * throws `NOT_CANONICAL`, so that an unreadable record is never signed.
 */
export class Writer {
  readonly what: string
  /** The field being written, for errors. */
  field = ''
  readonly #state: State

  /** `fail` bound to this writer, for passing to validators. */
  readonly reject = (code: Code, reason: string): never => this.fail(code, reason)

  /** `what` names the record in errors; `size` is the initial capacity. */
  constructor(what: string, size = 256) {
    this.what = what
    this.#state = c.state(0, size, new Uint8Array(size))
  }

  /** Bytes written so far. */
  get size(): number {
    return this.#state.start
  }

  /** A view of the bytes written since the offset `start`. */
  since(start: number): Bytes {
    return (this.#state.buffer ?? alloc(0)).subarray(start, this.#state.start)
  }

  /** Discards everything from the offset `start` on. */
  truncate(start: number): void {
    this.#state.start = start
  }

  /** 1, 3, 5 or 9 bytes, the shortest that fits; 0 to 2^53 − 1. */
  uint(value: number): void {
    this.#checkInteger(value, 0, uintMax)
    if (value <= 0xfc) this.#byte(value)
    else c.uint.encode(this.#reserve(9), value)
  }

  u8(value: number): void {
    this.#checkInteger(value, 0, 0xff)
    this.#byte(value)
  }

  u16(value: number): void {
    this.#checkInteger(value, 0, 0xffff)
    c.uint16.encode(this.#reserve(2), value)
  }

  u32(value: number): void {
    this.#checkInteger(value, 0, 0xffffffff)
    c.uint32.encode(this.#reserve(4), value)
  }

  /** Two's complement. */
  i8(value: number): void {
    this.#checkInteger(value, -0x80, 0x7f)
    this.u8(value & 0xff)
  }

  /** Two's complement, little-endian. */
  i16(value: number): void {
    this.#checkInteger(value, -0x8000, 0x7fff)
    this.u16(value & 0xffff)
  }

  /** Writes bytes without a length prefix. */
  raw(bytes: Bytes): void {
    const state = this.#reserve(bytes.byteLength)
    state.buffer?.set(bytes, state.start)
    state.start += bytes.byteLength
  }

  /** ASCII without terminator: a domain tag. */
  tag(text: string): void {
    this.#reserve(text.length)
    for (let index = 0; index < text.length; index++) this.#byte(text.charCodeAt(index))
  }

  /** Returns a copy of the written bytes. */
  finish(): Bytes {
    return copy(this.since(0))
  }

  /** Throws an error that names the record. */
  fail(code: Code, reason: string): never {
    const subject = this.field === '' ? this.what : `${this.what} ${this.field}`
    throw new OtaError(code, `${subject}: ${reason}`, { facts: { record: this.what } })
  }

  #byte(value: number): void {
    const state = this.#reserve(1)
    if (state.buffer !== null) state.buffer[state.start] = value
    state.start++
  }

  #checkInteger(value: number, min: number, max: number): void {
    if (Number.isInteger(value) && value >= min && value <= max) return
    this.fail('NOT_CANONICAL', `need an integer from ${min} to ${max}, have ${value}`)
  }

  #reserve(size: number): State {
    const state = this.#state
    if (state.start + size > state.end) {
      const larger = new Uint8Array(Math.max(state.end * 2, state.start + size))
      larger.set((state.buffer ?? alloc(0)).subarray(0, state.start))
      state.buffer = larger
      state.end = larger.byteLength
    }
    return state
  }
}
