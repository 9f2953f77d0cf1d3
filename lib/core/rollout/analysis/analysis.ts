/** The state of one node's canary analysis of one release. */
import { isLastAttempt, type Attempts } from '../../blame/attempts.ts'
import type { DeclaredChecks } from './declared/checks.ts'
import type { OutputCheck } from './error-output.ts'
import type { ActivityCheck } from './idle-workers.ts'
import type { ResourceCheck } from './resources.ts'
import { emptySample, type Sample } from './sample.ts'
import type { AnalysisState, Coverage } from './types.ts'
import type { Tally } from './usual.ts'

/** What other nodes had reported about the release when an attempt began. */
export interface Precedent {
  /** No node had passed it on real traffic. */
  readonly isFirstStage: boolean
  /** No node had succeeded, even without traffic. */
  readonly isFirstNode: boolean
}

export const noPrecedent: Precedent = { isFirstStage: true, isFirstNode: true }

/** What is known of the release's `verify` command. */
export interface Verification {
  /** Of the new version in this attempt. */
  readonly result: 'pending' | 'passed' | 'failed'
  /** How the command failed, such as `exited with code 22`. */
  readonly failure: string | null
  /** False while a regression in traffic is being confirmed, which only traffic can do. */
  readonly replacesTraffic: boolean
  /**
   * The old version has failed too, but has no command of its own. It may never have been able to
   * pass the new one, so its failure does not prove an outage.
   */
  readonly isAmbiguous: boolean
  /** After a failure: the time until the command runs again. */
  readonly waitMs: number
}

/** A finding that blocks the rollout until it ends or the signers answer. */
export interface BlockingFinding {
  readonly text: string
  /** False for a fact on a node that cannot roll back. */
  readonly isGuess: boolean
  readonly ageMs: number
  /** The age at which the node rolls back; null if it never does. */
  readonly limitMs: number | null
}

/** The version that a release has replaced, if that was in an incident or unproven. */
export interface ReplacedVersion {
  /** What it did just before the switch. */
  readonly before: Sample
  readonly isProven: boolean
  /** Whether it printed far more errors than the last proven version. */
  readonly hasPrintedMore: boolean
  /** The baseline once the incident has ended. */
  readonly usual: Sample
  /** The release's own recent requests, and the latest of them while those fail far less. */
  readonly since: Tally
  readonly drop: Tally
}

/** The requests of one scope since they began to fail. The times are ages of the attempt. */
export interface Streak extends Tally {
  /** The added errors of the first window, if that was partly before the onset and is not in the tally. */
  readonly earlier: number
  readonly onsetMs: number
  /** The end of the last window in which requests failed. */
  readonly lastMs: number
  /** How clearly requests have succeeded since then; 0 if they have not. */
  readonly recovered: number
}

export interface GrossCheck {
  readonly streaks: ReadonlyMap<string, Streak>
  /** The requests since a streak became notable. */
  readonly sample: Sample
  /** Whether a failure has ended by itself or was an outage, so that a service may come and go. */
  readonly isUnsteady: boolean
  /** The `elapsedMs` since which the old version has worked, while that is too short for a result. */
  readonly worksSinceMs: number | null
  /** The paths without a route that the old version has failed in a test. */
  readonly oldBugs: readonly string[]
  /** Whether the node waits for its turn because of a gross failure. */
  readonly isWaiting: boolean
  /** The gross failure that went on when the release regressed, whichever check found that. */
  readonly found: { readonly scope: string; readonly onsetMs: number } | null
}

/** The regression that an attempt has to confirm or rule out. */
export interface EarlierRegression {
  readonly signal: string
  readonly route: string | null
  /** The age of that attempt when it regressed, and when its failure began if that was gross. */
  readonly ageMs: number
  readonly onsetMs: number | null
  /** Whether most of its errors were on routes that the old version serves. */
  readonly wasOnOldRoutes: boolean
}

export const cutOffSignal = 'cut-off'

/** What is known about a loss of all peers. It lasts over the attempts of a release. */
export interface CutOffCheck {
  /** Whether the node has reached anybody in the last test of the old version. */
  readonly oldVersion: 'untested' | 'works' | 'fails'
  /** How long the release has been without any peer; null unless that can lead to a test. */
  readonly lostMs: number | null
  /** The release's age at the loss that led to the last test. */
  readonly ageMs: number
  /** How much longer the version that serves must stay connected. */
  readonly proveMs: number
}

export interface Analysis extends Precedent, Attempts {
  readonly state: AnalysisState
  readonly method: 'baseline' | 'split'
  /** The observed time in this state. Clock changes and daemon downtime do not count. */
  readonly elapsedMs: number
  /** The observed time for which the release has served in this attempt, until it regressed. */
  readonly ageMs: number
  /** For how long a finding has waited for this node's turn to test the old version; else null. */
  readonly waitedMs: number | null
  /** Null if the node does not, or no longer, look for a gross failure. */
  readonly gross: GrossCheck | null
  /** The `elapsedMs` at which the warm-up ended; null until then. */
  readonly warmedUpMs: number | null
  /**
   * The signal of a regression that outlasted the longest warm-up and ended with the rollback. A slow
   * start does not explain it, so the next attempt only has to rule out a coincidence.
   */
  readonly lastingSignal: string | null
  readonly repeats: EarlierRegression | null
  /** The signals in which the old version was already worse than usual before the release began. */
  readonly earlierFaults: readonly string[]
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
  /** The signal that regressed, and its route. */
  readonly signal: string | null
  readonly route: string | null
  /** Null if resources are not, or no longer, compared. */
  readonly resources: ResourceCheck | null
  /** The same for the activity of workers. */
  readonly activity: ActivityCheck | null
  /** After a regression in output, the check that found it comes first. */
  readonly outputs: readonly OutputCheck[]
  /** Tells after a rollback whether the old version's workers take jobs again. */
  readonly oldWorkers: ActivityCheck | null
  readonly question: BlockingFinding | null
  /** Whether the node has rolled back because nobody answered, so that it need not ask again. */
  readonly wasUnanswered: boolean
  /** The name of the last row of the table of blame that this attempt has carried out. */
  readonly decidedBy?: string | undefined
  readonly coverage: Coverage
  /** Null if the release has no `verify` command, or this node runs none. */
  readonly verification: Verification | null
  /** Null unless `ota.json` has `verify.peer` or a reading with `bad`. */
  readonly declared: DeclaredChecks | null
  /** Absent unless the node has lost all peers. */
  readonly cutOff?: CutOffCheck | undefined
}

/** What each version did in about `windowMs`. */
export interface AnalysisWindow {
  readonly durationMs: number
  readonly old: Sample
  readonly new: Sample
}

export function enter(analysis: Analysis, state: AnalysisState): Analysis {
  const times = { elapsedMs: 0, watchMs: 0, waitedMs: null }
  return { ...analysis, ...times, state, windows: 0, recent: emptySample }
}

export const endedChecks = { resources: null, outputs: [], activity: null, question: null } as const

/** Ends every comparison. The caller keeps the one that the check of the old version needs. */
export function regress(analysis: Analysis, signal: string): Analysis {
  // The second attempt has passed the check that failed the first, so a finding of another check repeats nothing.
  const { repeats, confirmations } = analysis
  const isNew = hasPassed(analysis) && repeats !== null && repeats.signal !== signal
  return {
    ...enter(analysis, 'regressed'),
    ...endedChecks,
    confirmations: isNew && !isLastAttempt(analysis) ? 0 : confirmations,
    signal,
    route: null,
    method: 'baseline'
  }
}

/** What blocks the rollout, in words. */
export function holdOf({ question, resources }: Analysis): string | null {
  return question?.text ?? resources?.hold ?? null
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
