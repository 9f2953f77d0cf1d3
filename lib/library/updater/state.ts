/**
 * The updater's state, which all instances of an app share, and its pure transitions. A download is `staged`,
 * becomes `current` at the next start, and is on trial until the app confirms it. Crashes roll it back to
 * `previous`, or to the bundled version that the installer shipped. A run is one process's use of a version.
 */

import * as json from '../../core/records/json-format.ts'
import { isLowerVersion, isOlderRelease } from '../../core/base/version-order.ts'
import { findGround } from '../../core/grounds/switch-rule.ts'
import type {
  FailureCause,
  Notices,
  ReleaseNotes,
  SubscribeOptions
} from '../subscribe/subscribe-types.ts'
import { noticeFields, passedOverFormat } from './shared-status.ts'
import type { CheckOptions } from './types.ts'

export interface StoredVersion {
  readonly id: string
  readonly label: string
  /** When the app first confirmed it, in unix ms; null while it is on trial. */
  readonly confirmedMs: number | null
  readonly notes?: string | undefined
  readonly passedOver?: readonly ReleaseNotes[] | undefined
  /** The channel that it was downloaded from. Versions before 0.31.0 did not record that. */
  readonly channel?: string | undefined
  /** A run of it has ended well. */
  readonly hasRun?: boolean | undefined
  /** It has failed here before, and has been downloaded for another attempt. */
  readonly isRetry?: boolean | undefined
  /** The starts of its trial that were interrupted. */
  readonly interruptions?: number | undefined
  /**
   * At the last check, the signers no longer allowed the version before it, or that could not read its data.
   */
  readonly isReturnBarred?: boolean | undefined
  /** It is staged again, because it has ended badly beside another instance. */
  readonly awaitsSoleStart?: boolean | undefined
  /** It is a rollback to the files of the current version, so no restart is needed. */
  readonly hasSameFiles?: boolean | undefined
  /** Until then, its error exits are put down to an outage, which the previous version has shown too. */
  readonly excusedUntilMs?: number | undefined
}

export interface FailureDraft {
  readonly release: string
  readonly cause: FailureCause
}

export interface Failure extends FailureDraft {
  /** Unique, so that the failure is reported to the fleet once. */
  readonly id: string
  readonly message?: string | undefined
}

/**
 * - `ok`: exit code 0, or `close` after `confirm`.
 * - `error`: another exit code, as after a mistyped command.
 * - `unconfirmed`: `close` without `confirm`.
 * - `crash`: an uncaught exception.
 * - `interrupted`: a signal to stop, such as Ctrl-C, or a shutdown.
 * - `unread`: the reader of a detached program's output has left, or an applied version was never loaded.
 * - `second`: a bad start beside another instance, which may hold the app's store or port.
 * - `killed`: the process vanished during its first minute.
 * - `late`: it vanished later, or a confirmed run ended well after that minute.
 */
export const runEnds = [
  'ok',
  'error',
  'unconfirmed',
  'crash',
  'interrupted',
  'unread',
  'second',
  'killed',
  'late'
] as const
export type RunEnd = (typeof runEnds)[number]

export interface UpdaterState {
  readonly network: string
  /** Null selects the bundled version, if there is one. */
  readonly current: StoredVersion | null
  /** The last confirmed version before `current`. */
  readonly previous: StoredVersion | null
  /** Downloaded and validated, for the next start. */
  readonly staged: StoredVersion | null
  /** The id of a release that has been downloaded ahead of its turn. None of its code has run. */
  readonly prefetched?: string | undefined
  /** It kept exiting with an error, and fails if `current` now stays up for `provenMs`. */
  readonly suspect?: { readonly version: StoredVersion; readonly provenMs: number } | undefined
  /** The number of recent runs that ended cleanly within a minute, as a tool's do. Absent if unknown. */
  readonly briefRuns?: number | undefined
  /** Starts of a trial whose end has not been judged yet. */
  readonly starts: number
  /** The last runs of `current` that ended badly, and the crashes among them. Absent for none. */
  readonly streak?: json.Infer<typeof streakFormat> | undefined
  /** What the last check found to tell the user. `subject` names the version and installer concerned. */
  readonly notices?: (Notices & { readonly subject: string }) | undefined
  /** The label of the bundled version at the last start, which tells when an installer has run. */
  readonly bundled?: string | undefined
  /** The error codes with which versions have exited after their trial. */
  readonly exitCodes?: readonly number[] | undefined
  /** The user's choices: no traffic, and the ids of the releases to pass over. */
  readonly isPaused?: boolean | undefined
  readonly skipped?: readonly string[] | undefined
  /** Oldest first. */
  readonly failures: readonly Failure[]
  /** The last rollback. Running instances learn of it at `atMs`, which staggers their restarts. */
  readonly rollback: { readonly from: string; readonly atMs: number } | null
}

/** The most failures, exit codes and skipped releases that are kept. */
const entriesMax = 16
/** This many crashes in a row fail a version, and as many bad ends make it look for a fix. */
export const streakMax = 3
/** As `npm version prerelease` writes it. On the channel `stable`, such a label is a revision. */
const numberedPreRelease = /^[\d.]+-\d+$/

const versionFormat = json.object<StoredVersion>({
  id: ['id', json.id],
  label: ['label', json.string],
  confirmedMs: ['confirmedMs', json.nullable(json.number)],
  notes: ['notes', json.optional(json.string)],
  passedOver: ['passedOver', passedOverFormat],
  channel: ['channel', json.optional(json.string)],
  hasRun: ['hasRun', json.optional(json.boolean)],
  isRetry: ['isRetry', json.optional(json.boolean)],
  interruptions: ['interruptions', json.optional(json.count)],
  isReturnBarred: ['isReturnBarred', json.optional(json.boolean)],
  awaitsSoleStart: ['awaitsSoleStart', json.optional(json.boolean)],
  hasSameFiles: ['hasSameFiles', json.optional(json.boolean)],
  excusedUntilMs: ['excusedUntilMs', json.optional(json.number)]
})
const version = json.nullable(versionFormat)
const suspectFormat = json.struct({ version: versionFormat, provenMs: json.number })
const streakFormat = json.struct({
  bad: json.count,
  crashes: json.count,
  /** Its only run has vanished while nothing listened for signals, so it may have been a quit. */
  isUnexplained: json.optional(json.boolean)
})
const failureFormat = json.object<Failure>({
  id: ['id', json.string],
  release: ['release', json.id],
  cause: ['cause', json.oneOf('crash', 'health', 'migration')],
  message: ['message', json.optional(json.string)]
})
const rollbackFormat = json.object<NonNullable<UpdaterState['rollback']>>({
  from: ['from', json.id],
  atMs: ['atMs', json.number]
})

export const stateFormat = json.object<UpdaterState>(
  {
    network: ['network', json.string],
    current: ['current', version],
    previous: ['previous', version],
    staged: ['staged', version],
    prefetched: ['prefetched', json.optional(json.id)],
    suspect: ['suspect', json.optional(suspectFormat)],
    briefRuns: ['briefRuns', json.optional(json.count)],
    starts: ['starts', json.count],
    streak: ['streak', json.optional(streakFormat)],
    notices: ['notices', json.optional(json.struct({ subject: json.string, ...noticeFields }))],
    bundled: ['bundled', json.optional(json.string)],
    exitCodes: ['exitCodes', json.optional(json.array(json.count))],
    isPaused: ['isPaused', json.optional(json.boolean)],
    skipped: ['skipped', json.optional(json.array(json.id))],
    failures: ['failures', json.array(failureFormat)],
    rollback: ['rollback', json.nullable(rollbackFormat)]
  },
  { v: 1 }
)

export function emptyState(network: string): UpdaterState {
  const versions = { current: null, previous: null, staged: null }
  return { network, ...versions, starts: 0, failures: [], rollback: null }
}

/** The version that the fleet is told about. A trial counts only once it is confirmed. */
export function lastConfirmed({ current, previous }: UpdaterState): StoredVersion | null {
  return current?.confirmedMs === null ? previous : current
}

export function isOnTrial({ current }: UpdaterState): boolean {
  return current?.confirmedMs === null
}

/** Notices are outdated after a switch of versions, and after a new installer. */
export function noticeSubject(id: string | null, options: CheckOptions): string {
  return JSON.stringify([id, options.version, options.installer])
}

/** The staged version, unless it must not start in a second copy of the app. */
export function offeredUpdate(
  { staged }: UpdaterState,
  isSecondCopy: () => boolean
): StoredVersion | null {
  return staged?.awaitsSoleStart === true && isSecondCopy() ? null : staged
}

/** Switches to `staged`, if any, and counts the start of a trial. */
export function afterStart(state: UpdaterState, staged = state.staged): UpdaterState {
  if (staged === null) return isOnTrial(state) ? { ...state, starts: state.starts + 1 } : state
  const previous = lastConfirmed(state)
  const started = { starts: 1, streak: undefined, rollback: null, suspect: undefined }
  const isRetry = state.failures.some(({ release }) => release === staged.id) || undefined
  const current = { ...staged, isRetry, awaitsSoleStart: undefined, hasSameFiles: undefined }
  return { ...state, ...started, current, previous, staged: null }
}

/**
 * A second copy has ended badly, which may be the fault of the first. A version that has never worked
 * waits for a start that can judge it, and further copies run the version before it.
 */
export function afterSecondCopy(state: UpdaterState, hasBundled: boolean): UpdaterState {
  const { current, staged, rollback } = state
  if (current === null || current.hasRun === true || current.isReturnBarred === true) return state
  const back = afterRollback(state, hasBundled)
  const waiting = { ...current, confirmedMs: null, awaitsSoleStart: true }
  return back === state ? state : { ...back, rollback, staged: staged ?? waiting }
}

export function afterSkip(state: UpdaterState, id: string): UpdaterState {
  const staged = state.staged?.id === id ? null : state.staged
  return { ...state, staged, skipped: withEntry(state.skipped, id) }
}

function withEntry<T>(list: readonly T[] | undefined, entry: T): readonly T[] {
  return [...new Set(list).add(entry)].slice(-entriesMax)
}

interface Judged {
  readonly state: UpdaterState
  readonly failure: FailureDraft | null
}

export interface RunFacts {
  readonly isDetached: boolean
  /** When the run began. */
  readonly atMs: number
  /** Absent for 0, and for a process that did not exit by itself. */
  readonly exitCode?: number | undefined
}

/** Judges the end of a run of the current version. */
export function afterRun(before: UpdaterState, end: RunEnd, facts: RunFacts): Judged {
  if (end === 'second') return { state: { ...before, starts: 0 }, failure: null }
  const { exitCode, isDetached } = facts
  if (exitCode === undefined || !['ok', 'error', 'unconfirmed'].includes(end))
    return judgeEnd(before, end, facts)
  if (!isOnTrial(before))
    return judgeEnd({ ...before, exitCodes: withEntry(before.exitCodes, exitCode) }, end, facts)
  // An exit code that confirmed versions have used too may be a normal result, like grep's "no match". So it
  // does not fail the trial at once, but the third such start does.
  const isFamiliar = end !== 'ok' && before.exitCodes?.includes(exitCode) === true
  return judgeEnd(before, isFamiliar ? (isDetached ? 'error' : 'interrupted') : end, facts)
}

function judgeEnd(before: UpdaterState, end: RunEnd, { isDetached, atMs }: RunFacts): Judged {
  const { current, streak: earlier } = before
  const isTrial = isOnTrial(before)
  const state = { ...before, starts: 0 }
  const failure = current && ({ release: current.id, cause: 'crash' } as const)
  const isQuit = end === 'interrupted' || end === 'late'
  if (isTrial && isQuit) return afterInterruption({ ...state, streak: undefined }, isDetached)
  if (end === 'killed' && !isSuspect(before)) {
    const vanished = { ...state, streak: { bad: 1, crashes: 1, isUnexplained: true } }
    return isTrial ? afterInterruption(vanished, isDetached) : { state: vanished, failure: null }
  }
  // A detached program often exits before it gets to `confirm`.
  const isExcused = isDetached
    ? end !== 'crash' && end !== 'unconfirmed'
    : end === 'ok' || end === 'unread'
  if (isTrial && !isExcused) return { state, failure }
  if (end === 'ok' || end === 'unread' || isQuit) {
    const hasWorked = !isTrial || (isDetached && end === 'ok')
    const proven = current && { ...current, confirmedMs: current.confirmedMs ?? atMs, hasRun: true }
    const after = { ...state, current: hasWorked ? proven : current, streak: undefined }
    return { state: after, failure: null }
  }
  // An unexplained end counts as a crash only if the next run vanishes too.
  const isForgiven = earlier?.isUnexplained === true && end !== 'killed'
  const { bad = 0, crashes = 0 } = isForgiven ? {} : (earlier ?? {})
  // Until a version has worked once, an error exit is as likely a fault as a mistyped command.
  const isCrash = end === 'crash' || end === 'killed' || isTrial
  const streak = { bad: bad + 1, crashes: crashes + (isCrash ? 1 : 0) }
  const hasFailed = isCrash && streak.crashes % streakMax === 0
  return { state: { ...state, streak }, failure: hasFailed ? failure : null }
}

/**
 * Counts an interrupted start. The third fails the trial, since users interrupt a program that hangs. Not so
 * for a program in detached mode: it need not call `confirm`, so Ctrl-C may be its normal end.
 */
function afterInterruption(before: UpdaterState, isDetached: boolean): Judged {
  const { current } = before
  if (current === null) return { state: before, failure: null }
  const interruptions = (current.interruptions ?? 0) + 1
  const state = { ...before, current: { ...current, interruptions } }
  const hasFailed = !isDetached && interruptions >= streakMax
  return { state, failure: hasFailed ? { release: current.id, cause: 'crash' } : null }
}

/** Whether the last runs may have crashed, so that the next one must tell a quit from a kill. */
export function isSuspect({ streak }: UpdaterState): boolean {
  return (streak?.crashes ?? 0) > 0
}

/** Whether so many runs have ended badly that the app may never get to look for a fix. */
export function isFailing({ streak }: UpdaterState): boolean {
  return streak !== undefined && streak.bad % streakMax === 0
}

/**
 * Drops the downloads that are older than what a new installer has bundled. Labels count only at
 * that moment, because a later rollback rightly has a lower one.
 */
export function afterInstaller(
  state: UpdaterState,
  { version: bundled, channel }: Pick<SubscribeOptions, 'channel'> & { readonly version?: string }
): UpdaterState {
  if (bundled === undefined || bundled === state.bundled) return state
  return withoutOlder({ ...state, bundled, suspect: undefined }, ({ label, channel: source }) =>
    // A revision that is dropped by mistake is downloaded again, but a pre-release would stay.
    source === undefined && numberedPreRelease.test(label)
      ? isLowerVersion(label, bundled)
      : isOlderRelease({ label, channel: source ?? channel }, bundled)
  )
}

/** Prefers the bundled version to those that are older. */
export function withoutOlder(
  state: UpdaterState,
  isOlder: (version: StoredVersion) => boolean
): UpdaterState {
  const keep = (entry: StoredVersion | null): StoredVersion | null =>
    entry === null || isOlder(entry) ? null : entry
  const [current, previous, staged] = [
    keep(state.current),
    keep(state.previous),
    keep(state.staged)
  ]
  if (current !== state.current)
    return {
      ...state,
      current,
      previous: null,
      staged,
      starts: 0,
      streak: undefined,
      rollback: null
    }
  return previous === state.previous && staged === state.staged
    ? state
    : { ...state, previous, staged }
}

/** Has no effect if another instance has switched versions since. */
export function afterConfirm(state: UpdaterState, id: string | null, nowMs: number): UpdaterState {
  const { current } = state
  if ((current?.id ?? null) !== id) return state
  const confirmed = current && {
    ...current,
    confirmedMs: current.confirmedMs ?? nowMs,
    interruptions: undefined
  }
  return { ...state, current: confirmed, starts: 0 }
}

export function hasWayBack({ current, previous }: UpdaterState, hasBundled: boolean): boolean {
  return current !== null && (previous !== null || hasBundled)
}

/** Returns to the previous or bundled version. Has no effect if there is neither. */
export function afterRollback(state: UpdaterState, hasBundled: boolean, atMs = 0): UpdaterState {
  const { current, previous } = state
  if (current === null || !hasWayBack(state, hasBundled)) return state
  const rollback = { from: current.id, atMs }
  return { ...state, current: previous, previous: null, starts: 0, streak: undefined, rollback }
}

/**
 * Records a failure. A current version with nothing to roll back to goes on trial again. After a
 * regression of its metrics, the app still works.
 */
export function afterFailure(
  state: UpdaterState,
  { isRegression = false, ...failure }: Failure & { readonly isRegression?: boolean },
  hasBundled: boolean
): UpdaterState {
  const { current } = state
  const suspect = state.suspect?.version.id === failure.release ? undefined : state.suspect
  const failed = { ...state, suspect, failures: [...state.failures, failure].slice(-entriesMax) }
  if (current?.id !== failure.release) return failed
  const isBarred = current.isReturnBarred === true
  const { ground } = findGround({ to: 'previous', isBarred, isAppDown: !isRegression })
  if (ground === null) return failed
  return afterRollback(
    {
      ...failed,
      current: { ...current, confirmedMs: null, interruptions: undefined, isRetry: undefined },
      starts: 0
    },
    hasBundled
  )
}

/** Forgets the versions whose folders were removed. */
export function withoutMissing(state: UpdaterState, folders: readonly string[]): UpdaterState {
  const keep = (entry: StoredVersion | null): StoredVersion | null =>
    entry !== null && folders.includes(entry.id) ? entry : null
  const lacksSuspect = state.suspect !== undefined && keep(state.suspect.version) === null
  const rest = lacksSuspect ? { ...state, suspect: undefined } : state
  const kept = { ...rest, previous: keep(state.previous), staged: keep(state.staged) }
  return keep(state.current) === null ? afterRollback(kept, true) : kept
}

/** Whether to look for a fix before starting, because the app may not live to download one. */
export function needsRepair(state: UpdaterState): boolean {
  const { current, staged, starts, failures, streak } = state
  if (staged !== null) return false
  const hasFailed =
    isOnTrial(state) &&
    current?.isRetry !== true &&
    failures.some(({ release }) => release === current?.id)
  return (
    (hasFailed && starts === 0 && current?.interruptions === undefined) ||
    (streak?.crashes ?? 0) >= streakMax - 1
  )
}
