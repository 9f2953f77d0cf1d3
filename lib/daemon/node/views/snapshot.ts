import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { rolloutsOf } from '../../../core/evidence/rollouts.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import type { LauncherView } from '../../../host/launcher/types.ts'
import type { AuthorityCheckInput } from '../../../core/rollout/approval/authority-checks.ts'
import type { AnalysisView } from '../../../core/rollout/analysis/types.ts'
import type { Decision } from '../../../core/rollout/state/decision.ts'
import type { Reporter } from '../../../core/evidence/reports/reporter.ts'
import type { NodeOptions, NodeDeps } from '../dependencies.ts'
import type { PersistedState } from '../persisted-state.ts'
import type { DownloadState } from '../release-fetcher.ts'
import type { EraView } from './views.ts'
import type { IneligibleRelease, OperatorOverrides } from '../operator/overrides.ts'

/** The node state from which `status` and `why` are built. */
export interface NodeSnapshot {
  readonly options: NodeOptions
  readonly authorityInput: AuthorityCheckInput
  readonly state: CutoverState
  readonly persisted: PersistedState
  readonly overrides: OperatorOverrides
  /** The installed release has converted the data one way. */
  readonly isConverted?: boolean
  readonly unfit: readonly IneligibleRelease[]
  readonly decision: Decision | null
  readonly launcher: LauncherView
  readonly gossip: Pick<NodeDeps['gossip'], 'peers' | 'address'>
  readonly member: boolean
  /** Number of slots claimed by two keys, whose evidence is not counted. */
  readonly slotClashes: number
  readonly reporters?: (release: string) => readonly Reporter[]
  readonly alarms: readonly string[]
  readonly download: DownloadState
  /** Descriptions of disk space shortfalls, by release id. */
  readonly shortfalls: ReadonlyMap<string, string>
  readonly analysis?: AnalysisView | null
  /** Set while the node's hook chooses when this release starts. */
  readonly plannedSwitch?: { readonly release: string; readonly state: string } | undefined
  readonly eras?: readonly EraView[]
  /** Digest of the live state generation, if it was read. */
  readonly stateDigest?: string | null
}

/** Whether the node or the release has level `notify`, which prevents installation. */
export function isNotifyOnly({ authorityInput, options }: NodeSnapshot, id: Bytes): boolean {
  const releaseLevel = rolloutsOf(authorityInput.trustState).get(toHex(id))?.policy.mode.level
  return options.level === 'notify' || releaseLevel === 'notify'
}

/** No command starts such a release, although `--now` disregards any other state of the gate. */
export function isAboutToHalt({ decision }: NodeSnapshot, id: Bytes): boolean {
  const { phase, release = null } = decision?.view ?? {}
  return phase === 'pending-halt' && release !== null && equal(release, id)
}
