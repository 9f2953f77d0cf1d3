/** Notes whether the processes of two versions have failed one after the other, with no recovery between. */
import { MINUTE, SECOND } from '../base/units.ts'
import { isOldFailureExpected } from '../cutover/edges/failed-conversion.ts'
import { isProcessFailure } from '../cutover/failure-blame.ts'
import { isFailing } from '../cutover/guard/member-failure.ts'
import { isQuarantined, isRejected } from '../cutover/quarantine.ts'
import type { CutoverState } from '../cutover/state.ts'
import { versionHealth } from '../cutover/version-health.ts'

export interface FailureTrail {
  /** Up to two releases, the one that failed last at the end. */
  readonly releases: readonly string[]
  /** On a steady clock; null while the app does not work. */
  readonly workingSinceMs: number | null
  /** When the last of `releases` began to fail; null without one. */
  readonly failingSinceMs: number | null
}

export const emptyFailureTrail: FailureTrail = {
  releases: [],
  workingSinceMs: null,
  failingSinceMs: null
}

/** A process can pass its probe, and exit only when it gives up on a service. */
const recoveredAfterMs = MINUTE
/** After a rollback, a worker that never passes its probe counts as working until its start timeout. */
const probedAfterMs = 90 * SECOND

/** Call it after each change of the state. */
export function followFailures(
  trail: FailureTrail,
  state: CutoverState,
  nowMs: number
): FailureTrail {
  const { op, slots, live } = state
  const { status } = versionHealth(state)
  // A version whose exit begins the rollback is never seen in a failing state.
  const isLeft =
    op?.state === 'back' &&
    op.reason !== null &&
    (op.reason === 'baseline-bad' || isProcessFailure(op.reason))
  const failing = isLeft ? op.release : isFailing(status) ? slots[live]?.release : undefined
  const isWorking = status === 'working' && !isLeft
  const limitMs = isWorking || status === 'unready' ? probedAfterMs : recoveredAfterMs
  const hasRecovered = nowMs - (trail.workingSinceMs ?? Infinity) >= limitMs
  const earlier = hasRecovered ? [] : trail.releases.filter((one) => one !== failing)
  const releases = failing === undefined ? earlier : [...earlier.slice(-1), failing]
  const isSame = !hasRecovered && releases.at(-1) === trail.releases.at(-1)
  return {
    releases,
    failingSinceMs: releases.length === 0 ? null : isSame ? trail.failingSinceMs : nowMs,
    workingSinceMs: isWorking ? (trail.workingSinceMs ?? nowMs) : null
  }
}

/** Both releases, while the app does not work and nothing else explains that. */
export function bothFailing(
  { releases: [first, second], workingSinceMs }: FailureTrail,
  state: CutoverState
): readonly [string, string] | null {
  if (first === undefined || second === undefined || workingSinceMs !== null) return null
  const isBlamed = [first, second].some(
    (release) => isQuarantined(state, release, 'own') && !isRejected(state, release)
  )
  // The members of a cluster fail with each other, which has its own words.
  return isBlamed || state.group !== null || isOldFailureExpected(state) ? null : [first, second]
}
