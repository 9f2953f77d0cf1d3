import type { Clock } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { CommandResult } from '../../system/run-bounded.ts'

const pollMs = 60_000
/** Also the value assumed until the first answer. */
const maxValue = 100

/**
 * Runs the release's `responsibility` command every minute. It prints how much depends on this node, such as
 * a cluster's leader, and nodes with higher values upgrade later. Invalid answers are ignored.
 */
export class ResponsibilityProbe {
  readonly #clock: Clock
  readonly #query: () => Promise<CommandResult>
  #value: number
  #stopped = false
  #cancel: () => void = () => undefined

  /** `initial` carries the last value across an app restart. */
  constructor(clock: Clock, query: () => Promise<CommandResult>, initial = maxValue) {
    this.#clock = clock
    this.#query = query
    this.#value = initial
    this.#poll().catch(inBackground)
  }

  /** 0 to 100. */
  get value(): number {
    return this.#value
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  async #poll(): Promise<void> {
    this.#value = parseResponsibility(await this.#query()) ?? this.#value
    if (this.#stopped) return
    this.#cancel = this.#clock.after(pollMs, () => {
      this.#poll().catch(inBackground)
    })
  }
}

/** The number on the last output line; null if the command failed or printed none. */
export function parseResponsibility({ end, output }: CommandResult): number | null {
  const text = output.trim().split('\n').at(-1) ?? ''
  const succeeded = end.exit === 0 && !end.timedOut && !end.overflowed
  return succeeded && /^\d{1,3}$/.test(text) && Number(text) <= maxValue ? Number(text) : null
}
