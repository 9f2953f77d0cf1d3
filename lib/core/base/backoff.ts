/** A delay that grows with each failure in a row. */
export interface Backoff {
  /** The delay after the first failure. */
  readonly leastMs: number
  readonly mostMs: number
  /** How many times longer each delay is than the one before. Default: 2. */
  readonly factor?: number
}

/** The delay after `count` failures. A count below 1 gives the first delay. */
export function backoffMs(count: number, { leastMs, mostMs, factor = 2 }: Backoff): number {
  return Math.min(mostMs, leastMs * factor ** Math.max(0, count - 1))
}
