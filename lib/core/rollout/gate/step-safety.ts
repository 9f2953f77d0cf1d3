/** Tests whether the reports so far justify widening a rollout to its next stage. */
import { log2q, meanq, type Lg } from '../../evidence/fixed-point.ts'

/** Input of the test. Each node is counted once. */
export interface SafeInput {
  /** Failed treated nodes, and treated nodes whose in-bake checkpoints are complete. */
  readonly x: number
  readonly n: number
  /** Failed controls, out of `nC`. */
  readonly y: number
  readonly nC: number
  /** Width of the next step. `riskPpb` is the share of the fleet it may break. */
  readonly stepPpm: number
  readonly riskPpb: number
  readonly epsilonPpm: number
  /** Margin in thousandths. */
  readonly rho0: number
}

const billion = 1_000_000_000n

/** Risk of one step: R = max(`riskPerStage`, 1/N, min(5 %, 10/N)), in parts per billion. */
export function riskPpb(riskPerStagePpm: number, nodes: number): number {
  const one = Math.floor(1_000_000_000 / nodes)
  const ten = Math.floor(10_000_000_000 / nodes)
  return Math.max(riskPerStagePpm * 1_000, one, Math.min(50_000_000, ten))
}

/**
 * The highest acceptable failure rate of the next step, in parts per billion. Null if even a total
 * failure stays within the risk budget.
 */
function safeBound(input: SafeInput): bigint | null {
  const delta = (BigInt(input.riskPpb) * 1_000_000n) / BigInt(Math.max(1, input.stepPpm))
  if (delta >= billion) return null
  const epsilon = BigInt(input.epsilonPpm) * 1_000n
  // ρ₀ · (Y + ½) / (n_C + 1), 0 without controls: a prior of ½ would make "no controls" easy
  const control =
    input.nC === 0
      ? 0n
      : (BigInt(input.rho0) * BigInt(2 * input.y + 1) * billion) /
        (1_000n * 2n * BigInt(input.nC + 1))
  const u = (control > epsilon ? control : epsilon) + delta
  const max = 999_000_000n
  return u > max ? max : u
}

/** Logarithm of the evidence that the next step is safe. */
export function safeLg(x: number, n: number, u: bigint): Lg {
  return meanq(
    [2n, 10n, 25n, 50n].map(
      (k) =>
        BigInt(x) * log2q(k, 100n) +
        BigInt(n - x) * log2q(100n * billion - k * u, 100n * (billion - u))
    )
  )
}

/** Whether the next step may be taken: "95 % sure" when `beta` is 5 %. */
export function isSafe(input: SafeInput, threshold: Lg): boolean {
  const u = safeBound(input)
  if (u === null) return true
  if (input.n === 0) return false
  const { x, n } = input
  if (last.x !== x || last.n !== n || last.u !== u) last = { x, n, u, lg: safeLg(x, n, u) }
  return last.lg >= threshold
}

/** The last evidence computed, since a waiting node asks about the same counts in every decision. */
let last = { x: 0, n: 0, u: 0n, lg: 0n }
