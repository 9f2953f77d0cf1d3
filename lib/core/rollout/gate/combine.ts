/** Combines the e-values of several metrics into one. All values are logarithms. */
import { mixq, type Lg } from '../../evidence/fixed-point.ts'

/** An e-process of one metric and its weight in thousandths. */
export interface Weighted {
  readonly weight: bigint
  readonly lg: Lg
}

/** Weight of crashes when the policy has no other metrics, in thousandths. */
export const crashWeight = 900n
/** Weight of crashes when it has. The metrics share the remainder. */
export const crashWeightWithMetrics = 500n
export const silenceWeight = 100n

/** The weighted mean Ē. The divisor is fixed at 1000, so omitting a metric can only lower it. */
export function combine(parts: readonly Weighted[]): Lg {
  return mixq(
    parts.map((part) => part.weight),
    parts.map((part) => part.lg),
    1_000n
  )
}

/** The smaller e-value: harm must exceed both the relative margin and the absolute tolerance. */
export function minEvidence(relative: Lg, absolute: Lg): Lg {
  return relative < absolute ? relative : absolute
}
