/**
 * The one procedure for every symptom: a measurement, a crash, a reboot, a standstill or a failure
 * with new variables.
 *
 * 1. A row of the table of blame answers the symptom with `test-previous`, and the node goes back.
 * 2. The check that found the symptom watches the old version, and tells `judgeAttempt` what it sees.
 * 3. The node waits, makes the `nextAttempt`, or ends with a verdict, as `attempt-rows.ts` says.
 *
 * The caller stores the count with the rest of its state, and switches the versions.
 */
import { MINUTE, SECOND } from '../base/units.ts'
import { attemptRows, type AttemptFacts, type AttemptRow } from './attempt-rows.ts'
import { findRow } from './blame.ts'

/** The attempts of one release, or of one change of variables, on one node. */
export interface Attempts {
  /** The number of the present attempt. */
  readonly attempt: number
  /** The attempts that do not count towards the limit. */
  readonly uncountedAttempts: number
  /** The failed attempts after which the old version worked. Its own failures take them back. */
  readonly confirmations: number
}

export const noAttempts: Attempts = { attempt: 0, uncountedAttempts: 0, confirmations: 0 }
export const attemptsMax = 5
/** The time between two attempts. One outage must not fail both, which a working restart of the old version rules out. */
export const spacingMs = { usual: 2 * MINUTE, afterRestart: 10 * SECOND }
/** However often a machine has gone down with the old version, five passed tests blame the release. */
const confirmationsMin = -3

export function nextAttempt({ attempt, uncountedAttempts, confirmations }: Attempts): Attempts {
  return { attempt: attempt + 1, uncountedAttempts, confirmations }
}

export function countedAttempts({ attempt, uncountedAttempts }: Attempts): number {
  return attempt - uncountedAttempts
}

export function isLastAttempt(attempts: Attempts): boolean {
  return countedAttempts(attempts) >= attemptsMax
}

/** For an attempt that ends without a result. */
export function withoutCounting<T extends Attempts>(attempts: T): T {
  return { ...attempts, uncountedAttempts: attempts.uncountedAttempts + 1 }
}

type Seen = 'signal' | 'oldVersion'
type Counted = 'isFirstAttempt' | 'isLastAttempt' | 'isRepeat'

/** What the check has seen of the old version. A fact that it leaves out is false. */
export type OldVersionTest = Pick<AttemptFacts, Seen> & Partial<Omit<AttemptFacts, Counted>>

/** Returns the answer of the table, and the count for a caller that carries that answer out. */
export function judgeAttempt<T extends Attempts>(
  before: T,
  test: OldVersionTest
): { readonly row: AttemptRow; readonly attempts: T } {
  const row = findRow<Partial<AttemptFacts>, AttemptRow>(attemptRows, {
    course: 'present',
    ...test,
    isFirstAttempt: before.attempt <= 1,
    isLastAttempt: isLastAttempt(before),
    isRepeat: before.confirmations > 0
  })
  const attempts = { ...before, confirmations: confirmationsAfter(before, test, row) }
  return { row, attempts: row.counting === 'no-attempt' ? withoutCounting(attempts) : attempts }
}

function confirmationsAfter(
  { confirmations }: Attempts,
  { oldVersion }: OldVersionTest,
  { counting }: AttemptRow
): number {
  if (oldVersion === 'works') return confirmations + Number(counting !== 'no-confirmation')
  if (oldVersion !== 'fails') return confirmations
  return counting === 'one-back' ? Math.max(confirmationsMin, confirmations - 1) : 0
}
