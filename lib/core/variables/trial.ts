/**
 * The state of a trial, in which one server runs its app with changed environment variables, and the checks
 * that end it: an exit, bad health or worse traffic fails it, and `watchMs` of health lets it pass.
 */
import { SECOND } from '../base/units.ts'
import type { Trial as TrialResult } from '../records/evidence/types.ts'
import type { PreviousOutcome, TrialOutcome } from './trial-analysis.ts'
import type { VariableSet } from './values.ts'
import type { Attempts } from '../blame/attempts.ts'
import { findRow } from '../blame/blame.ts'
import { variablesRows } from '../blame/other-rows.ts'

/** The app must stay healthy this long with the new values. It is three times the default `badFor`. */
const watchMs = 30 * SECOND

export interface AppFacts {
  /** Null until a first install has a running app. */
  readonly release: string | null
  /** How often the first install has failed. */
  readonly failedInstalls: number
  /** Whether the app has the values that it was last given. `restart`: only the service's restart helps. */
  readonly handover: 'pending' | 'done' | 'failed' | 'restart'
  /** Whether an exit of the app would still bring back the process with the previous values. */
  readonly hasStandby: boolean
  /** Whether a handover could begin now. */
  readonly isIdle: boolean
  /** Whether a rollout is judging this server, so that a failure would have two suspects. */
  readonly isInRollout: boolean
  /** The app is failing, and other members cannot stop theirs until it works again. */
  readonly blocksGroup: boolean
  readonly health: 'healthy' | 'starting' | 'bad'
  /** The worker or scheduled job that `health` is about, if the main process is healthy. */
  readonly worker?: { readonly name: string; readonly isCrashing: boolean }
  /** The time of the serving process's last unplanned exit, or 0. */
  readonly exitMs: number
  /**
   * The canary analysis of the values on trial, which passes them if it has nothing to compare, or of
   * the previous values while those are tested.
   */
  readonly analysis: TrialOutcome | PreviousOutcome
}

/** The observation of one process. */
export interface Watch {
  /** Since when the app has been healthy with the values; null while it is not. */
  readonly healthyMs: number | null
  readonly exitMs: number
  readonly exits: number
}

/** The test of the previous values, which shows whether an outage explains a failure. */
export interface PreviousTest {
  readonly cause: Failure
  readonly hasFailed: boolean
}

export interface Trial extends Watch, Attempts {
  /** `watching`: the app gets the new values. `reverting`: it gets the previous values again. */
  readonly phase: 'watching' | 'reverting'
  readonly sinceMs: number
  readonly release: string
  readonly tried: VariableSet
  /** Null in a first install. */
  readonly previous: VariableSet | null
  /** The changes on which the result is a vote. */
  readonly judged: readonly string[]
  /** Set while the previous values are tested. */
  readonly test?: PreviousTest | undefined
  /** A worker has fallen idle. If it has no jobs with the previous values either, that check ends. */
  readonly wasIdle?: boolean
  /** A worker or scheduled job that kept crashing with the previous values too. */
  readonly brokenWorker?: string
}

export type Failure = Extract<TrialResult['cause'], 'start' | 'health' | 'errors'>

export function beginWatch({ exitMs }: AppFacts): Watch {
  return { healthyMs: null, exitMs, exits: 0 }
}

/** Looks up the rule in `core/blame/` for a process that fails with the values on trial. */
function blameVariables(
  { brokenWorker }: Trial,
  { health, worker }: AppFacts
): (typeof variablesRows)[number] {
  return findRow(variablesRows, {
    wasBroken: health !== 'healthy' && brokenWorker !== undefined && worker?.name === brokenWorker
  })
}

/** New values are not blamed for a worker that was broken before them. */
export function excuseWorker(trial: Trial, app: AppFacts): AppFacts {
  return blameVariables(trial, app).action === 'ignore' ? { ...app, health: 'healthy' } : app
}

/** What the old process does during the handover does not count. */
export function observe(trial: Trial, app: AppFacts, nowMs: number): Trial {
  if (app.handover !== 'done') return { ...trial, ...beginWatch(app) }
  const hasExited = app.exitMs > trial.exitMs
  const healthyMs =
    app.health === 'healthy' ? ((hasExited ? null : trial.healthyMs) ?? nowMs) : null
  const exits = trial.exits + Number(hasExited)
  return { ...trial, healthyMs, exits, exitMs: Math.max(trial.exitMs, app.exitMs) }
}

export function failureOf({ phase, exits }: Trial, app: AppFacts): Failure | null {
  if (app.handover === 'failed') return 'start'
  if (app.handover !== 'done') return null
  if (app.health === 'bad' || exits > 0) return 'health'
  return phase === 'watching' && app.analysis === 'failed' ? 'errors' : null
}

export function hasPassed({ healthyMs }: Watch, nowMs: number): boolean {
  return healthyMs !== null && nowMs >= healthyMs + watchMs
}
