import type { Clock } from '../../../core/base/ports.ts'

/**
 * Hypercore announces each block separately to each peer. With eight downloaders that takes more
 * messages than the blocks themselves.
 */
const flushIntervalMs = 100

/** Consecutive blocks. */
export interface BlockRun {
  readonly start: number
  readonly length: number
}

/** Batches the announcements of newly stored blocks. */
export class HaveBatcher {
  readonly #clock: Clock
  readonly #announce: (runs: readonly BlockRun[]) => void
  #blocks: number[] = []
  #cancel: (() => void) | null = null

  constructor(clock: Clock, announce: (runs: readonly BlockRun[]) => void) {
    this.#clock = clock
    this.#announce = announce
  }

  add({ start, length }: BlockRun): void {
    for (let i = 0; i < length; i += 1) this.#blocks.push(start + i)
    this.#cancel ??= this.#clock.after(flushIntervalMs, () => this.flush())
  }

  /** Announces pending blocks immediately. */
  flush(): void {
    this.#cancel?.()
    this.#cancel = null
    const runs = toBlockRuns(this.#blocks)
    this.#blocks = []
    if (runs.length > 0) this.#announce(runs)
  }
}

/** Merges distinct block indices, in any order, into runs. */
export function toBlockRuns(blocks: readonly number[]): readonly BlockRun[] {
  const runs: { start: number; length: number }[] = []
  for (const block of blocks.toSorted((a, b) => a - b)) {
    const last = runs.at(-1)
    if (last !== undefined && last.start + last.length === block) last.length += 1
    else runs.push({ start: block, length: 1 })
  }
  return runs
}
