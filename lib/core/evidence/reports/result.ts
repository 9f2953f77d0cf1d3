/** What a node has found in its attempt at a release, and how a report encodes that. */
import type { Cause, Outcome } from '../../records/evidence/types.ts'
import { reportSeq } from './checkpoints.ts'

export type Result = {
  /** How many checkpoints (fixed times after the start of the attempt) the report covers; see `reportSeq`. */
  readonly age: number
  /** The attempts that have failed so far. */
  readonly failures: number
} & (
  | {
      /**
       * - `trying`: it has enrolled, or has since said that its result takes longer.
       * - `withdrawn`: it cannot run the release, and counts neither for nor against it.
       */
      readonly kind: 'trying' | 'withdrawn'
      readonly finding?: never
    }
  | {
      readonly kind: 'passed'
      /**
       * - `measured`: the canary analysis passed on real traffic.
       * - `healthy`: the app has stayed healthy, with too little traffic to measure.
       * - `abstained`: a check that shows the others' work cannot show this node's, as on a member
       *   without keys. Its pass ends only its own turn.
       */
      readonly finding: 'measured' | 'healthy' | 'abstained'
    }
  | {
      /** It can neither pass nor fail the release yet, as after a rise in resource use. */
      readonly kind: 'doubt'
      readonly hadPassed?: boolean
      readonly finding?: never
    }
  | {
      /** With `retrying`, a second attempt follows. `failed` is final. */
      readonly kind: 'retrying' | 'failed'
      readonly finding: Cause
    }
)

export const enrolment: Result = { kind: 'trying', age: reportSeq.enrolment, failures: 0 }
export const withdrawal: Result = { kind: 'withdrawn', age: reportSeq.first, failures: 0 }

export type EncodedResult = Pick<Outcome, 'result' | 'cause' | 'tries'> & { readonly seq: number }

/** The signed format has only `ok` and `fail`, so the cause of an `ok` tells the other results apart. */
const causes = {
  trying: 'health',
  withdrawn: 'hand-over',
  doubt: 'egress',
  measured: 'shadow',
  healthy: 'none',
  abstained: 'migration'
} as const

export function encodeResult({ kind, finding, age: seq, failures: tries }: Result): EncodedResult {
  if (kind === 'failed') return { seq, result: 'fail', cause: finding, tries }
  const cause = kind === 'retrying' ? finding : causes[kind === 'passed' ? finding : kind]
  return { seq, result: 'ok', cause, tries }
}

export function decodeResult({ seq: age, result, cause, tries: failures }: EncodedResult): Result {
  if (result !== 'ok') return { kind: 'failed', age, failures, finding: cause }
  const isFirst = age === reportSeq.first
  if (isFirst && failures > 0) return { kind: 'retrying', age, failures, finding: cause }
  if (isFirst && cause === causes.withdrawn) return withdrawal
  if (cause === causes.trying) return { kind: 'trying', age, failures }
  // Each report takes the next number, so a doubt with a number this high must have followed a pass.
  if (cause === causes.doubt)
    return { kind: 'doubt', age, failures, hadPassed: age > reportSeq.success }
  const finding =
    cause === causes.measured ? 'measured' : cause === causes.abstained ? 'abstained' : 'healthy'
  return { kind: 'passed', age, failures, finding }
}
