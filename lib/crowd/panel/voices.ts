import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Evidence } from '../../records/evidence/evidence.ts'
import type { U64 } from '../draws.ts'
import type { SetRef, SetView } from '../ports.ts'
import { SIZE } from '../sets/load.ts'
import { ones, rankBytes } from '../sets/stage-set.ts'

/** One verified statement, with what is read of it. */
export interface Word<T> {
  readonly id: Bytes
  readonly idHex: string
  readonly wire: Bytes
  readonly seq: number
  readonly said: T
}

/** What one key says: the word of its highest number, or two of that number, which say nothing. */
export interface Voice<T> {
  readonly hex: string
  readonly key: Bytes
  readonly rank: U64
  readonly words: readonly Word<T>[]
}

/**
 * One live word per key, of the `most` keys with the smallest ranks. A later word replaces by its
 * number; two of one number are both kept, as the proof. The same statements in any order, any
 * number of times, leave the same voices.
 */
export class Voices<T> {
  readonly #most: number
  #order: readonly Voice<T>[] = []
  #view: SetView | null = null
  /** Rises with every change, so that what follows from the voices is made once per change. */
  version = 0

  constructor(most: number) {
    this.#most = most
  }

  /** Every voice, smallest rank first; who contradicts itself has two words. */
  get all(): readonly Voice<T>[] {
    return this.#order
  }

  holds(hex: string, idHex: string): boolean {
    return this.#of(hex)?.words.some((word) => word.idHex === idHex) ?? false
  }

  /** Whether a word of this number and rank could be kept; asked before its signature is. */
  hasRoom({ hex, rank, seq }: { readonly hex: string; rank: U64; seq: number }): boolean {
    const held = this.#of(hex)
    if (held !== undefined) return seq >= seqOf(held)
    const worst = this.#order[this.#most - 1]
    return worst === undefined || compare({ rank, hex }, worst) < 0
  }

  /** Takes a verified word in; false if others need not hear it. */
  add(
    evidence: Evidence,
    it: { readonly id: Bytes; readonly rank: U64; readonly said: T }
  ): boolean {
    const hex = toHex(evidence.signer)
    const idHex = toHex(it.id)
    const { wire, seq } = evidence
    const word: Word<T> = { id: it.id, idHex, wire, seq, said: it.said }
    const held = this.#of(hex)
    const words = newest([...(held?.words ?? []), word])
    if (!words.includes(word)) return false
    const voice = { hex, key: evidence.signer, rank: it.rank, words }
    const others = this.#order.filter((one) => one !== held)
    const order = [...others, voice].toSorted(compare).slice(0, this.#most)
    this.#changed(order)
    return order.includes(voice)
  }

  /** What they take in memory. */
  get bytes(): number {
    return this.#order.length * SIZE.voice
  }

  clear(): void {
    this.#changed([])
  }

  /** Takes out whose slot is gone, doubled or revoked. */
  keep(isSeated: (voice: Voice<T>) => boolean): void {
    const order = this.#order.filter(isSeated)
    if (order.length < this.#order.length) this.#changed(order)
  }

  view(ref: SetRef): SetView {
    const worst = this.#order[this.#most - 1]
    const members = this.#order.flatMap(({ words }) => words.map(({ id, wire }) => ({ id, wire })))
    this.#view ??= {
      ref,
      count: members.length,
      kthRank: worst === undefined ? ones() : rankBytes(worst.rank),
      members
    }
    return this.#view
  }

  #of(hex: string): Voice<T> | undefined {
    return this.#order.find((voice) => voice.hex === hex)
  }

  #changed(order: readonly Voice<T>[]): void {
    this.#order = order
    this.#view = null
    this.version++
  }
}

/** What a key says, or null where it contradicts itself. */
export function wordOf<T>({ words }: Voice<T>): Word<T> | null {
  return words.length === 1 ? (words[0] ?? null) : null
}

function seqOf<T>({ words }: Voice<T>): number {
  return words[0]?.seq ?? 0
}

/** Those of the highest number, each once, and of them the two smallest ids. */
function newest<T>(words: readonly Word<T>[]): readonly Word<T>[] {
  const seq = Math.max(...words.map((word) => word.seq))
  return words
    .filter((word, at) => word.seq === seq && words.findIndex((a) => a.idHex === word.idHex) === at)
    .toSorted((a, b) => (a.idHex < b.idHex ? -1 : 1))
    .slice(0, 2)
}

function compare(
  a: { readonly rank: U64; readonly hex: string },
  b: { readonly rank: U64; readonly hex: string }
): number {
  if (a.rank !== b.rank) return a.rank < b.rank ? -1 : 1
  return a.hex < b.hex ? -1 : a.hex > b.hex ? 1 : 0
}
