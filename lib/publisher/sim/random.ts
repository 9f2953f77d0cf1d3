import type { Bytes } from '../../core/base/bytes.ts'
import type { Random } from '../../core/base/ports.ts'

const uint32Range = 4_294_967_296

/**
 * A seeded generator with 128 bits of state. It uses only integer operations, so the sequence is
 * the same on every machine. Not cryptographically secure; for simulation only.
 */
export class SeededRandom implements Random {
  #a: number
  #b: number
  #c: number
  #count = 1

  /** `seed` is an integer from 0 to 2³² − 1. */
  constructor(seed: number) {
    this.#a = mix(seed ^ 0x9e3779b9)
    this.#b = mix(seed ^ 0x243f6a88)
    this.#c = mix(seed ^ 0xb7e15162)
    for (let i = 0; i < 12; i++) this.#nextUint32()
  }

  next(): number {
    return this.#nextUint32() / uint32Range
  }

  fill(bytes: Bytes): Bytes {
    for (let i = 0; i < bytes.byteLength; i++) bytes[i] = this.#nextUint32() >>> 24
    return bytes
  }

  #nextUint32(): number {
    const out = (this.#a + this.#b + this.#count++) | 0
    this.#a = this.#b ^ (this.#b >>> 9)
    this.#b = (this.#c + (this.#c << 3)) | 0
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + out) | 0
    return out >>> 0
  }
}

/** Independent random streams, so that adding a draw for one purpose changes no other. */
export const randomStreams = {
  fetch: 1,
  start: 2,
  fails: 3,
  failsAt: 4,
  old: 5,
  oldAt: 6,
  off: 7,
  offAt: 8,
  side: 9,
  liar: 10,
  noise: 11,
  shadow: 12,
  group: 13,
  restart: 14,
  restartAt: 15,
  away: 16,
  traffic: 17,
  outage: 18
} as const

/**
 * A number in [0, 1) for one node, purpose and round. It is a hash, so the result does not depend
 * on the order in which nodes are evaluated.
 */
export function randomFor(seed: number, node: number, purpose: number, round: number): number {
  let word = mix(seed ^ 0x5bd1e995)
  word = mix(word ^ node)
  word = mix(word ^ Math.imul(purpose, 0x27d4eb2f))
  word = mix(word ^ Math.imul(round + 1, 0x165667b1))
  return word / uint32Range
}

/** A 32-bit mixer: every output bit depends on every input bit. */
function mix(value: number): number {
  let word = (value + 0x6d2b79f5) | 0
  word = Math.imul(word ^ (word >>> 16), 0x85ebca6b)
  word = Math.imul(word ^ (word >>> 13), 0xc2b2ae35)
  return (word ^ (word >>> 16)) >>> 0
}
