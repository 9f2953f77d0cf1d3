import type { Code } from '../../../core/base/error-codes.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import type { Observation } from '../../../core/records/observation.ts'
import type { AnalysisView } from '../../../core/rollout/analysis/types.ts'
import type { ApprovalsView } from '../../../core/rollout/approval/summary.ts'
import type { ApprovalNeed } from '../../../core/rollout/eligibility/version-step.ts'
import type { Condition } from '../../../core/rollout/state/decision.ts'
import type { EraPhase } from '../../../core/rollout/eras/state-machine.ts'
import type { EraDate } from '../../../core/rollout/eras/plans.ts'

/**
 * The node's status as JSON, shared by the terminal output, `--json` and the library. Ids are full
 * z32 strings and times are unix milliseconds. Field names in this file are public API.
 */
export interface StatusView {
  readonly network: string
  readonly name: string | null
  readonly node: string
  readonly member: boolean
  /** State of the upgrade, named as in spec/node.md. */
  readonly state: string
  readonly channel: string
  readonly level: string
  /** Present if `policy.approve` is set. */
  readonly approve?: 'major'
  /** Present while the next release waits for `apply` as a major version or a downgrade. */
  readonly awaitsApproval?: ApprovalNeed & { readonly release: string; readonly label: string }
  readonly held: boolean
  /** The hold's expiry (null: indefinite) and reason; null without a hold. */
  readonly hold: { readonly untilMs: number | null; readonly reason: string } | null
  /** The only release that may be installed, or null. */
  readonly pinned: string | null
  /** Releases that the operator chose to skip. */
  readonly skipped: readonly string[]
  readonly labels: Readonly<Record<string, string>>
  readonly running: ReleaseView | null
  readonly previous: ReleaseView | null
  /** The target of the upgrade in progress. */
  readonly next: ReleaseView | null
  /** A pending or running rollback of the installed release. Omitted by older daemons. */
  readonly undo?: RollbackView | null
  /** The current download, or null. Omitted by older daemons. */
  readonly fetch?: FetchView | null
  /** Generation of the state in use. */
  readonly gen: string | null
  /**
   * Hash of the state check's output when the generation was created; equal on nodes with equal
   * state. Null if the check outputs no hashes or the state was never migrated.
   */
  readonly stateDigest: string | null
  /**
   * How a rollback would treat the state. `code`: unchanged; `snapshot`: migrated down; `none`:
   * newer data must be left behind.
   */
  readonly wayBack: 'code' | 'snapshot' | 'none' | null
  /** Pre-install check results of the upgrade in progress. `unavailable` is not a pass. */
  readonly rehearsal: { readonly shadow: string; readonly phoneHome: string } | null
  readonly app: AppView | null
  /** When the new version became active on this node, and its result. */
  readonly treatment: OwnUpgradeView | null
  /** The latest canary analysis on this node. Absent if there is none. */
  readonly analysis?: AnalysisView
  /** The last baseline restart. State `kept` means that it was abandoned. */
  readonly restarted: RestartedView | null
  readonly rollout: RolloutStatus | null
  /** The release queued behind that rollout, or null. Omitted by older daemons. */
  readonly queued?: QueuedView | null
  /**
   * `code`: an error code such as `NO_SPACE`; `reason`: the more specific journal reason;
   * `retryMs`: time of the next automatic retry.
   */
  readonly quarantine: readonly {
    readonly release: string
    readonly why: string
    readonly code: string
    readonly reason?: string
    /** Details of a disk space shortfall. */
    readonly text?: string
    readonly retryMs: number | null
  }[]
  /** How often each release was started here, retries included. */
  readonly attempts: readonly { readonly release: string; readonly count: number }[]
  readonly trust: {
    readonly version: number
    readonly expiresMs: number
    readonly forked: boolean
  } | null
  readonly freshness: FreshnessView
  /** The most severe active problem, which sets the exit code of `status`; null if none. */
  readonly worst: Code | null
  /** Active and upcoming eras, in order. */
  readonly eras: readonly EraView[]
  readonly peers: number
  /** Clock offset from the median of the peers; null with too few peers. */
  readonly clockSkewMs: number | null
  /** The daemon's version. */
  readonly daemon: string
  /** `HOST:PORT#KEY` for other nodes' `--peers`; null if unknown or not fixed. */
  readonly address: string | null
  readonly pids: { readonly daemon: number; readonly launcher: number }
  /** What the node finds wrong with itself. Omitted by older daemons. */
  readonly faults?: NodeFaults
  /** Present during a rollout or a fault. Omitted by older daemons. */
  readonly observation?: Observation
  /** The worker whose failure has caused the last rollback. Omitted after a restart of the daemon. */
  readonly failedWorker?: { readonly release: string; readonly process: string }
  /** Omitted if the channel has never had variables. */
  readonly variables?: {
    readonly state: string
    readonly changes: readonly string[]
    /** The names whose values are on trial, or are being taken back after one. */
    readonly trial?: { readonly names: readonly string[]; readonly isReverting: boolean }
  }
  /** Active alarm codes, newest last. */
  readonly alarms: readonly string[]
}

export interface RollbackView {
  readonly release: string
  readonly why: 'halted' | 'aborted' | 'operator'
  /** When the rollback starts; null if there is no version to return to. */
  readonly atMs: number | null
}

/** Download progress. */
export interface FetchView {
  readonly release: string
  /** The strategy: `patch`, `chain`, `chunks` or `solid`; `index` while one is being chosen. */
  readonly route: string
  /** Bytes received in this fetch, out of `bytesNeeded` for this strategy. */
  readonly bytes: number
  readonly bytesNeeded: number
  /** Bytes per second over the last five seconds. */
  readonly rate: number
  readonly peers: number
  /** Estimated time remaining; null while stalled. */
  readonly msLeft: number | null
}

export interface EraView {
  readonly name: string
  readonly phase: EraPhase
  /** The activation date; null if not yet scheduled. */
  readonly date: EraDate | null
  /** When it was activated on this node, or null. */
  readonly begunMs: number | null
  /** The date has passed, but the local clock is too skewed to rely on. */
  readonly waitsForClock: boolean
  /** Whether the running release supports it; null if unknown. */
  readonly supported: boolean | null
  /** Weighted share of the fleet that supports it. `voices` counts the reporting nodes. */
  readonly sharePpm: number
  readonly voices: number
  /** When the oldest of their reports was signed. Omitted by older daemons. */
  readonly asOfMs?: number | undefined
  /** The share required for activation; 0 if forced. */
  readonly needPpm: number
}

export interface FreshnessView {
  /** `none`: the trust lists no beacon, so only its expiry applies. */
  readonly state: 'none' | 'fresh' | 'stale' | 'frozen' | 'expired'
  /** Age of the newest valid beacon; null if none was received. */
  readonly ageMs: number | null
  /** Statements that beacons announce but no peer provides. */
  readonly claim: {
    readonly code: string
    /** Labels of the beacons. */
    readonly by: readonly string[]
    /** Most listed beacons agree, which blocks installation. */
    readonly majority: boolean
    readonly trustVersion: number
  } | null
}

export interface ReleaseView {
  readonly release: string
  readonly label: string
  readonly epoch: number
  readonly seq: number
}

export interface RestartedView {
  readonly atMs: number
  readonly state: 'running' | 'failed' | 'kept'
}

export interface OwnUpgradeView {
  readonly release: string
  readonly startedMs: number
  readonly state: 'running' | 'failed'
  readonly tries: number
}

export interface AppView {
  readonly pid: number | null
  readonly restarts: number
  readonly lost: number
  /** Omitted by older daemons. */
  readonly health?: 'starting' | 'well' | 'unwell' | 'failing' | 'down'
  /** The `STATUS` text that the app sent on its control stream, or null. */
  readonly says?: string | null
}

export interface RolloutStatus extends Partial<ApprovalsView> {
  readonly release: string
  readonly label: string
  readonly phase: string
  /** The signers aborted the release, whatever its phase. Omitted by older daemons. */
  readonly aborted?: boolean
  readonly stage: number
  readonly stages: number
  /** Share of the fleet that the stage reaches, in ppm. */
  readonly widthPpm: number
  readonly treated: number
  readonly good: number
  /** Of `good`, the nodes that only stayed up, without measuring traffic. */
  readonly unmeasured?: number
  readonly failed: number
  /** Of `failed`, the nodes that name no symptom, as after an operator's rollback. */
  readonly rejected?: number
  /** Nodes that failed once and have no final result. Omitted by older daemons. */
  readonly retrying?: number
  readonly controls: number
  /** The e-value for the release being worse than tolerated; 100 halts the rollout. */
  readonly e: number
  readonly reasons: readonly string[]
}

/** A newer release that is not downloaded until the current rollout ends. */
export interface QueuedView {
  readonly release: string
  readonly label: string
  /** Describes the blocking rollout and the minimum wait. */
  readonly text: string
  /** The release of that rollout. Omitted by older daemons. */
  readonly behind?: string
}

export interface WhyView {
  /** This node's canary analysis of the release, if any. */
  readonly analysis?: AnalysisView
  /** The row of the table of blame that last decided about the release here, and its explanation. */
  readonly decision?: { readonly row: string; readonly text: string }
  /** The rule that allowed this node to switch to the release, or is about to. */
  readonly ground?: { readonly name: string; readonly text: string }
  readonly release: string | null
  readonly label: string
  readonly state: string
  readonly sentence: string
  /** The id of the first condition that is not met. */
  readonly first: string | null
  readonly conditions: readonly ConditionView[]
  /** Null if the release or its rollout order is unknown. */
  readonly place: PositionView | null
  readonly nextAtMs: number | null
  /** A newer release queued behind this one. Omitted when a specific release was requested. */
  readonly queued?: QueuedView
  /** A suggested action when waiting may not be enough. */
  readonly hint?: string
  /** Set if `ota-node apply` would refuse the release, or its rollout is about to halt. */
  readonly isApplyRefused?: true
}

/** A condition from the rollout decision or from local state. */
export interface ConditionView extends Omit<Condition, 'id'> {
  readonly id: string
}

/** This node's position in a release's rollout order, with the data needed to verify it. */
export interface PositionView {
  /** Share of the fleet ahead of this node, in ppm. */
  readonly ppm: number
  /** The raw position: eight bytes in hex. */
  readonly u: string
  /** Seed of the order, in hex. */
  readonly seed: string
  /** Reporting key of this node, in z32. */
  readonly nodeKey: string
  /** One entry per draw signer; null if there are none and the release's author chose the seed. */
  readonly proof: readonly DrawView[] | null
}

/** One draw signer's contribution to the seed, with its Merkle path to the root in the trust. */
export interface DrawView {
  readonly label: string
  /** In z32; value, path and root in hex. */
  readonly key: string
  readonly value: string
  readonly index: number
  readonly path: readonly string[]
  readonly root: string
}
