import { SECOND } from '../../core/base/units.ts'
import type { CutoverExecutor } from './cutover-executor.ts'

/** Polling is throttled because it measures the size of the app's state. */
const pollIntervalMs = 30 * SECOND

export interface DiskSpaceMonitorDeps {
  readonly executor: Pick<CutoverExecutor, 'state' | 'step'>
  /** Describes the disk space shortfall for a release; empty if there is none. */
  readonly describeShortfall: (release: string) => Promise<string>
}

/**
 * Retries releases quarantined for lack of disk space as soon as space is freed, instead of after
 * half an hour or more. A shortfall must have been observed first, so a release that fails despite
 * free space keeps its normal backoff.
 */
export class DiskSpaceMonitor {
  readonly #deps: DiskSpaceMonitorDeps
  #shortfalls: ReadonlyMap<string, string> = new Map()
  #lastPollMs = -Infinity

  constructor(deps: DiskSpaceMonitorDeps) {
    this.#deps = deps
  }

  /** Descriptions of the shortfalls, by release id. */
  get shortfalls(): ReadonlyMap<string, string> {
    return this.#shortfalls
  }

  /** Must run on the queue. */
  async poll(steadyMs: number): Promise<void> {
    const { executor, describeShortfall } = this.#deps
    const waiting = executor.state.quarantine
      .filter(({ active, why, code }) => active && why === 'host' && code === 'disk')
      .map(({ release }) => release)
    const isNew = waiting.some((release) => !this.#shortfalls.has(release))
    if (!isNew && steadyMs - this.#lastPollMs < pollIntervalMs) return
    this.#lastPollMs = steadyMs
    const before = this.#shortfalls
    const shortfalls = new Map<string, string>()
    for (const release of waiting) {
      const text = await describeShortfall(release)
      if (text !== '') shortfalls.set(release, text)
      else if (before.has(release)) await executor.step({ tag: 'retry', release, isRepaired: true })
    }
    this.#shortfalls = shortfalls
  }
}
