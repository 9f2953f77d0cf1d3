import type { Clock } from '../../base/ports.ts'

/**
 * What came is shown to the others so often. Hypercore shows each block by itself to each peer,
 * which among eight fetchers takes more messages than the blocks do.
 */
const everyMs = 100

/** Neighbouring blocks. */
export interface Run {
  readonly start: number
  readonly length: number
}

/** Collects blocks that were stored, and shows them together. */
export class Showing {
  readonly #clock: Clock
  readonly #show: (runs: readonly Run[]) => void
  #blocks: number[] = []
  #cancel: (() => void) | null = null

  constructor(clock: Clock, show: (runs: readonly Run[]) => void) {
    this.#clock = clock
    this.#show = show
  }

  add({ start, length }: Run): void {
    for (let i = 0; i < length; i += 1) this.#blocks.push(start + i)
    this.#cancel ??= this.#clock.after(everyMs, () => this.now())
  }

  /** Shows what is left at once. */
  now(): void {
    this.#cancel?.()
    this.#cancel = null
    const runs = runsOf(this.#blocks)
    this.#blocks = []
    if (runs.length > 0) this.#show(runs)
  }
}

/** Blocks in any order, each once, as few runs. */
export function runsOf(blocks: readonly number[]): readonly Run[] {
  const runs: { start: number; length: number }[] = []
  for (const block of blocks.toSorted((a, b) => a - b)) {
    const last = runs.at(-1)
    if (last !== undefined && last.start + last.length === block) last.length += 1
    else runs.push({ start: block, length: 1 })
  }
  return runs
}
