/** The state of one node's canary analysis of one release. */
import { isLastAttempt, type Attempts } from '../../blame/attempts.ts'
import { hasShownWork } from './checks/declared/checks.ts'
import { emptySample, sampleFormat, type Sample } from './sample.ts'
import type { AnalysisState, Coverage } from './types.ts'
import { isSameFinding, type Finding } from './finding.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import * as json from '../../records/json-format.ts'

/** What other nodes had reported about the release when an attempt began. */
export interface Precedent {
  /** No node had passed it on real traffic. */
  readonly isFirstStage: boolean
  /** No node had succeeded, even without traffic. */
  readonly isFirstNode: boolean
}

export const noPrecedent: Precedent = { isFirstStage: true, isFirstNode: true }

const tallyFormat = json.struct({ failed: json.number, requests: json.number })

export const questionFormat = json.struct({
  text: json.string,
  /** False for a fact on a node that cannot roll back. */
  isGuess: json.boolean,
  ageMs: json.number,
  /** The age at which the node rolls back; null if it never does. */
  limitMs: json.nullable(json.number)
})

/** A finding that blocks the rollout until it ends or the signers answer. */
export type BlockingFinding = json.Infer<typeof questionFormat>

export const replacedFormat = json.struct({
  /** What it did just before the switch. */
  before: sampleFormat,
  isProven: json.boolean,
  /** Whether it printed far more errors than the last proven version. */
  hasPrintedMore: json.boolean,
  /** The baseline once the incident has ended. */
  usual: sampleFormat,
  /** The release's own recent requests, and the latest of them while those fail far less. */
  since: tallyFormat,
  drop: tallyFormat
})

/** The version that a release has replaced, if that was in an incident or unproven. */
export type ReplacedVersion = json.Infer<typeof replacedFormat>

/** The regression that an attempt has to confirm or rule out. */
export interface EarlierRegression {
  readonly finding: Finding
  readonly route: string | null
  /** The age of that attempt when it regressed, and when its failure began if that was gross. */
  readonly ageMs: number
  readonly onsetMs: number | null
  /** Whether most of its errors were on routes that the old version serves. */
  readonly wasOnOldRoutes: boolean
}

/** Each check declares its own fields here, from its own file. */
// oxlint-disable-next-line typescript/no-empty-object-type
export interface CheckStates {}

/** The fields that all checks share. `CheckStates` adds those that one of them owns. */
export interface Analysis extends Precedent, Attempts, CheckStates {
  readonly state: AnalysisState
  readonly method: 'baseline' | 'split'
  /** The observed time in this state. Clock changes and daemon downtime do not count. */
  readonly elapsedMs: number
  /** The observed time for which the release has served in this attempt, until it regressed. */
  readonly ageMs: number
  /** For how long a finding has waited for this node's turn to test the old version; else null. */
  readonly waitedMs: number | null
  /** The `elapsedMs` at which the warm-up ended; null until then. */
  readonly warmedUpMs: number | null
  /**
   * A regression that outlasted the longest warm-up and ended with the rollback. A slow
   * start does not explain it, so the next attempt only has to rule out a coincidence.
   */
  readonly lastingFinding: Finding | null
  readonly repeats: EarlierRegression | null
  /** The respects in which the old version was already worse than usual before the release began. */
  readonly earlierFaults: readonly Finding[]
  /** How much longer a version that has its result is watched for a late regression. */
  readonly watchMs: number
  /** Windows with data: of this attempt or watch, and after a regression of `recent`. */
  readonly windows: number
  /** The last proven version before the upgrade. */
  readonly baseline: Sample
  readonly replaced?: ReplacedVersion | undefined
  /** The old version during a split or since the rollback. */
  readonly control: Sample
  /** The new version in this attempt, or during its late regression. */
  readonly canary: Sample
  /** The serving version in the current recovery check, or in the watch since it looked worse. */
  readonly recent: Sample
  /** The e-value of each signal. Those near zero are left out. */
  readonly evidence: ReadonlyMap<string, number>
  /** What has regressed, and on which route. */
  readonly finding: Finding | null
  readonly route: string | null
  readonly question: BlockingFinding | null
  /** Whether the node has rolled back because nobody answered, so that it need not ask again. */
  readonly wasUnanswered: boolean
  /** The name of the last row of the table of blame that this attempt has carried out. */
  readonly decidedBy?: string | undefined
  readonly coverage: Coverage
}

/** What each version did in about `windowMs`. */
export interface AnalysisWindow {
  readonly durationMs: number
  readonly old: Sample
  readonly new: Sample
  /** Whether other members have already confirmed a regression, so that the node needs no proof of its own. */
  readonly isConfirmed?: () => boolean
}

export function enter(analysis: Analysis, state: AnalysisState): Analysis {
  const times = { elapsedMs: 0, watchMs: 0, waitedMs: null }
  return { ...analysis, ...times, state, windows: 0, recent: emptySample }
}

/** Ends every comparison. The caller keeps the one that the check of the old version needs. */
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
  return (
    state === 'measuring' || state === 'regressed' || state === 'verifying' || state === 'outage'
  )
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

/** Whether the new version has yet to finish the command. */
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
