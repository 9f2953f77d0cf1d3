/**
 * The interface of a check, which compares one aspect of a release with the old version; `list.ts` lists
 * them. A check gets the measurements in windows (time slices) during each attempt (one installation of the
 * release). It can block the rollout, or make a finding: a regression, for which the node may roll back.
 */
import type * as json from '../../../records/json-format.ts'
import type { FindingKind } from '../../../records/status-reason.ts'
import type { Analysis, AnalysisWindow } from '../analysis.ts'
import type { Conditions } from '../blame.ts'
import type { Declaration, OldVersion, PeerAnswers } from './declared/checks.ts'
import type { Activities } from './processes/idle-workers.ts'
import type { Finding } from '../finding.ts'
import type { Sample } from '../sample.ts'
import type { Usage } from '../usage.ts'
import type { AnalysisSettings } from '../../plan/analysis-settings.ts'
import type { JobRun } from '../../../records/measurement.ts'

/** What a check may use when an attempt begins. The measurements are those of the old version. */
export interface AttemptStart {
  /** The attempt that this one repeats, after its test of the old version. */
  readonly retried: Analysis | null
  /** False for a first install, and under a plan without analysis. */
  readonly isCompared: boolean
  /** Whether the old version has had too few requests to be measured. */
  readonly isUnmeasured: boolean
  readonly usage: readonly Usage[]
  readonly activities: readonly Activities[]
  /** The scheduled jobs whose last run succeeded. */
  readonly workingJobs: readonly string[]
  /** Whether the release has a `verify` command, and the caller will run it. */
  readonly verifies: boolean
  /** What its `ota.json` wants checked, with the old version's readings. */
  readonly declaration: { readonly wanted: Declaration; readonly old: OldVersion } | null
}

/** One window of measurements. `durationMs` is the part of it that counts towards time limits. */
export interface CheckWindow extends AnalysisWindow, Conditions {
  readonly wholeMs: number
  /** What the version that serves has done. */
  readonly sample: Sample
  readonly usage: Usage | undefined
  readonly activities: Activities | undefined
  readonly jobRuns: readonly JobRun[]
  readonly hasOldWorkers: boolean
  readonly answers: PeerAnswers | undefined
}

type WindowHandler = (analysis: Analysis, window: CheckWindow) => Analysis

/** For a check that can send the node back to the old version, by calling `regress`. */
export interface Regressions {
  /** Whether this check has made the analysis' finding. */
  readonly isOwn: (analysis: Analysis) => boolean
  /** Takes each window after the finding, and tells the table of blame how the serving version fares. */
  readonly follow: WindowHandler
  /** The finding in words. `route` is what to call the route that it names. */
  readonly describe: (analysis: Analysis, finding: Finding, route: string) => string
  /** Replaces the usual words for the state of the analysis. */
  readonly describeState?: (analysis: Analysis) => string | null
  /** By default `measurement`. */
  readonly kindOf?: (analysis: Analysis) => FindingKind
}

/** `State` are the fields that the check adds to an analysis. Other checks only read them. */
export interface Check<State = unknown> {
  /** Each field needs a default, which is its value while the check does not run. */
  readonly format?: Pick<json.Format<State>, 'schema'> & {
    readonly toJson: (analysis: Analysis) => unknown
  }
  readonly begin?: (start: AttemptStart, settings: AnalysisSettings) => State
  /** Takes each window of the new version, until a check has a finding. */
  readonly observe?: WindowHandler
  /** `observed` is the result of `observe`, and `judged` what the later checks have made of that. */
  readonly review?: (observed: Analysis, judged: Analysis, window: CheckWindow) => Analysis
  /** Why the check blocks the rollout, in words. */
  readonly hold?: (analysis: Analysis) => string | null
  /** What `status` adds while there is no finding. */
  readonly notes?: (analysis: Analysis) => readonly string[]
  /** Whether it still needs windows of a version that has its result, and whether those must be short. */
  readonly isWatching?: (analysis: Analysis) => boolean
  readonly needsShortWindows?: (analysis: Analysis, settings: AnalysisSettings) => boolean
  /** Its state once the node has left that version, or the signers have accepted a regression. */
  readonly end?: (analysis: Analysis) => Partial<State>
  readonly regressions?: Regressions
}
