/** Limits the influence that a single operator's failures have on a rollout. */

/** Enrolled and failed nodes of one operator, in both arms of a rollout. */
export interface OperatorCount {
  readonly label: string
  readonly treated: number
  readonly treatedFailed: number
  readonly controls: number
  readonly controlsFailed: number
}

/** Maximum failures counted for one operator, per arm. */
export interface OperatorCap {
  readonly treated: number
  readonly controls: number
}

/** Caps apply only when there are at least this many operators to compare. */
export const operatorsMin = 5

/**
 * Caps each operator's failures at the signed share, or at the median operator's failure rate if
 * that is higher. Without the median, a 1% cap would count a total failure across five operators as
 * only 5% (S102).
 */
export function operatorCaps(
  operators: readonly OperatorCount[],
  capPpm: number
): ReadonlyMap<string, OperatorCap> {
  const sum = (pick: (operator: OperatorCount) => number) =>
    operators.reduce((total, operator) => total + pick(operator), 0)
  const n = sum((operator) => operator.treated)
  const nC = sum((operator) => operator.controls)
  const floor = Math.max(1, Math.floor((n * capPpm) / 1_000_000))
  const median = medianRate(operators)
  const caps = new Map<string, OperatorCap>()
  for (const { label, treated, controls } of operators) {
    const typical = (size: number) =>
      median === null ? 0 : Math.ceil((median.treatedFailed * size) / median.treated)
    caps.set(label, {
      treated: Math.max(floor, typical(treated)),
      controls: Math.max(n === 0 ? 0 : Math.ceil((floor * nC) / n), typical(controls))
    })
  }
  return caps
}

/** The operator with the lower-median treated failure rate. Ties are broken by label. */
function medianRate(operators: readonly OperatorCount[]): OperatorCount | null {
  const rated = operators
    .filter((operator) => operator.treated > 0)
    .toSorted(
      (a, b) =>
        a.treatedFailed * b.treated - b.treatedFailed * a.treated || (a.label < b.label ? -1 : 1)
    )
  return rated[Math.floor((rated.length - 1) / 2)] ?? null
}
