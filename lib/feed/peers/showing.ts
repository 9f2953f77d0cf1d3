import type { Clock } from '../../base/ports.ts'

/**
 * Hypercore announces each block separately to each peer. With eight downloaders that takes more
 * messages than the blocks themselves.
 */
const flushIntervalMs = 100

/** Consecutive blocks. */
export interface Run {
  readonly start: number
  readonly length: number
}

/** Batches the announcements of newly stored blocks. */
export class Showing {
  readonly #clock: Clock
  readonly #announce: (runs: readonly Run[]) => void
  #blocks: number[] = []
  #cancel: (() => void) | null = null

  constructor(clock: Clock, announce: (runs: readonly Run[]) => void) {
    this.#clock = clock
    this.#announce = announce
  }

  add({ start, length }: Run): void {
    for (let i = 0; i < length; i += 1) this.#blocks.push(start + i)
    this.#cancel ??= this.#clock.after(flushIntervalMs, () => this.now())
  }

  /** Announces pending blocks immediately. */
  now(): void {
    this.#cancel?.()
    this.#cancel = null
    const runs = runsOf(this.#blocks)
    this.#blocks = []
    if (runs.length > 0) this.#announce(runs)
  }
}

/** Merges distinct block indices, in any order, into runs. */
export function runsOf(blocks: readonly number[]): readonly Run[] {
  const runs: { start: number; length: number }[] = []
  for (const block of blocks.toSorted((a, b) => a - b)) {
    const last = runs.at(-1)
    if (last !== undefined && last.start + last.length === block) last.length += 1
    else runs.push({ start: block, length: 1 })
  }
  return runs
}
