/** Propagation results for one statement. */
export interface Outcome {
  readonly nodes: number
  /** Milliseconds from publication to delivery per node; Infinity if never delivered. */
  readonly arrivedMs: Float64Array
  /** The largest hop count from the author. */
  readonly hops: number
  readonly bytes: number
  /** Total deliveries, including duplicates. */
  readonly copies: number
}

export interface Row {
  readonly nodes: number
  readonly how: string
  readonly medianMs: number
  readonly lastMs: number
  readonly hops: number
  readonly reachedShare: number
  readonly bytesPerNode: number
  readonly copies: number
}

export function rowOf(outcome: Outcome, how: string): Row {
  const { nodes, arrivedMs, hops, bytes, copies } = outcome
  const arrivals = arrivedMs.filter((ms) => Number.isFinite(ms)).toSorted()
  return {
    nodes,
    how,
    medianMs: arrivals[Math.floor(arrivals.length / 2)] ?? 0,
    lastMs: arrivals.at(-1) ?? 0,
    hops,
    reachedShare: arrivals.length / nodes,
    bytesPerNode: bytes / nodes,
    copies: copies / arrivals.length
  }
}

/** Internet latency for one hop: 20 to 280 ms. */
export const hopMs = (share: number): number => 20 + share * 260
