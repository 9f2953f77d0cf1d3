/** Keeps the node's own probes from using up an app's rate limit, and from failing because of it. */
import { MINUTE } from '../../../core/base/units.ts'
import { failedStatus } from './health-probe.ts'

const tooManyRequests = 429
/** Well below the 100 requests in 15 minutes that common rate limiters suggest. */
const limitedIntervalMs = MINUTE
/** While a starting app refuses its probe, the interval is this share of the time since it began to. */
const startShare = 1 / 3

/** Follows the answers of one process to its probes. */
export class ProbeLimit {
  /** It has limited a probe, and is still taken to be alive. */
  isLimited = false
  readonly #mayStartLimited: boolean
  #hasPassed = false
  #refusedSinceMs: number | null = null

  /** `mayStartLimited`: earlier probes may have used up a limit that outlives a process. */
  constructor(mayStartLimited = false) {
    this.#mayStartLimited = mayStartLimited
  }

  /** Takes the results of one round of probes, and returns the first failure that counts. */
  judge(results: readonly (string | null)[], nowMs: number): string | null {
    const mayBeLimited = this.#hasPassed || (this.#mayStartLimited && this.#refusedSinceMs === null)
    const all = results.filter((failure) => failure !== null)
    const failures = all.filter((one) => !mayBeLimited || failedStatus(one) !== tooManyRequests)
    this.isLimited ||= failures.length < all.length
    this.#hasPassed ||= failures.length === 0
    if (failures.some((one) => failedStatus(one) !== null)) this.#refusedSinceMs ??= nowMs
    return failures[0] ?? null
  }

  /** The time until the next probe of a process that is still starting. */
  startDelayMs(usualMs: number, nowMs: number): number {
    return Math.max(usualMs, (nowMs - (this.#refusedSinceMs ?? nowMs)) * startShare)
  }

  /** The time from a passed probe to the next. The app's visitors may share the probe's limit. */
  intervalMs(usualMs: number): number {
    return this.isLimited ? Math.max(usualMs, limitedIntervalMs) : usualMs
  }
}
