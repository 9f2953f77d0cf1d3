const invariants = {
  writes: 'no acknowledged write is lost',
  convergence: 'all nodes end each rollout on the last good release',
  containment: 'a faulty release is stopped before it reaches every node',
  downgrade: 'no node returns to a release before the last good one',
  uptime: 'a node stops only when it is told to',
  remedy: 'documented commands and remedies work',
  verdict: 'the publisher learns the result of its rollout'
} as const
export type Invariant = keyof typeof invariants

export class Violation extends Error {
  override readonly name = 'Violation'

  constructor(invariant: Invariant, details: string) {
    super(`"${invariants[invariant]}": ${details}`)
  }
}

/** Positions in a node's list of acknowledged writes; `to` is exclusive. */
export interface WriteRange {
  readonly from: number
  readonly to: number
}

/**
 * The acknowledged writes that are missing from `stored`. `discarded` are those that the operator
 * gave up by restoring a backup made before them.
 */
export function lostWrites(
  acknowledged: readonly string[],
  stored: readonly string[],
  discarded: readonly WriteRange[]
): readonly string[] {
  const present = new Set(stored)
  return acknowledged.filter(
    (id, index) =>
      !present.has(id) && !discarded.some(({ from, to }) => from <= index && index < to)
  )
}
