import type { Reason } from '../../lib/cutover/reasons.ts'
import type { HandoverPlan, Verdict } from '../../lib/cutover/state.ts'

/** How this machine and the releases on it behave; what is left out goes well. */
export interface Rules {
  /** Answer to a start of this release: default healthy; `silent`: not yet. */
  readonly start?: Readonly<Record<string, 'healthy' | 'exit' | 'timeout' | 'silent'>>
  /** Of the release that comes; all else as a plain program asks for it. */
  readonly plan?: Partial<HandoverPlan>
  readonly snapshot?: 'snapped' | 'unavailable' | Reason
  readonly rehearse?: 'rehearsed' | 'unavailable' | 'retry-later' | Reason
  /** `silent`: it goes on until it is ended. */
  readonly shadow?: Verdict | 'silent' | Reason
  readonly migrate?: 'sealed' | 'silent' | Reason
  /** What the migration took in the rehearsal, and the start in the shadow. */
  readonly tookMs?: { readonly migration?: number; readonly start?: number }
  readonly mayPause?: boolean
  /** The machine has no memory for two processes at once. */
  readonly alone?: boolean
  /** `same`: no program leads back, and its loss is declared. */
  readonly down?: 'sealed' | 'same' | Reason
  readonly release?: 'released' | 'release-timeout'
  readonly takeover?: 'primary' | 'takeover-timeout'
  readonly resume?: 'primary' | 'takeover-timeout'
  /** Answer to the parameters of a release: default primary. */
  readonly tell?: Readonly<Record<string, 'primary' | 'refused'>>
}
