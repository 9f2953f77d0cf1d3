/**
 * An e-process for the hypothesis "in every window, at most `limit` of the observations are bad".
 * While that holds, the evidence reaches 1/α with probability at most α, however often it is read
 * (Ville's inequality).
 */

export interface LimitedShare {
  readonly bad: number
  readonly total: number
  /** The tolerated share of bad observations, between 0 and 1 exclusive. */
  readonly limit: number
}

/** Half the prior weight is on a regression from the start, and half on later onsets. */
export const initialEvidence = 0.5
/** Half of the later onsets' weight falls within this many windows. */
const onsetWindows = 90
/**
 * Failures come in bursts, so no window may multiply the evidence by more than e^1.5. Lowering a
 * likelihood ratio keeps the test valid.
 */
const defaultMaxLogRatio = 1.5
/** Keeps the value finite, so that it can be stored as JSON. */
const evidenceMax = 1e12

/**
 * Adds window number `index`, counted from 0. The alternative has `odds` times the limit's odds.
 */
export function updateEvidence(
  evidence: number,
  observed: LimitedShare & { maxLogRatio?: number | undefined },
  odds: number,
  index: number
): number {
  const { bad, total, limit, maxLogRatio = defaultMaxLogRatio } = observed
  if (total === 0) return evidence
  const logRatio = bad * ln(odds) - total * ln(1 + limit * (odds - 1))
  const weight = evidence + onsetWeight(index)
  return Math.min(evidenceMax, weight * exp(Math.min(maxLogRatio, logRatio)))
}

/** The prior weight on a regression that begins in window `index`. */
export function onsetWeight(index: number): number {
  const position = onsetWindows + index
  return ((1 - initialEvidence) * onsetWindows) / (position * (position + 1))
}

export function isBeyondLimit({ bad, total, limit }: LimitedShare): boolean {
  return bad > limit * total
}

/** Whether even the lower confidence bound of the share exceeds the limit. */
export function isClearlyBeyond({ bad, total, limit }: LimitedShare): boolean {
  return 1 - upperBound(1 - bad / total, total) > limit
}

/** Whether the share is beyond the limit, or less than two standard errors below it. */
export function isNearLimit({ bad, total, limit }: LimitedShare): boolean {
  return bad + 2 * Math.sqrt(bad * (1 - bad / total)) > limit * total
}

/** The one-sided 99 % quantile of the normal distribution. */
export const z99 = 2.326

/** The Wilson upper confidence bound of a share observed in `total` trials. */
export function upperBound(share: number, total: number): number {
  const k = (z99 * z99) / total
  return Math.min(1, (share + k / 2 + Math.sqrt(k * share * (1 - share) + (k * k) / 4)) / (1 + k))
}

// `ln` and `exp` from the four basic operations, which every engine rounds identically. The BigInt
// functions of the fleet's gate are too slow for the millions of windows in a simulation.

/** The natural logarithm of a finite number of at least 1. */
export function ln(value: number): number {
  let doublings = 0
  for (; value > Math.SQRT2; value /= 2) doublings++
  // ln x = 2 artanh z, and |z| < 0.18.
  const z = (value - 1) / (value + 1)
  let sum = 0
  for (let n = 21; n >= 1; n -= 2) sum = sum * z * z + 1 / n
  return doublings * Math.LN2 + 2 * z * sum
}

/** e to the power of `value`, with a relative error below 10⁻¹². */
export function exp(value: number): number {
  if (value < -700) return 0
  let squarings = 0
  for (; Math.abs(value) > 0.5; value /= 2) squarings++
  let result = 1
  for (let n = 14; n >= 1; n--) result = 1 + (result * value) / n
  for (; squarings > 0; squarings--) result *= result
  return result
}
