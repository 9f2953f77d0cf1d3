/**
 * The input of `decide`, which chooses a node's next action in a rollout, and the timer for its next call. A
 * group is a cluster of nodes (members) that limits how many may be down. A shadow is a test start without
 * traffic. The two arms are the canaries, and the baseline nodes that stay on the old version.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import type { CanaryVerdict } from '../../cutover/guard/group-harm.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import type { Policy, Window } from '../../records/authority/policy.ts'
import type { Cause } from '../../records/evidence/types.ts'
import type { Keyring } from '../../trust/private/keyring.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { AnalysisState } from '../analysis/types.ts'
import type { Labels } from '../plan/selector.ts'
import type { ZoneOffset } from './maintenance-windows.ts'
import type { RolloutMemory } from './memory.ts'

/** Operator settings other than level, hold and pin. */
export interface OperatorPolicy {
  readonly windows: readonly Window[]
  readonly zone: ZoneOffset
  /** Windows also apply to urgent and critical releases. */
  readonly urgentWaits: boolean
  /** `apply --skip-window`. */
  readonly skipWindow: readonly Bytes[]
  readonly consent: 'none' | 'notify' | 'ask'
  /** A major version waits for `apply`. Default: false. */
  readonly approvesMajor?: boolean
  /** How long a release waits after the node first saw it. Default: 0. */
  readonly minAgeMs?: number
  /** Maximum of the node's own random delay, independent of the plan's jitter. */
  readonly jitterMs: number
  /** The hold's end and reason for display, or "". */
  readonly holdText: string
  /** Releases whose requirements this host does not meet, with the reason. */
  readonly unfit: readonly { readonly release: Bytes; readonly text: string }[]
}

/** The complete input of a decision. Nothing else is read, so decisions are reproducible. */
export interface DecideInput {
  /** Unix ms, read once per step. Never earlier than the newest quorum-signed date. */
  readonly nowMs: number
  readonly trustState: TrustState
  readonly pool: PoolView
  readonly self: SelfFacts
  readonly node: NodeFacts
  readonly network: NetworkFacts
  readonly memory: RolloutMemory
}

/** The node's identity and operator settings. */
export interface SelfFacts {
  /** The reporting key. */
  readonly nodeKey: Bytes
  /** Whether the node may report: it runs an app, and has joined with an invite or is in an open network. */
  readonly member: boolean
  readonly platform: string
  readonly channel: string
  /** Declared responsibility: 0 leaf, 1 normal, 2 critical. */
  readonly tier: 0 | 1 | 2
  readonly level: 'auto' | 'stage' | 'notify'
  readonly hold: boolean
  readonly pinned: Bytes | null
  readonly skipped: readonly Bytes[]
  /** Releases the operator approved with `apply`. */
  readonly applied: readonly Bytes[]
  /** Releases given to `apply --now`. They skip stage, jitter and bake, and are not reported. */
  readonly appliedNow?: readonly Bytes[]
  /** Whether a mirror is configured. Without peers, the node then follows the fleet's verdicts. */
  readonly hasMirror?: boolean
  /** The node opts out of baseline restarts, even if the plan asks for them. */
  readonly refusesRestart?: boolean
  /** Whether it can install an older release that is not its previous one. Default: false. */
  readonly canRestore?: boolean
  /** Operator-defined labels for selectors. The invite's labels take precedence. */
  readonly labels?: Labels
  /** Daemon version. If absent, releases with `requires.daemon` are held. */
  readonly daemon?: string
  /** If absent, private releases are assumed to be readable. */
  readonly keyring?: Keyring | undefined
  /** The operator's minimum number of attesting organisations. Defaults to 0. */
  readonly attest?: number
  readonly operatorPolicy?: OperatorPolicy
  /** Hours since the last census at which the node was online. Defaults to 0. */
  readonly absentFor?: number
  /** The program may exit within seconds. It syncs on demand instead of waiting for timers. */
  readonly shortLived?: boolean
  /** A program that updates itself. Nobody is there to repair it by hand. */
  readonly isInstallation?: boolean
  /** The release that the program has been told to start and has not, and since when it waits online. */
  readonly offer?: { readonly release: Bytes; readonly sinceMs: number } | undefined
  /** A program's approval of an older version after a change of channel, since it has no `apply`. */
  readonly allowsDowngrade?: boolean
  /** Absent if no era is known. */
  readonly eras?: EraFacts
}

export interface EraFacts {
  /** Census bits for the eras the running release supports and those considered locked in. */
  readonly bits: number
  /** An era is announced or dated, so nodes report whether they support it. */
  readonly ahead: boolean
  /** Names of the active eras. */
  readonly active: readonly string[]
  /** Start of the next era that the running release supports, in unix ms, if known. */
  readonly nextMs: number | null
}

/** The state of the local installation. */
export interface NodeFacts {
  /** A release that has failed here, while an outage is not ruled out. */
  readonly unexplained?: { readonly release: Bytes; readonly isTestingOldVersion: boolean }
  /** The last exit or failed probe that has ended an attempt. `atMs` is null if no wait follows it. */
  readonly lastFailure?:
    | { readonly release: Bytes; readonly atMs: number | null; readonly isOldRestarted: boolean }
    | undefined
  readonly running: Bytes | null
  /** Schema of the app's state. Null if there is no state, absent if unknown. */
  readonly schema?: number | null
  /** The running release has converted the data one way, so that the previous one cannot read it. */
  readonly isConverted?: boolean
  /** A newer one-way release that was started here, if the running one has not served since. */
  readonly convertedBy?: KnownRelease
  readonly previous: Bytes | null
  /** A rollback has failed or would lose data, so only a newer release or the operator can help. */
  readonly cannotRollBack?: boolean
  /** The node is back on this release only because the previous version did not start. */
  readonly hasReturned?: boolean
  /** The highest number ever admitted in the channel, which the running release cannot exceed. */
  readonly highest?: { readonly epoch: number; readonly seq: number } | null | undefined
  /** Used only for a first install. */
  readonly sources?: ReleaseSources | undefined
  readonly quarantine: readonly Quarantined[]
  /** The release whose tree is unpacked and ready. */
  readonly staged: Bytes | null
  /** The staged release has a shadow run ahead of it, which need not wait for the node's turn. */
  readonly needsShadow?: boolean
  /** The release being installed, once the operation is past `waiting`. */
  readonly busy: Bytes | null
  /** Set if that operation is not an upgrade to `busy`, but only its shadow run or its rollback. */
  readonly busyWith?: 'shadow' | 'rollback' | undefined
  /** When the machine booted, unless a handover has begun a trial since. */
  readonly bootedMs?: number | undefined
  readonly upgrade: OwnUpgrade | null
  /** The recent releases whose handover has begun here at least once. */
  readonly attempted?: readonly Bytes[]
  /** Releases that have failed here, and that the operator wants tried again. */
  readonly retriesRequested?: readonly Bytes[]
  /** The result of the last finished shadow, if any. */
  readonly shadowed?: ShadowRunResult | null
  /** The staged release, if its shadow run has tried an unexpected destination. */
  readonly unexpectedEgressOf?: Bytes | null
  /** The last baseline restart, if any. */
  readonly restarted?: BaselineRestart | null
  /** Health of the running version. Null during a handover, whose result applies. */
  readonly health?: Health | null
  /** Why the stop guard would not let this release stop the app now. */
  readonly stopWait?: {
    readonly release: Bytes
    readonly text: string
    /** Members have been down for long, so the wait may last until someone repairs them. */
    readonly isLasting: boolean
  }
  /** The app is failing, and other members cannot stop theirs until it works again. */
  readonly blocksGroup?: boolean
  /** The app is under `maxUnavailable`. */
  readonly hasGroup?: boolean
  /** Half or more of the members have said that their app fails, for longer than a failover takes. */
  readonly isGroupDown?: boolean
  /** Under `maxUnavailable`: for how long the app has not worked. Absent while it does. */
  readonly failingForMs?: number
  /** The app fails, and every other member is healthy. */
  readonly failsAlone?: boolean
  /** This or another member of the channel has long been waiting for members that are down. */
  readonly isGroupBlocked?: boolean
  /** What the members that were healthy before this canary show. Absent if they do not judge it. */
  readonly canaryVerdict?: CanaryVerdict | undefined
  /** For how long the serving app has passed every probe. */
  readonly healthyForMs?: number | undefined
  /** Local values of the policy's metrics, in policy order. */
  readonly metrics?: MetricMeasurements | null
  /** The latest canary analysis on this node. */
  readonly analysis?: {
    readonly release: Bytes
    readonly state: AnalysisState
    /** Starts at 1. */
    readonly attempt?: number
    /** Describes a gross rise in the app's resource use, while it lasts. */
    readonly hold?: string | null
    /** A reading that rises on other members can show nothing here, so a success vouches for no other. */
    readonly abstains?: boolean
    /** The `hold` blocks even without a result: progress has stopped or is overdue, or all peers are lost. */
    readonly blocksAtOnce?: boolean
    /** Resource use or error output is high, but not yet for long enough to count. */
    readonly isRising?: boolean
    /** Jobs may be failing or waiting, and the next comparisons will tell. */
    readonly isCheckingWorkers?: boolean
    /** Requests have begun to fail grossly, and the next windows will tell if that lasts. */
    readonly isFailing?: boolean
    /** The node has rolled back after a gross failure, or has seen a symptom end with its rollback. */
    readonly isSuspect?: boolean
    /** Another member makes the second attempt. */
    readonly awaitsOtherAttempt?: boolean
    /** No node had succeeded when it began. */
    readonly isFirstNode?: boolean
    /** The release's `verify` command has yet to end. */
    readonly isRunningVerifyCommand?: boolean
  } | null
  /** Before this release, a reading that is progress was far from that of the other members. */
  readonly outOfStepFor?: Bytes | undefined
  /** Whether the running version has been measured enough for a policy's analysis. */
  readonly hasBaseline?: (policy: Policy) => boolean
}

/** What a node knows about the availability of releases. */
export interface ReleaseSources {
  /** Releases that can be installed without a download. */
  readonly stored: readonly Bytes[]
  /** Releases that no source delivered or that did not start, the most recent failure last. */
  readonly failed: readonly Bytes[]
  /** Whether any of those was delivered, and then did not start. */
  readonly hasStartFailed?: boolean
}

/** A restart of the running version, which gives a baseline node the same disruption as an upgrade. */
export interface BaselineRestart {
  /** When the restart succeeded, failed or was abandoned, in unix ms. */
  readonly atMs: number
  /** `kept`: the old process kept running, for a reason unrelated to the release. */
  readonly state: 'running' | 'failed' | 'kept'
  readonly cause: Cause
}

/** Steady-state health of the running version, in either arm. */
export interface Health {
  /** Time of the last exit if it was part of a crash loop, in unix ms; otherwise null. */
  readonly loopedMs: number | null
  /** The app has been unhealthy for longer than its release allows. */
  readonly isBad: boolean
  /** The app is failing, and it is not yet known whether the previous version would work. */
  readonly isUndecided?: boolean
  /** The app is failing because of the host, which says nothing about the release. */
  readonly isHostFault?: boolean
  /** Another instance answers the app's probes, so the node cannot vouch for any release. */
  readonly isUnprobed?: boolean

  /** The main process serves, but not every process is known to work. */
  readonly isUnproven?: boolean
  /** Most clients are on the replaced version, or have only just left it. */
  readonly awaitsTraffic?: boolean
  /** During the trial of a first install: when that trial began. */
  readonly installedMs?: number
  /** When the process was last restarted, if that may have been the start of a crash loop. */
  readonly restartedMs?: number
}

/** The result of a shadow run that was not part of an upgrade. */
export interface ShadowRunResult {
  readonly release: Bytes
  readonly resume: number
  /** `unable`: this host cannot run shadows. It does not count as a pass. */
  readonly result: 'ok' | 'fail' | 'unable'
  readonly cause: Cause
}

/** This node's measurements for the metrics of a policy. */
export interface MetricMeasurements {
  /** Bit j is set if metric j has enough baseline readings. */
  readonly before: number
  /**
   * Bucket of ln(after / before) per metric; larger is worse. Null if readings stopped after the
   * change, undefined if there is no data.
   */
  readonly buckets: readonly (number | null | undefined)[]
}

export interface Quarantined {
  readonly release: Bytes
  readonly why: 'host' | 'own' | 'fleet'
  readonly retryAtMs: number | null
  /** Number of failures caused by the host, if tracked. */
  readonly tries?: number
  /** This machine cannot build the release from its source. */
  readonly cannotBuild?: boolean
  /** The release failed here for an unknown reason: both versions measure worse, or the node is too busy. */
  readonly isInconclusive?: boolean
  /** The node is still checking whether its machine explains the release's first failure. */
  readonly isDiagnosing?: boolean
}

/** An upgrade as recorded in the node's journal. */
export interface OwnUpgrade {
  readonly release: Bytes
  readonly resume: number
  /** When the new version became active, or failed before that, in unix ms. */
  readonly startedMs: number
  readonly state: 'running' | 'failed'
  readonly cause: Cause
  /** Failed attempts so far, excluding those caused by the host. */
  readonly tries: number
}

export interface NetworkFacts {
  readonly peers: number
  /** A node's name, if known. Used only for display. */
  readonly nameOf?: (nodeKey: Bytes) => string | null
  /** Why a node blocks its rollout, if known. Used only for display. */
  readonly blockReasonOf?: (nodeKey: Bytes) => string | null
  /** The members whose status speaks against this release, as `findSuspenders` counts them. */
  readonly suspendersOf?: (release: Bytes, isForFollower?: boolean) => readonly Bytes[]
  /** The version of Upswell that a node reports: empty if it reports none, null if it is unknown. */
  readonly versionOf?: (nodeKey: Bytes) => string | null
  /** The `responsibility` that each node reports, this one included, by its key in hex. */
  readonly responsibilities?: () => ReadonlyMap<string, number> | undefined
  /** The number of a channel's nodes without an invite. Forged nodes can raise it. */
  readonly countFollowers?: (channel: string) => number
  /**
   * Whether anti-entropy rounds with two different peers finished since `sinceMs` (unix ms). With
   * `anyPeer`, one that dialled in without a membership counts if there is no other.
   */
  readonly settledSince: (sinceMs: number, options?: { readonly anyPeer: boolean }) => boolean
  /** Whether no peer has the same statements, so that more may be on their way. */
  readonly lacksStatements?: () => boolean
  /** When the statements last changed or the first peer connected. Absent for an observer. */
  readonly changedMs?: number
  /** Share of the reports listed by peers that this node has, in ppm. */
  readonly coverage: (release: Bytes, resume: number) => number
  readonly clockSkewMs: number | null
  /** How far the clock is ahead, if every one of several peers contradicts it; else 0 or absent. */
  readonly clockErrorMs?: number
  /** Enough sources agree on the newest trust; true at once with a checkpoint. */
  readonly trustSettled: boolean
}

export function includesId(id: Bytes, list: readonly Bytes[] = []): boolean {
  return list.some((other) => equal(other, id))
}

/**
 * Collects what one decision waits for: a time, or a sync with peers. `decide` returns both, so
 * that its caller can sleep until then and start the sync.
 */
export class NextWakeup {
  readonly #nowMs: number
  #untilMs = Infinity
  #needsSync = false

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  /** Whether `atMs` has passed. If not, it is recorded as a time to wake up. */
  reached(atMs: number): boolean {
    if (atMs <= this.#nowMs) return true
    this.#untilMs = Math.min(this.#untilMs, atMs)
    return false
  }

  /** Whether the node has synced since `sinceMs`. If not, a sync is recorded as needed. */
  synced(network: NetworkFacts, sinceMs: number, options?: { readonly anyPeer: boolean }): boolean {
    const isSynced = network.settledSince(sinceMs, options)
    this.#needsSync ||= !isSynced
    return isSynced
  }

  get untilMs(): number | null {
    return this.#untilMs === Infinity ? null : this.#untilMs
  }

  get needsSync(): boolean {
    return this.#needsSync
  }
}
