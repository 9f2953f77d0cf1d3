import type { Reason } from '../../../lib/core/cutover/failure-reasons.ts'
import type { HandoverPlan, Verdict } from '../../../lib/core/cutover/state.ts'

/** Scripted behaviour of the simulated host and its releases. Omitted steps succeed. */
export interface HostBehavior {
  /** Start result per release; healthy by default. `silent` gives no result. */
  readonly start?: Readonly<Record<string, 'healthy' | 'exit' | 'timeout' | 'silent'>>
  /** Overrides for the new release's handover plan. */
  readonly plan?: Partial<HandoverPlan>
  readonly snapshot?: 'snapshot-taken' | 'unavailable' | Reason
  readonly rehearse?: 'rehearsed' | 'unavailable' | 'retry-later' | Reason
  /** `silent` runs until cancelled. */
  readonly shadow?: Verdict | 'silent' | Reason
  /** The result of the release's `release` command; by default it has none. */
  readonly releaseCommand?: 'done' | 'failed' | 'silent'
  readonly migrate?: 'sealed' | 'silent' | Reason
  /** Durations of the rehearsed migration and of the shadow's start. */
  readonly tookMs?: { readonly migration?: number; readonly start?: number }
  readonly mayPause?: boolean
  /** The machine has no memory for two processes at once. */
  readonly isMemoryLow?: boolean
  /** `same`: there is no down migration, and the release declares the data loss. */
  readonly down?: 'sealed' | 'same' | Reason
  readonly release?: 'released' | 'release-timeout'
  readonly takeover?: 'primary' | 'takeover-timeout'
  readonly resume?: 'primary' | 'takeover-timeout'
  /** Answer to the parameters of a release: default primary. */
  readonly paramsReply?: Readonly<Record<string, 'primary' | 'refused'>>
}
