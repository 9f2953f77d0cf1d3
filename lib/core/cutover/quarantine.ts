/**
 * Rules for a quarantine, which keeps a node or the library from starting a release, and for retries. Its
 * kind says who is at fault: the release (`own`), the machine (`host`), or a halt or abort (`fleet`). The
 * functions return journal lines, which the caller stores.
 */
import { backoffMs } from '../base/backoff.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../base/units.ts'
import type { QuarantineLine, QuarantineReason, UnquarantineLine } from '../records/journal-line.ts'
import type { ReleaseName } from '../records/current-pointer.ts'
import { isLasting, type Reason } from './failure-reasons.ts'
import type { Quarantine, CutoverState } from './state.ts'

type Quarantines = Pick<CutoverState, 'quarantine'>

interface Failure extends Pick<Quarantine, 'release' | 'why' | 'code'> {
  /** Its rollout had completed before it failed here. */
  readonly isCompleted: boolean
  /** A node has no app yet. */
  readonly isFirstInstall?: boolean
}

/** Automatic retry delays for `host` failures. After the last, the operator must act. */
const hostRetriesMs = [30 * MINUTE, HOUR, 2 * HOUR]

/** A node without an app has nothing to lose, so it retries soon and without end. */
const firstInstallBackoff = { leastMs: 5 * SECOND, mostMs: MINUTE }

/** Attempts allowed for a release that fails by its own fault: the first and one retry. */
const ownTriesMax = 2

/** How long the previous version is kept after its successor is completed or superseded. */
export const previousRetentionMs = DAY

/** Whether a quarantine of the release is active, optionally of one kind. */
export function isQuarantined(
  state: CutoverState,
  release: ReleaseName,
  why?: QuarantineReason
): boolean {
  return state.quarantine.some(
    (entry) => entry.active && entry.release === release && entry.why === (why ?? entry.why)
  )
}

/** Whether the operator has rolled the release back. */
export function isRejected(state: CutoverState, release: ReleaseName): boolean {
  const entry = find(state, release, 'own')
  return entry?.active === true && entry.code === 'operator'
}

/** The line that quarantines `release`; null if such a quarantine is already active. */
export function quarantineLine(
  state: CutoverState,
  release: ReleaseName,
  { isCompleted = false, ...cause }: { why: QuarantineReason; code: Reason; isCompleted?: boolean },
  nowMs: number
): QuarantineLine | null {
  const existing = find(state, release, cause.why)
  // Repeated announcements must not grow the journal.
  if (existing?.active === true) return null
  const facts = {
    isCompleted: isCompleted || state.lastGood === release,
    isFirstInstall: state.pointer === null
  }
  return failureLine({ release, ...cause, ...facts }, existing?.tries ?? 0, nowMs)
}

/** Counts a failure, and says when the release is tried again by itself. */
export function failureLine(failure: Failure, earlierTries: number, nowMs: number): QuarantineLine {
  const { release, why, code } = failure
  const tries = earlierTries + 1
  const delayMs = retryDelayMs(failure, tries)
  const next = delayMs === undefined ? null : nowMs + delayMs
  return { tag: 'quarantine', release, why, code, tries, next, by: null, active: true }
}

/** Whether an earlier attempt has failed without a sign of an outage. */
export function hasFailedBefore(state: CutoverState, release: ReleaseName): boolean {
  return (find(state, release, 'own')?.tries ?? 0) > 0
}

/** Counts a first failure without quarantining the release, so that its next failure is final. */
export function firstFailureLine(release: ReleaseName, code: Reason): QuarantineLine {
  return {
    tag: 'quarantine',
    release,
    why: 'own',
    code,
    tries: 1,
    next: null,
    by: 'retry',
    active: false
  }
}

/** The time until the release is tried again by itself, if it is. */
function retryDelayMs(
  { why, code, isCompleted, isFirstInstall = false }: Failure,
  tries: number
): number | undefined {
  if (why === 'fleet' || code === 'operator' || code === 'cut-off') return undefined
  if (isFirstInstall && !isLasting(code)) return backoffMs(tries, firstInstallBackoff)
  if (why === 'own') {
    // A completion that preceded the failure grants its one retry only after a delay.
    return isCompleted && tries < ownTriesMax ? hostRetriesMs[tries - 1] : undefined
  }
  // Space and permissions are checked before downloading, so a daily retry is cheap.
  return hostRetriesMs[tries - 1] ?? (code === 'disk' || code === 'denied' ? DAY : undefined)
}

/**
 * The latest failure of a node that has no app yet. The failure is still returned while the node
 * tries the release again.
 */
export function firstInstallFailure({ pointer, quarantine }: CutoverState): Quarantine | null {
  if (pointer !== null) return null
  return quarantine.findLast(isFailure) ?? null
}

/** Quarantines whose next try is due. */
export function retriesDue(state: Quarantines, nowMs: number): readonly UnquarantineLine[] {
  return state.quarantine
    .filter(({ active, nextMs }) => active && nextMs !== null && nextMs <= nowMs)
    .map(({ release, why }) => ({ tag: 'unquarantine', release, why, by: 'retry' }))
}

/** The line that lifts one kind of quarantine, if it is active. */
export function lifted(
  state: CutoverState,
  release: ReleaseName,
  why: QuarantineReason,
  by: string
): readonly UnquarantineLine[] {
  return isQuarantined(state, release, why) ? [{ tag: 'unquarantine', release, why, by }] : []
}

/**
 * Lifts the quarantine of a release that failed here, for a single retry. That retry happens when
 * the fleet completes the release, or when the plan asks a failed node to try again.
 */
export function liftedOnce(
  state: Quarantines,
  release: ReleaseName,
  by: 'completed' | 'plan'
): readonly UnquarantineLine[] {
  const entry = find(state, release, 'own')
  const mayRetry = entry?.active === true && entry.code !== 'operator' && entry.tries < ownTriesMax
  return mayRetry && entry.nextMs === null ? [{ tag: 'unquarantine', release, why: 'own', by }] : []
}

/** `quarantine clear` lifts every quarantine of the release. */
export function liftedByClear(
  state: CutoverState,
  release: ReleaseName
): readonly UnquarantineLine[] {
  return state.quarantine
    .filter((entry) => entry.active && entry.release === release)
    .map(({ why }) => ({ tag: 'unquarantine', release, why, by: 'operator' }))
}

/**
 * The signers' `resume` lifts every quarantine that a failure caused. A quarantine from the
 * operator's own rollback stays.
 */
export function liftedByResume(
  state: Quarantines,
  release: ReleaseName
): readonly UnquarantineLine[] {
  return state.quarantine
    .filter((entry) => entry.release === release && entry.tries > 0 && isFailure(entry))
    .map(({ why }) => ({ tag: 'unquarantine', release, why, by: 'resume' }))
}

/** The quarantines that a failure on this machine caused, of one release or of all. */
export function localFailures(state: CutoverState, release?: ReleaseName): readonly Quarantine[] {
  return state.quarantine.filter(
    (entry) => entry.active && isFailure(entry) && entry.release === (release ?? entry.release)
  )
}

/** Whether only a failure on this machine keeps the release out, so that its operator may ask for a retry. */
export function mayRequestRetry(state: CutoverState, release: ReleaseName): boolean {
  const isRefused = isQuarantined(state, release, 'fleet') || isRejected(state, release)
  return !isRefused && localFailures(state, release).length > 0
}

/** The releases whose quarantine the operator has lifted, and that have not failed since. */
export function requestedRetries({ quarantine }: CutoverState): readonly ReleaseName[] {
  return quarantine
    .filter(({ active, why, by }) => !active && why === 'own' && by === 'operator')
    .map(({ release }) => release)
}

function isFailure({ why, code }: Quarantine): boolean {
  return why !== 'fleet' && code !== 'operator'
}

/** Applies a journal line to the quarantine list. */
export function applyQuarantine(
  list: readonly Quarantine[],
  line: QuarantineLine | UnquarantineLine,
  code: Reason
): readonly Quarantine[] {
  const others = list.filter(({ release, why }) => release !== line.release || why !== line.why)
  if (line.tag === 'quarantine') {
    const { release, why, tries, next, by, active } = line
    return [...others, { release, why, code, tries, nextMs: next, by, active }]
  }
  const existing = list.find(({ release, why }) => release === line.release && why === line.why)
  if (existing === undefined) return list
  // After a resume the release has all its attempts again.
  const tries = line.by === 'resume' ? 0 : existing.tries
  return [...others, { ...existing, tries, active: false, nextMs: null, by: line.by }]
}

function find(
  state: Quarantines,
  release: ReleaseName,
  why: QuarantineReason
): Quarantine | undefined {
  return state.quarantine.find((entry) => entry.release === release && entry.why === why)
}
