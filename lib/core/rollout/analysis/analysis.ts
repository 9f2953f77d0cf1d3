/**
 * The state of one node's canary analysis, which compares a release with the old version, window by window. A
 * finding is something that a check has found to be worse. The node then rolls back and tests the old
 * version; if that works, it installs the release again (a further attempt) to confirm the finding. A pass
 * follows within about the plan's period, and a watch for late regressions follows the pass.
 */
import { isLastAttempt } from '../../blame/attempts.ts'
import { hasShownWork } from './checks/declared/checks.ts'
import { emptySample, sampleFormat, type Sample } from './sample.ts'
import { analysisStates, type AnalysisState, type Coverage } from './types.ts'
import { isSameFinding, findingFormat, type Finding } from './finding.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import * as json from '../../records/json-format.ts'

/** What other nodes had reported about the release when an attempt began. */
export type Precedent = Pick<Analysis, 'isFirstStage' | 'isFirstNode'>

export const noPrecedent: Precedent = { isFirstStage: true, isFirstNode: true }

const countFormat = json.struct({ failed: json.number, requests: json.number })

const questionFormat = json.struct({
  text: json.string,
  /** Whether the text is published as a question that the signers can answer. */
  isGuess: json.boolean,
  ageMs: json.number,
  /** The age at which the node rolls back; null if it never does. */
  limitMs: json.nullable(json.number)
})

/** A finding that blocks the rollout until it ends or the signers answer. */
export type BlockingFinding = json.Infer<typeof questionFormat>

const replacedFormat = json.struct({
  /** Its requests just before the handover. */
  before: sampleFormat,
  isProven: json.boolean,
  /** Whether it printed far more errors than the last proven version. */
  hasPrintedMore: json.boolean,
  /** The baseline once the incident has ended. */
  usual: sampleFormat,
  /** `since`: the release's recent requests. `drop`: the latest ones, while far fewer of those fail. */
  since: countFormat,
  drop: countFormat
})

/** The replaced version, if it had an incident or was unproven (neither passed here nor completed). */
export type ReplacedVersion = json.Infer<typeof replacedFormat>

const regressionFormat = json.struct({
  finding: json.storedAs('signal', findingFormat),
  route: json.nullable(json.string),
  /** The age of that attempt when it regressed, and when its failure began if that was gross. */
  ageMs: json.withDefault(json.number, 0),
  onsetMs: json.orNull(json.number),
  /** Whether most of its errors were on routes that the old version serves. */
  wasOnOldRoutes: json.withDefault(json.boolean, true)
})

/** The regression that an attempt has to confirm or rule out. */
export type EarlierRegression = json.Infer<typeof regressionFormat>

/** Each check declares its own fields here, from its own file. */
// oxlint-disable-next-line typescript/no-empty-object-type
export interface CheckStates {}

const coverageFormat = json.struct({
  metrics: json.boolean,
  output: json.boolean,
  busy: json.array(json.string),
  silent: json.array(json.string)
})

export const noCoverage: Coverage = { metrics: false, output: false, busy: [], silent: [] }

export const sharedFormat = json.struct({
  state: json.oneOf(...analysisStates),
  method: json.oneOf('baseline', 'split'),
  attempt: json.count,
  uncountedAttempts: json.withDefault(json.count, 0),
  confirmations: json.count,
  /** When the attempt began, no node had passed the release on real traffic. */
  isFirstStage: json.withDefault(json.boolean, true),
  /** No node had succeeded, even without traffic. */
  isFirstNode: json.withDefault(json.boolean, true),
  /** The observed time in this state. Clock changes and daemon downtime do not count. */
  elapsedMs: json.number,
  /** The observed time for which the release has served in this attempt, until it regressed. */
  ageMs: json.withDefault(json.number, 0),
  /** For how long a finding has waited for this node's turn to test the old version; else null. */
  waitedMs: json.orNull(json.number),
  /** The `elapsedMs` at which the warm-up ended; null until then. */
  warmedUpMs: json.orNull(json.number),
  /**
   * A regression that outlasted the longest warm-up and ended with the rollback. A slow
   * start does not explain it, so the next attempt only has to rule out a coincidence.
   */
  lastingFinding: json.storedAs('lastingSignal', json.orNull(findingFormat)),
  repeats: json.orNull(regressionFormat),
  /** The respects in which the old version was already worse than usual before the release began. */
  earlierFaults: json.withDefault(json.array(findingFormat), []),
  /** How much longer a version that has its result is watched for a late regression. */
  watchMs: json.withDefault(json.number, 0),
  /** Windows with data: of this attempt or watch, and after a regression of `recent`. */
  windows: json.count,
  /** The last proven version before the upgrade. */
  baseline: sampleFormat,
  replaced: json.optional(replacedFormat),
  /** The old version during a split or since the rollback. */
  control: sampleFormat,
  /** The new version in this attempt, or during its late regression. */
  canary: sampleFormat,
  /** The serving version in the current recovery check, or in the watch since it looked worse. */
  recent: sampleFormat,
  /** The e-value of each signal. Those near zero are left out. */
  evidence: json.map(json.number),
  /** What has regressed, and on which route. */
  finding: json.storedAs('signal', json.nullable(findingFormat)),
  route: json.orNull(json.string),
  question: json.orNull(questionFormat),
  /** Whether the node has rolled back because nobody answered, so that it need not ask again. */
  wasUnanswered: json.withDefault(json.boolean, false),
  /** The rule (a row of the tables in `lib/core/blame`) that this attempt has last carried out. */
  decidedBy: json.optional(json.string),
  coverage: json.withDefault(coverageFormat, noCoverage)
})

type Shared = json.Infer<typeof sharedFormat>

/** The fields that all checks share. `CheckStates` adds those that one of them owns. */
export interface Analysis extends Omit<Shared, 'replaced' | 'decidedBy'>, CheckStates {
  readonly replaced?: Shared['replaced']
  readonly decidedBy?: Shared['decidedBy']
}

/** What each version did in about `windowMs`, and the settings by which that is judged. */
export interface AnalysisWindow {
  readonly durationMs: number
  readonly old: Sample
  readonly new: Sample
  readonly settings: AnalysisSettings
  /** Whether other members have already confirmed a regression, so that the node needs no proof of its own. */
  readonly isConfirmed?: () => boolean
}

const entered = { elapsedMs: 0, watchMs: 0, waitedMs: null, windows: 0, recent: emptySample }

export function enter(analysis: Analysis, state: AnalysisState): Analysis {
  return { ...analysis, ...entered, state }
}

/** The fields with which a measurement begins, or begins again. */
export const unmeasured = {
  ...entered,
  state: 'measuring',
  warmedUpMs: null,
  canary: emptySample,
  control: emptySample,
  evidence: new Map<string, number>(),
  finding: null,
  route: null
} as const

/** Records a finding and ends all comparisons. The caller restores any that it needs for the old version. */
export function regress(analysis: Analysis, finding: Finding): Analysis {
  // The second attempt has passed the check that failed the first, so a finding of another check repeats nothing.
  const { repeats, confirmations } = analysis
  const isNew = hasPassed(analysis) && repeats !== null && !isSameFinding(finding, repeats.finding)
  return {
    ...enter(analysis, 'regressed'),
    resources: null,
    outputs: [],
    activity: null,
    question: null,
    confirmations: isNew && !isLastAttempt(analysis) ? 0 : confirmations,
    finding,
    route: null,
    method: 'baseline'
  }
}

/** Whether the node keeps a release that has regressed, and asks the signers. */
export function asksAboutRegression({ state, question }: Analysis): boolean {
  return state === 'regressed' && question !== null
}

/** Whether the analysis needs further windows to reach a result. */
export function isUndecided({ state }: Pick<Analysis, 'state'>): boolean {
  return ['measuring', 'regressed', 'verifying', 'outage'].includes(state)
}

/** Whether the analysis has let the version stay. */
export function hasPassed({ state }: Pick<Analysis, 'state'>): boolean {
  return state === 'passed' || state === 'not-measured'
}

export function usesSplit({ state, method }: Analysis): boolean {
  return state === 'measuring' && method === 'split'
}

/** Whether a pass of the release's own checks stands in for the requests that a result needs. */
export function isVerified(analysis: Pick<Analysis, 'verification' | 'declared'>): boolean {
  const { verification } = analysis
  return (
    (verification?.result === 'passed' && verification.replacesTraffic) || hasShownWork(analysis)
  )
}

/** Whether the `verify` command has yet to finish on the new version. */
export function awaitsVerification({ state, verification }: Analysis): boolean {
  return state === 'measuring' && verification?.result === 'pending'
}

/** For a check that lasts the period and the watch, and has observed the version for `ageMs`. */
export function isWatchOver(
  analysis: Analysis,
  ageMs: number,
  settings: AnalysisSettings
): boolean {
  return hasPassed(analysis) && ageMs >= settings.periodMs + settings.watchMs
}
