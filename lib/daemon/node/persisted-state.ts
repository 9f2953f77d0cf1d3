/**
 * The upgrade results that a node persists, and how each step updates them. A step is one transition of the
 * state machine that upgrades the app, and an edge is its journal line. The resume number tells the failures
 * before a signers' `resume` from those after it.
 */
import { isRestartOp, isSettingsHandover } from '../../core/cutover/edges/operation.ts'
import { quarantineKind, type Reason } from '../../core/cutover/failure-reasons.ts'
import type { Report } from '../../core/cutover/commands.ts'
import type { Step } from '../../core/cutover/step-builder.ts'
import type { CutoverState, Verdicts } from '../../core/cutover/state.ts'
import type { Cause } from '../../core/records/evidence/types.ts'
import type {
  BaselineRestart,
  OwnUpgrade,
  ShadowRunResult
} from '../../core/rollout/state/input.ts'
import { edgeNumbers } from '../../core/cutover/edges/edge-numbers.ts'

/** A result, with its release as a z32 id. */
type Stored<T> = Omit<T, 'release'> & { readonly release: string }

/** This node's result as a canary in a rollout. */
export type UpgradeRecord = Stored<OwnUpgrade>

/** State beyond the cutover state machine's own. Each field is stored as a journal note. */
export interface PersistedState {
  readonly ownUpgrade: UpgradeRecord | null
  /** Number of handovers for each of the last eight releases. */
  readonly attempts: Readonly<Record<string, number>>
  /** The resume number under which a resumed release last failed here, for the last eight. */
  readonly failedUnder: Readonly<Record<string, number>>
  /** The signers' commands that have already ended this node's waits, by release. */
  readonly obeyed: Readonly<Record<string, SignerCommands>>
  /** Releases whose cores are in the local store. */
  readonly cores: readonly string[]
  /** Releases approved with `apply`. */
  readonly applied: readonly string[]
  /** The installed and the incoming release, if they were taken as fixes during an outage of the cluster. */
  readonly fixes: readonly string[]
  /** Results of the last finished pre-install check. */
  readonly checks: PreInstallRecord | null
  /** Result of the last shadow-only turn. */
  readonly shadowed: ShadowRecord | null
  /** The cutover's own record, which a new daemon needs in order to leave a broken old version. */
  readonly migration: CutoverState['migration']
  /** The last baseline restart. */
  readonly restarted: RestartRecord | null
  /** The last switch of releases, and the rule (ground) that allowed it, for `ota-node why`. */
  readonly switched: { readonly release: string; readonly ground: string } | null
}

export interface SignerCommands {
  readonly resume: number
  /** The date of the last `widen --all`, or 0. */
  readonly widenedMs: number
}

/**
 * A restart of the unchanged app on a baseline node (`sham-restart`), identified by its op number.
 */
export interface RestartRecord extends BaselineRestart {
  readonly op: number
}

/** A shadow result to be published as evidence. */
export type ShadowRecord = Stored<ShadowRunResult>

/** Pre-install check results. `unavailable` means that the check could not run; it is not a pass. */
export type PreInstallRecord = Stored<Verdicts>

const releasesKept = 8

/**
 * Applies a cutover step: a handover counts as an attempt, a trial makes the node a canary, and
 * a report records its result.
 */
export function afterStep(
  before: PersistedState,
  { lines, commands, state }: Step,
  now: {
    readonly ms: number
    readonly resumeOf: (release: string) => number
    /** Whether a release's shadow runs are part of this node's upgrade, instead of a shadow phase. */
    readonly isEarly?: (release: string) => boolean
  }
): PersistedState {
  const { migration } = state
  let after = migration === before.migration ? before : { ...before, migration }
  for (const line of lines) {
    after = afterQuarantine(after, line, now.resumeOf)
    if (line.tag !== 'edge' || line.release === null || isSettingsHandover(line)) continue
    const { release, from, next, ground } = line
    const { switched } = after
    if (next && ground && (switched?.release !== next.release || switched.ground !== ground))
      after = { ...after, switched: { release: next.release, ground } }
    if (isRestartOp({ release, from })) {
      const running = { op: line.op, atMs: now.ms, state: 'running', cause: 'none' } as const
      if (line.edge === edgeNumbers.beginTrial) after = { ...after, restarted: running }
      continue
    }
    if (line.edge === edgeNumbers.beginHandover) {
      const count = (after.attempts[release] ?? 0) + 1
      after = { ...after, attempts: withRecent(after.attempts, release, count) }
    }
    // A first install makes no canary, since it has no baseline.
    if (line.edge === edgeNumbers.beginTrial && from !== null) {
      const resume = now.resumeOf(release)
      const tries = failedTries(after, release, resume)
      const started = { release, resume, startedMs: now.ms, tries }
      after = { ...after, ownUpgrade: { ...started, state: 'running', cause: 'none' } }
    }
  }
  for (const command of commands) {
    if (command.tag !== 'report') continue
    if (command.again) after = afterRestart(after, command, now.ms)
    else {
      const report = now.isEarly?.(command.release) === true ? asInTurn(command) : command
      after = afterPreInstallCheck(after, report)
      after = afterShadow(after, report, now.resumeOf)
      if (state.pointer !== null) after = afterReport(after, report, now)
    }
  }
  const applied = after.applied.filter((release) => release !== state.pointer?.release)
  return applied.length === after.applied.length ? after : { ...after, applied }
}

/** A release that fails an early shadow run has failed an attempt, as it would have in its turn. */
function asInTurn(report: Report): Report {
  return report.result === 'shadowed' && report.why === 'own'
    ? { ...report, result: 'failed' }
    : report
}

/** Records an uncommitted baseline restart: `failed` if the app was at fault, otherwise `kept`. */
function afterRestart(
  before: PersistedState,
  { op, result, reason }: Report,
  nowMs: number
): PersistedState {
  if (result === 'committed') return before
  const existing = before.restarted?.op === op ? before.restarted : null
  const hasFailed = result === 'failed' && reason !== null && quarantineKind(reason) === 'own'
  const atMs = existing?.atMs ?? nowMs
  if (hasFailed) {
    return { ...before, restarted: { op, atMs, state: 'failed', cause: evidenceCause(reason) } }
  }
  return { ...before, restarted: { op, atMs, state: 'kept', cause: 'none' } }
}

function afterReport(
  before: PersistedState,
  { release, result, reason, isConfirmed }: Report,
  now: { readonly ms: number; readonly resumeOf: (release: string) => number }
): PersistedState {
  // A commit leaves the upgrade running, and a shadow or block is not an upgrade.
  if (result === 'committed' || result === 'shadowed' || result === 'blocked') return before
  const isOwn = result === 'failed' && reason !== null && quarantineKind(reason) === 'own'
  const existing = before.ownUpgrade?.release === release ? before.ownUpgrade : null
  if (!isOwn) {
    if (existing === null) return before
    const keepsFailure = result !== 'undone' && existing.tries > 0
    return { ...before, ownUpgrade: keepsFailure ? restoreFailure(existing, reason) : null }
  }
  const resume = now.resumeOf(release)
  return {
    ...before,
    ownUpgrade: {
      release,
      resume,
      startedMs: existing?.startedMs ?? now.ms,
      state: 'failed',
      cause: evidenceCause(reason),
      // A regression is reported only after it has occurred twice.
      tries: failedTries(before, release, resume) + (reason === 'regression' || isConfirmed ? 2 : 1)
    }
  }
}

function afterPreInstallCheck(
  before: PersistedState,
  { release, verdicts }: Report
): PersistedState {
  return verdicts === null ? before : { ...before, checks: { release, ...verdicts } }
}

/** Records a shadow as passed, failed or unable to run. A cancelled one has no result. */
function afterShadow(
  before: PersistedState,
  { release, result, reason, verdicts }: Report,
  resumeOf: (release: string) => number
): PersistedState {
  if (result !== 'shadowed' && result !== 'blocked') return before
  const kind = reason === null ? null : quarantineKind(reason)
  if (reason !== null && kind !== 'own' && kind !== 'host') return before
  const hasPassed = reason === null && result === 'shadowed' && verdicts?.shadow === 'pass'
  const outcome = kind === 'own' ? 'fail' : hasPassed ? 'ok' : 'unable'
  const cause = reason !== null && kind === 'own' ? evidenceCause(reason) : 'none'
  return { ...before, shadowed: { release, resume: resumeOf(release), result: outcome, cause } }
}

/** Restores the earlier failure when a retry ends through no fault of the release. */
function restoreFailure(existing: UpgradeRecord, reason: Report['reason']): UpgradeRecord {
  if (existing.state === 'failed') return existing
  const cause = reason === null ? 'taken-back' : evidenceCause(reason)
  return { ...existing, state: 'failed', cause }
}

function failedTries({ ownUpgrade }: PersistedState, release: string, resume: number): number {
  return ownUpgrade?.release === release && ownUpgrade.resume === resume ? ownUpgrade.tries : 0
}

/** Dates a failure by the resume number, and forgets the failures that a later resume has lifted. */
function afterQuarantine(
  before: PersistedState,
  line: Step['lines'][number],
  resumeOf: (release: string) => number
): PersistedState {
  if (line.tag === 'quarantine' && line.why !== 'fleet') {
    const resume = resumeOf(line.release)
    if (resume === (before.failedUnder[line.release] ?? 0)) return before
    return { ...before, failedUnder: withRecent(before.failedUnder, line.release, resume) }
  }
  if (line.tag !== 'unquarantine' || line.by !== 'resume') return before
  const { ownUpgrade, shadowed } = before
  const hasFailed = ownUpgrade?.release === line.release && ownUpgrade.state === 'failed'
  return {
    ...before,
    ownUpgrade: hasFailed ? null : ownUpgrade,
    shadowed: shadowed?.release === line.release ? null : shadowed
  }
}

function withRecent(
  numbers: Readonly<Record<string, number>>,
  release: string,
  value: number
): Readonly<Record<string, number>> {
  const others = Object.entries(numbers).filter(([name]) => name !== release)
  return Object.fromEntries([...others, [release, value] as const].slice(-releasesKept))
}

const CRASHES: readonly Reason[] = ['exit', 'crash-loop', 'rehearsal-loop', 'machine-down']
const HEALTH_FAILURES: readonly Reason[] = [
  'health',
  'regression',
  'activate',
  'start-timeout',
  'stop-timeout',
  'watchdog',
  'params',
  'over-limit',
  'pause'
]
const MIGRATIONS: readonly Reason[] = ['migrate', 'check', 'kind-lost', 'release-command']

/** Maps a cutover failure reason to the cause published in evidence. */
function evidenceCause(reason: Reason): Cause {
  if (CRASHES.includes(reason)) return 'crash-loop'
  if (MIGRATIONS.includes(reason)) return 'migration'
  if (reason === 'phone-home') return 'egress'
  if (reason === 'shadow-write') return 'shadow'
  return HEALTH_FAILURES.includes(reason) ? 'health' : 'taken-back'
}
