/** The public result of a node's canary analysis. */
import type { FindingKind } from '../../records/status-reason.ts'

/**
 * - `measuring`: the new version is being compared with the old one.
 * - `regressed`: the new version is worse. The node rolls back if it can do so without data loss.
 * - `verifying`: rolled back; checking whether the old version recovers. Unrelated to `verify.run`.
 * - `outage`: the old version is affected too; waiting for it to recover.
 * - `retrying`: ready for another attempt.
 * - `failed`: the regression is attributed to the release.
 * - `inconclusive`: repeated regressions could not be attributed.
 */
export type AnalysisState = (typeof analysisStates)[number]

/** These are stored, and older versions discard a file with any other state. */
export const analysisStates = [
  'measuring',
  'regressed',
  'verifying',
  'outage',
  'retrying',
  'passed',
  'not-measured',
  'failed',
  'inconclusive'
] as const

/** Whether the release has measured worse, and has no final result yet. */
export function isRegressionOpen({
  state,
  attempt
}: Pick<AnalysisView, 'state' | 'attempt'>): boolean {
  if (state === 'measuring') return attempt > 1
  return ['regressed', 'verifying', 'outage', 'retrying'].includes(state)
}

/** One version's measurements. Rates and latencies are null without requests. */
export interface VersionRates {
  readonly requests: number
  /** The share of requests that ended in a 5xx or a reset, from 0 to 1. */
  readonly errorRate: number | null
  /** Of successful requests. */
  readonly p50Ms: number | null
  readonly p95Ms: number | null
  readonly p99Ms?: number | null
  /** The mean of each named metric. */
  readonly metrics: Readonly<Record<string, number>>
}

/** What an analysis compares besides requests. */
export interface Coverage {
  /** Whether it compares named metrics, and error output. */
  readonly metrics: boolean
  readonly output: boolean
  /** The workers that were steadily busy, and must take jobs again. */
  readonly busy: readonly string[]
  /** The other workers that printed nothing, so that a lack of errors proves nothing. */
  readonly silent: readonly string[]
}

export interface AnalysisView {
  /** The z32 id of the new release. */
  readonly release: string
  readonly state: AnalysisState
  readonly method: 'baseline' | 'split'
  /** Starts at 1. */
  readonly attempt: number
  /** The row of the table of blame that this attempt has last carried out, if any. */
  readonly decidedBy?: string
  /** An earlier attempt began without the old version's recovery, and none has been seen since. */
  readonly followsOutage?: true
  /**
   * What regressed: `errors`, `errors on paths that never worked`, `4xx or empty responses`,
   * `unanswered requests`, `p50 latency`,
   * `p95 latency`, `p99 latency`, `metric NAME`, `error output`, `worker activity`, `verify`,
   * `peer test` or `cut-off`; otherwise null.
   */
  readonly signal: string | null
  /** The route on which it regressed, if only one is known to be affected. */
  readonly route?: string | null
  /** The rise in memory, CPU time or error output that blocks the rollout, or null. */
  readonly hold?: string | null
  /** Whether the node still looks for a late regression after `passed` or `not-measured`. */
  readonly watching?: boolean
  /** The regression and its figure in words, without the name of a route; otherwise null. */
  readonly finding?: string | null
  /** Absent without a finding. */
  readonly findingKind?: FindingKind
  /** The new version's result in the release's `verify` command; absent without one. */
  readonly verify?: 'pending' | 'passed' | 'failed'
  /** The same for `verify.peer`. */
  readonly peerTest?: 'pending' | 'passed' | 'failed' | 'untested'
  /** The checks of `ota.json` that could not judge the version, in words; absent if all could. */
  readonly gaps?: string
  /** Why the state is `not-measured`; otherwise null. */
  readonly unmeasured?: string | null
  readonly coverage?: Coverage & { readonly requests: boolean }
  readonly old: VersionRates
  readonly new: VersionRates
  /** The state and the rates in one line. */
  readonly text: string
}
