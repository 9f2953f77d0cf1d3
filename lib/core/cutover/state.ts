/**
 * State types of the cutover state machine, which installs releases on one node. Its terms:
 *
 * - An op is one attempt to upgrade. At most one op is in progress.
 * - A slot, `a` or `b`, holds one app process. During a handover, each version has a slot.
 * - A generation (`gen`) is one folder of app data. A state migration creates a new generation.
 * - The pointer is the file `current`, which names the installed release and its generation.
 * - A flip replaces the pointer atomically, like the commit of a transaction. Before the flip, an
 *   op can simply be dropped. After the flip, the op must finish its trial or roll back.
 */
import type { Attempts } from '../blame/attempts.ts'
import type { Decision } from '../blame/blame.ts'
import type { OpStateName, QuarantineReason } from '../records/journal-line.ts'
import type { Pair, Pointer, ReleaseName } from '../records/current-pointer.ts'
import type { FailedRollback, Failure } from './failure-state.ts'
import type { Reason } from './failure-reasons.ts'

export type SlotName = 'a' | 'b'

/** The last known state of an app process. */
export interface Slot {
  readonly release: ReleaseName
  /** After an in-place parameter update: the release whose files the process still runs from. */
  readonly tree?: ReleaseName
  /**
   * `down`: exited, awaiting restart; `ending`: being stopped; `taking`: asked to become active;
   * `released`: inactive but able to resume.
   */
  readonly status: 'starting' | 'healthy' | 'bad' | 'down' | 'ending' | 'taking' | 'released'
  /** It is being stopped in order to start again, which the launcher allows only after `ended`. */
  readonly restarts?: true
  /** Whether its last exit was planned. It matters only while the slot is `down`. */
  readonly isExitPlanned?: boolean
  /** Times of unexpected exits within the last minute, newest last. */
  readonly exits: readonly number[]
  /** Traffic has yet to reach it. Read it through `awaitsTraffic`. */
  readonly awaitsTraffic?: boolean
  /** Absent while every process works. Read it through `versionHealth`. */
  readonly finding?: ProcessFinding | undefined
}

/** The worst that is known about a version's workers, and about crashes over time. */
export type ProcessFinding =
  | {
      readonly status: 'starting'
      readonly process: string
      /** Every process works, and is only watched for a further crash. No decision depends on it. */
      readonly isQuiet?: true
    }
  | {
      readonly status: 'unready' | 'crashing'
      readonly process: string
      readonly reason: Reason
      /** How long the process had run before its last crash. */
      readonly runMs?: number
    }

/** The state of an upgrade in progress. */
export type OpState = Exclude<OpStateName, 'idle'>

export type CheckRequirement = 'off' | 'prefer' | 'require'
export type Verdict = 'off' | 'unavailable' | 'pass' | 'fail'

/** Pre-install check results. `unavailable` means that this host could not run the check. */
export interface Verdicts {
  readonly shadow: Verdict
  readonly egress: Verdict
}

/** How a release is handed over, derived from its run spec and the local app state. */
export interface HandoverPlan {
  /** The generation to use if nothing is migrated; a new one for a first install. */
  readonly gen: string
  readonly handover: 'overlap' | 'exclusive'
  readonly warmMs: number
  readonly observeMs: number
  /** 0: signals only; 1: inherits sockets; 2: uses the control stream. */
  readonly level: 0 | 1 | 2
  /** Level 1: the old version keeps accepting connections while on standby. */
  readonly split: boolean
  /** How to roll back after the new version has written data. */
  readonly back: 'code' | 'snapshot' | 'none'
  /** Whether the state must be migrated to a new generation. */
  readonly transition: boolean
  /** Maximum downtime of an exclusive handover; null for no limit. */
  readonly maxPauseMs: number | null
  /** False if the running process is updated in place. */
  readonly restarts: boolean
  readonly shadow: CheckRequirement
  readonly egress: CheckRequirement
}

/** Defaults for an op that is not yet prepared, and for journals that lack these fields. */
export const defaultHandoverPlan: Omit<HandoverPlan, 'gen' | 'handover' | 'warmMs' | 'observeMs'> =
  {
    level: 0,
    split: false,
    back: 'code',
    transition: false,
    maxPauseMs: null,
    restarts: true,
    shadow: 'off',
    egress: 'off'
  }

/** One attempt to upgrade. */
export interface Op extends Omit<HandoverPlan, 'gen' | 'handover'> {
  readonly op: number
  readonly release: ReleaseName
  readonly state: OpState
  /** The version being replaced; null for a first install. */
  readonly from: Pair | null
  /** Known from `prepared` on. */
  readonly gen: string | null
  readonly handover: 'overlap' | 'exclusive' | null
  /** Integration level of the version being replaced. */
  readonly fromLevel: 0 | 1 | 2
  /** The new process's slot in a baseline restart. Otherwise null: the release identifies it. */
  readonly slot: SlotName | null
  /** In trial: the old version still runs and can take over at once. */
  readonly warm: boolean
  /** What the rollout has allowed so far. */
  readonly turn: 'no' | 'shadow' | 'upgrade'
  /** How often the release has been started in this op. */
  readonly starts: number
  /** The pre-install checks that have begun and were not cancelled. */
  readonly checkAttempts: number
  /** Attempts at the current step. When stuck, 1 once the node has returned to `release`. */
  readonly tries: number
  /** Wall time of the next retry, or the end of a block, warm period or trial. */
  readonly deadline: number | null
  /**
   * The failure reason. Before a failure, `baseline-bad` means that the old version was already
   * unhealthy, so the new one is not blamed. While waiting, the op is blocked by
   * `unavailable` (a required check cannot run) or `pause` (too much downtime).
   */
  readonly reason: Reason | null
  readonly verdicts: Verdicts | null
  /** Expected downtime, as measured by the pre-install check. */
  readonly pauseMs: number
  /** The operator accepted losing data written since the handover. */
  readonly acceptsDataLoss: boolean
  /** In a rollback: the release had passed its probe, so the node can return to it. */
  readonly hasServed?: true
  /**
   * The rule of `core/grounds/` that allowed its latest switch. Absent for a restart, or from an older
   * daemon.
   */
  readonly ground?: string | undefined
  /** The old process has stopped writing. Not journaled: a crash restarts the handover. */
  readonly isQuiesced: boolean
  /** A stuck first install runs with new settings, and may repeat its trial. Not journaled. */
  readonly isReconfigured?: true
  /** The pointer being written. */
  readonly next: Pointer | null
}

export interface Quarantine {
  readonly release: ReleaseName
  readonly why: QuarantineReason
  readonly code: Reason
  readonly tries: number
  readonly nextMs: number | null
  readonly by: string | null
  /** False once lifted; the entry remains to count attempts. */
  readonly active: boolean
}

/** Downtime during an exclusive handover, until the new version is healthy. */
export interface ServiceGap {
  /** Deadline; null for no limit. */
  readonly endMs: number | null
}

export interface ScheduledRollback {
  readonly release: ReleaseName
  /** When to roll back; null if rollback is impossible and the release is kept. */
  readonly atMs: number | null
  readonly why: 'halted' | 'aborted' | 'operator'
}

/**
 * What the group's answers say about this member's failure. `own`: every other member is healthy.
 * `lasting`: all answer, and the outage is far longer than a failover. `open`: neither, so far.
 */
export type GroupVerdict = 'open' | 'own' | 'lasting'

export interface GroupFacts {
  readonly verdict: GroupVerdict
  /** Releases that were taken while the group was down, and are never rolled back automatically. */
  readonly outageFixes: readonly ReleaseName[]
  /** The app fails together with other members, or is being judged while one is missing. */
  readonly sharesOutage: boolean
  /** It has failed like that for longer than a failover takes, or runs a kept fix. */
  readonly needsFix: boolean
  /** The installed release has lately crashed here and on another member at once. */
  readonly sharesCrash?: boolean
}

/** How the last attempt of a release failed. It is kept until the release is blamed or replaced. */
export interface FailedAttempt {
  readonly release: ReleaseName
  readonly reason: Reason
  readonly process: 'web' | 'worker'
  /** False from the failure until the old version is back, or the release has started again. */
  readonly isRollbackOver: boolean
  /** A person has asked for the release during its rollback, so no wait follows that. */
  readonly isRequested?: boolean
  /** It failed just after a boot, so it does not count as a first failure. */
  readonly followsBoot: boolean
  /** Its confirmations are in the journal, or in `machineTest`, since they must outlast a boot. */
  readonly attempts: Attempts
  /** How long the old version must work. */
  readonly observeMs: number
  /** How long the release had been installed. The next attempt must last longer. */
  readonly ageMs: number
  /** The results of the pre-install check, for the report. */
  readonly verdicts: Verdicts | null
}

/** The last failure of a release. The next attempt is delayed, so that one outage cannot fail both. */
export interface LastFailure {
  readonly release: ReleaseName
  /** Null once the old version has failed too, or a person has ended the wait. */
  readonly atMs: number | null
  /** An old version that kept running may hold connections which no new process can open. */
  readonly isOldRestarted: boolean
}

/** The machine has gone down uncleanly so often in a row, each time soon after the release's start. */
export interface UncleanStops {
  readonly release: ReleaseName
  readonly count: number
  /** At the last of them, the app was failing together with other members of its cluster. */
  readonly isInOutage: boolean
  /** None of those runs was longer. */
  readonly longestMs: number
}

/** The tests of the old version after the machine has kept going down with `release`. */
export interface MachineTest extends Pick<UncleanStops, 'release' | 'longestMs'> {
  /** How many more of the finished tests the old version has passed than failed. */
  readonly lead: number
  /** The machine has gone down during the present test. */
  readonly hasGoneDown: boolean
}

/** For how long the installed version has been working or not. */
export interface HealthPeriod {
  readonly release: ReleaseName
  readonly installedMs: number
  readonly isWorking: boolean
  readonly sinceMs: number
}

/** A row of the table of blame, and the release that it was about. */
export interface ReleaseDecision {
  readonly release: ReleaseName
  readonly row: Decision
}

/** The complete, immutable state; `step` returns a new one. */
export interface CutoverState {
  readonly pointer: Pointer | null
  readonly op: Op | null
  readonly lastOp: number
  readonly quarantine: readonly Quarantine[]
  readonly scheduledRollback: ScheduledRollback | null
  /** Newest release committed here that the fleet completed. */
  readonly lastGood: ReleaseName | null
  /** When the previous version may be removed. */
  readonly gcAt: number | null
  readonly held: boolean
  /** Releases that a floor excludes as rollback targets. Not journaled; set after each start. */
  readonly noRollbackTo: readonly ReleaseName[]
  /** Those of `noRollbackTo` that were also aborted, and are never rolled back to. */
  readonly forbiddenTargets: readonly ReleaseName[]
  /** Releases that lack an active era and must not start. Not journaled. */
  readonly suspended: readonly ReleaseName[]
  /** Handover mode of the installed release. */
  readonly handover: 'overlap' | 'exclusive'
  /** Integration level of the installed release. */
  readonly level: 0 | 1 | 2
  /** Integration level of the previous release. */
  readonly prevLevel: 0 | 1 | 2
  /** Whether installing the current release started a new process. */
  readonly restarts: boolean
  /** Slot of the installed release, or of the process that served last. */
  readonly live: SlotName
  /** Slot that receives new connections; null while they are queued. */
  readonly routed: SlotName | null
  /** A pointer being written outside any op. */
  readonly pending: Pointer | null
  readonly slots: Readonly<Record<SlotName, Slot | null>>
  /** Not journaled, so its deadline is lost when the daemon restarts. */
  readonly gap: ServiceGap | null
  /** The failure that the node is handling. Not journaled: a new daemon detects it again. */
  readonly failure: Failure | null
  /** Not journaled: a new daemon tries the release again. The quarantine list counts failures. */
  readonly failedAttempt: FailedAttempt | null
  /** It outlasts the verdict, since the plan may grant a retry. Not journaled. */
  readonly lastFailure?: LastFailure | undefined
  /** How the last failed rollback ended, until a version is committed or back. Not journaled. */
  readonly lastFailedRollback: FailedRollback | null
  /** The last release whose command began while the old version served. The node stores it as a note. */
  readonly migration: { readonly release: ReleaseName; readonly isDone: boolean } | null
  /** The last row of the table of blame that was carried out, until the app works. Not journaled. */
  readonly lastDecision: ReleaseDecision | null
  /** Null unless the app is under `maxUnavailable`. Not journaled; set after each start. */
  readonly group: GroupFacts | null
  /** Not journaled. */
  readonly healthPeriod: HealthPeriod | null
  /** The last few releases that have worked on this node. Not journaled. */
  readonly workedHere: readonly ReleaseName[]
  /** The last release that a node has reported as working. Not journaled. */
  readonly workedElsewhere: ReleaseName | null
  /** The last release that has passed its probe during its upgrade, or may have. Not journaled. */
  readonly lastServed: ReleaseName | null
  /** The last release whose start converts the data one way. Not journaled; set after each start. */
  readonly conversion: ReleaseName | null
  /** The last few releases whose last failure named a service that they cannot reach. Not journaled. */
  readonly lacksService: readonly ReleaseName[]
  /** When this daemon started; null once it has installed a release. Not journaled. */
  readonly recoveredMs: number | null
  /** That daemon is the first of its launcher. Not journaled. */
  readonly isRebooted: boolean
  /** The trial's deadline is as of this time; null while the release serves. Not journaled. */
  readonly trialPausedMs: number | null
  /** For how long the trial had been interrupted at this daemon's start. Not journaled. */
  readonly trialGapMs: number
  /** The trial's next start follows a stop of the machine, and does not count. Not journaled. */
  readonly isStartAfterBoot: boolean
  /** The run record stores this and `machineTest`. */
  readonly uncleanStops: UncleanStops | null
  readonly machineTest: MachineTest | null
  /** The stop before this boot has to be judged. Not journaled. */
  readonly isMachineTestDue: boolean
  /** The app is the daemon itself, which the launcher does not restart for ever. Not journaled. */
  readonly isDaemon: boolean
  /** The limits of a late first install. Not journaled. */
  readonly lateStart?: {
    readonly release: ReleaseName
    /** One more than the starts that have used up their limit. Other failures do not count. */
    readonly attempt: number
    /** By how much work can still postpone the op's deadline. */
    readonly spareMs: number
  }
  /** When to restart a process that exited. */
  readonly restartAt: number | null
  /** Set if the journal is unusable: the installed release runs, but no upgrade starts. */
  readonly fault: 'JOURNAL_DAMAGED' | 'JOURNAL_NEWER' | null
}
