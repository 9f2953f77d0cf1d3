/** The dependencies and options of a `Node`. */
import type { Event } from '../../core/cutover/events.ts'
import type { Clock, Disk, Log } from '../../core/base/ports.ts'
import type { Authority } from '../../core/authority/authority.ts'
import type { OwnEvidenceLog } from '../../core/authority/own-evidence-log.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { Reason } from '../../core/cutover/failure-reasons.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { StatusTable } from '../../net/gossip/status/status-table.ts'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { SourceBuilder } from '../../host/builder/source-builder.ts'
import type { Window } from '../../core/records/authority/policy.ts'
import type { Pointer } from '../../core/records/current-pointer.ts'
import type { DataFormat } from '../../core/records/authority/data-format.ts'
import type { NodeFaults } from '../../core/records/node-faults.ts'
import type { VerifyPort } from '../../core/rollout/analysis/checks/verify.ts'
import type { ScheduledJobs, TrafficPort } from '../../core/records/measurement.ts'
import type { ZoneOffset } from '../../core/rollout/state/maintenance-windows.ts'
import type { KeyPair } from '../../core/trust/keys.ts'
import type { GroupPort } from './stop-guard/group-port.ts'
import type { PeerPort } from './peers/peer-port.ts'
import type { EraPorts } from './eras/ports.ts'
import type { MetricHistory } from '../../net/replica/metric-history.ts'
import type { Code } from '../../core/base/error-codes.ts'
import type { Keyring } from '../../core/trust/private/keyring.ts'
import type { AppFacts } from '../../core/variables/trial.ts'
import type { VariablesStore } from '../../host/deploy/home/variables-store.ts'
import type { AssignedVariables } from '../../host/deploy/spec/channel-variables.ts'

/** Basic I/O, provided by the CLI or the simulator. */
export interface NodePorts {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
}

/** How the channel's variables reach the app. */
export interface VariablesPort {
  readonly store: VariablesStore
  /** The operator's own, which win. */
  readonly own: Readonly<Record<string, string>>
  /** Starts a handover if the installed release's values change. */
  apply(variables: AssignedVariables): void
  handover(): AppFacts['handover']
  /** How the release's app or its `verify` command last failed. */
  lastFailure?(release: string): Promise<Failure | undefined>
}

export interface NodeDeps {
  readonly authority: Authority
  readonly pool: Pool
  readonly ownEvidence: OwnEvidenceLog
  readonly deployer: Pick<
    Deployer,
    'home' | 'recovered' | 'notes' | 'onEvent' | 'append' | 'note' | 'perform' | 'view'
  > & { readonly recoveredMs?: number }
  readonly store: Pick<
    ReleaseStore,
    | 'fetchTree'
    | 'fetchCore'
    | 'hasWhole'
    | 'plainBlocks'
    | 'rebuild'
    | 'drop'
    | 'openFeeds'
    | 'onBlock'
    | 'onAlarm'
    | 'replicate'
    | 'waitForHolder'
  >
  /** Builds releases from source. Without it, prebuilt trees are downloaded. */
  readonly builder?: Pick<SourceBuilder, 'check' | 'build'> | null
  /** Other homes on this host, from which releases can be copied. */
  readonly homes?: readonly string[]
  /** How critical the app currently is, from 0 to 100. Default: 0. */
  readonly responsibility?: () => number
  /** Whether the memory or a port is not enough for two versions at once. Default: false. */
  readonly mustStopFirst?: () => Promise<boolean>
  /** The event `own-files`, if the app has written files that forbid an overlap with the release. */
  readonly findOwnFiles?: (release: string) => Promise<Event | null>
  /** Whether a check has put a failure of the release down to this machine. */
  readonly hasFoundHostFault?: (release: string) => boolean
  /** Whether an op's release command has yet to succeed. Default: false. */
  readonly needsReleaseCommand?: (op: number, release: string) => Promise<boolean>
  /** Describes the disk space shortfall for a release; empty if there is none. */
  readonly describeDiskShortfall?: (release: string) => Promise<string>
  readonly processFaults?: () => Pick<
    NodeFaults,
    'processes' | 'command' | 'brokenChecks' | 'peerTest' | 'missingCopy'
  >
  /** The failed connection that the app has recently printed, or null. */
  readonly findServiceError?: () => Promise<Omit<
    NonNullable<NodeFaults['outage']>,
    'release'
  > | null>
  /** Why the home cannot be written, or null. */
  readonly checkDisk?: () => Promise<NonNullable<NodeFaults['disk']> | null>
  /** The optional parts that do not work at present. */
  readonly partFaults?: () => NonNullable<NodeFaults['parts']>
  /** Alarms that the host and the network currently raise. */
  readonly alarms?: () => readonly Code[]
  /** Verifies an installed tree. Returns a reason if it differs from the signed one. */
  readonly verify?: (release: string) => Promise<Reason | null>
  /** Metrics reported by the app. Without them this node contributes no measurements. */
  readonly readings?: MetricHistory
  /** Request and resource counters of the running versions, and the split between them. */
  readonly traffic?: TrafficPort
  readonly scheduledJobs?: () => ScheduledJobs
  /** Runs a release's `verify` command. Without it, the node ignores that command. */
  readonly verifyCommand?: VerifyPort
  /** Whether the installed release has a down migration to the previous one. Default: false. */
  readonly canMigrateDown?: (pointer: Pointer) => Promise<boolean>
  /** From the `ota.json` of an installed release; null if that is unreadable. */
  readonly readDataFormat?: (release: string) => Promise<DataFormat | null>
  /** Describes the requirements of a release that this host does not meet. */
  readonly explainIneligible?: (release: string) => Promise<string>
  /** Without it the node ignores its channel's variables. */
  readonly variables?: VariablesPort | undefined
  /** Without it the node stops its app without asking the other members. */
  readonly group?: GroupPort | undefined
  /** Without it the node ignores `verify.peer`, and `bad` in `metrics`. */
  readonly peers?: PeerPort | undefined
  /** Host support for eras. Without it the app is neither checked nor notified. */
  readonly eras?: EraPorts
  readonly gossip: Pick<
    GossipNetwork,
    | 'publish'
    | 'onStream'
    | 'onChange'
    | 'peers'
    | 'address'
    | 'startSyncRound'
    | 'settled'
    | 'coverage'
    | 'clockSkewMs'
    | 'search'
  > &
    Partial<Pick<GossipNetwork, 'contact' | 'reconnect'>> & {
      readonly status?: {
        readonly table: Pick<
          StatusTable,
          | 'nameOf'
          | 'blockReasonOf'
          | 'suspendersOf'
          | 'versionOf'
          | 'list'
          | 'responsibilities'
          | 'countFollowers'
        >
        /** Publishes this node's status if it has changed. */
        refresh?(): void
      }
    }
}

/** The node's identity and configuration. */
export interface NodeOptions {
  readonly network: Uint8Array
  readonly pair: KeyPair
  /** Invite and certificate in wire form; null without a slot. */
  readonly membership: Uint8Array | null
  readonly platform: string
  readonly channel: string
  readonly tier: 0 | 1 | 2
  readonly level: 'auto' | 'stage' | 'notify'
  /** Minimum number of attesting organisations, regardless of trust and policy. Default: 0. */
  readonly attest?: number
  /** Maintenance windows in addition to the release's own. */
  readonly windows?: readonly Window[]
  /** Resolves time zones. Without it, windows that name a zone never open. */
  readonly zone?: ZoneOffset
  /** Whether windows also apply to urgent releases. */
  readonly urgentWaits?: boolean
  /** Before an upgrade: do nothing, notify the operator, or wait for `apply`. */
  readonly consent?: 'none' | 'notify' | 'ask'
  /** Opts out of baseline restarts, even if a plan requests them. */
  readonly refusesRestart?: boolean
  readonly hasMirror?: boolean
  /** A major version waits for `apply`. */
  readonly approvesMajor?: boolean
  /** How long a release waits after the node first saw it. */
  readonly minAgeMs?: number
  /** Maximum random delay before installing a release. */
  readonly jitterMs?: number
  /** The daemon's version, checked against release requirements. */
  readonly daemon: string
  readonly keyring?: Keyring
  /** In a self-update home, whose app is this daemon: the steady time of its start. */
  readonly selfStartedMs?: number | null
  readonly pids: { readonly daemon: number; readonly launcher: number }
}
