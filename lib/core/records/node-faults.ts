/**
 * The types of the problems that a node lists in its signed status, and a few predicates on them. Members are
 * the invited nodes. A pass is a node's report that a release works; a finding is a symptom that the node has
 * noticed in it. A reading is a number that shows the app's work, such as a block height.
 */

import type { Diagnosis } from './diagnosis.ts'
import type { FindingKind } from './status-reason.ts'

/** An optional part that does not work. The node runs without it, and keeps trying it. */
export type PartFault = {
  /**
   * `tcp`, `udp`, `cache` or `mirror`, `probe` if another instance answers the app's probe, or a limit
   * that the app does not get: `nofile`, `memory` or `pids`.
   */
  readonly part: string
  /** The port, the mirror's position in the configuration from 1, or the limit; else 0. */
  readonly number: number
  /** An error code or errno name, or the lower limit that the app gets. */
  readonly code: string
  /** For `probe`, the name of the `listen` entry. Not sent. */
  readonly listener?: string
}

/**
 * The values of `turn.step` during which the node's earlier pass does not count. They include `testing` (the
 * old version), because the report that withdraws the pass is sent only after the rollback.
 */
const suspendingSteps = ['failing', 'worse', 'waiting', 'testing']

/** The steps of a member that has rolled back, and has found that the old version works. */
export const confirmingSteps: readonly string[] = ['works', 'retrying', 'retesting', 'failed']

/** Whether `turn.step` reports a crash. `turn.forMs` is then the time since the crash. */
export function isCrashStep(step: string): boolean {
  return step === 'crashed' || step === 'old-crashed'
}

/** Whether the node's pass of `release` must not count for now: requests fail, or a reading is worse. */
export function suspendsPass({ turn, finding }: NodeFaults, release: string): boolean {
  if (turn?.release !== release) return false
  return finding?.state === 'worse' || suspendingSteps.includes(turn.step)
}

/** The fault of a node that cannot probe its app, because another instance answers instead. */
export function probeFault(parts: readonly PartFault[] = []): PartFault | undefined {
  return parts.find(({ part }) => part === 'probe')
}

/** Checks of `ota.json` that cannot run, for one cause. */
export type BrokenCheck = {
  /** `metric` or `verify.peer`. */
  readonly kind: string
  /** The readings, or the command: `address` or `run`. */
  readonly names: readonly string[]
  /** Written by Upswell, without the output of the app or the command. */
  readonly cause: string
}

/**
 * What a node finds wrong with itself, whatever its state. It is mostly for display. The browser code
 * shares this file, so it imports only types.
 */
export type NodeFaults = {
  /** The running version fails clearly more requests than the node did in the last hour. */
  readonly errors?: {
    /** `failed` or `unanswered`. */
    readonly outcome: string
    readonly count: number
    readonly requests: number
    /** The time in which those requests were counted. */
    readonly spanMs: number
    /** The share in the last hour, outside such rises; null if there were no requests. */
    readonly usualPpm: number | null
  }
  /** The node cannot write to its home, or has too little space for any release. */
  readonly disk?: {
    /** An error code, such as `NO_SPACE` or `NO_PERMISSION`. */
    readonly code: string
    readonly freeBytes: number | null
  }
  readonly parts?: readonly PartFault[]
  readonly brokenChecks?: readonly BrokenCheck[]
  /** Members have not tested the running release on this node. That is normal, and no problem. */
  readonly peerTest?: {
    /** `unreachable` if they cannot connect to its app, and else `untested`. */
    readonly state: string
  }
  /** The node has upgraded without a copy of the app's data. That is no problem, but the review says so. */
  readonly missingCopy?: {
    /** `slow`, `space`, `in-use` or `error`. */
    readonly cause: string
  }
  /** The system clock is wrong by this much. Not sent: a reader compares it with its own clock. */
  readonly clock?: { readonly aheadMs: number }
  /** The node has no healthy app. */
  readonly app?: {
    /** `none` before the first install, and else `starting`, `unwell`, `failing` or `down`. */
    readonly health: string
    readonly forMs: number
    /** A first install has failed before. Not sent: the report's reason says so. */
    readonly isRetry?: true
    /** The release that is being installed is not the one that failed last. Not sent either. */
    readonly isOtherRelease?: true
    /** Other members of its cluster may be the cause. Not sent either. */
    readonly isExcused?: true
  }
  /** The node is back on a release whose rollback failed. Not sent: the report's reason says so. */
  readonly hasReturned?: true
  /** The old version does not start after the operator's rollback. Not sent either. */
  readonly staysRolledBack?: true
  /** The node delays stopping its app, because other members of its cluster or its hook are not ready. */
  readonly waiting?: {
    /** `unavailable`, `turn`, `unknown-group`, `busy` or `long-busy`. */
    readonly cause: string
    readonly forMs: number
    /** By short key. The state is `down`, `stalled`, `silent`, `outdated`, `restarting` or `next`. */
    readonly members: readonly { readonly key: string; readonly state: string }[]
  }
  /** No fault: under `hooks.idleWhileFailing`, the hook chooses when this release starts. */
  readonly plannedSwitch?: {
    readonly release: string
    /** `held`, `due` from the hook's consent until the switch, and then `started` for a minute. */
    readonly state: string
  }
  /** The node has not passed as a canary, because members that were healthy before it have failed. */
  readonly canary?: {
    readonly forMs: number
    /** By short key. The state is `down` or `silent`. Empty once all of them have recovered. */
    readonly members: readonly { readonly key: string; readonly state: string }[]
  }
  /** Under `maxUnavailable`: this `progress` reading has stopped here, while it rises on other members. */
  readonly stalled?: { readonly name: string; readonly forMs: number }
  /** The running release has crashed on this number of members at once, which is more than `maxUnavailable`. */
  readonly lostQuorum?: { readonly release: string; readonly members: number }
  /** Under `maxUnavailable`: the node has no peer, so the other members count it as unavailable. Not sent. */
  readonly isolated?: { readonly forMs: number }
  /** A release command has been running for a while, or waits. The node starts no other meanwhile. */
  readonly command?: {
    /** Empty if an earlier daemon started it. */
    readonly release: string
    /**
     * `running`, or `abandoned` if the upgrade that started it has ended. While it waits for an outage
     * to end, `no-connection` if its output shows the outage, and else `app-failing`.
     */
    readonly state: string
    readonly forMs: number
  }
  /** The node knows that a release after the running one has completed. */
  readonly behind?: { readonly forMs: number }
  /** The app lacks its channel's variables: `failed`, `restart`, `unreadable` or `incomplete`. */
  readonly variables?: { readonly state: string }
  /** What is wrong with the release's workers and scheduled jobs, one entry for each. */
  readonly processes?: readonly {
    readonly name: string
    /** `crashing`, `unassigned`, `unknown`, or for a run `failed`, `missed`, `skipped` or `lost`. */
    readonly state: string
    /** When the run was due. */
    readonly dueMs: number | null
    /** Such as `exited with code 1`; empty if unknown. */
    readonly exit: string
  }[]
  /** What the analysis has found against the running release or its variables. */
  readonly finding?: {
    /**
     * `question` or `variables` while the node asks the signers about a guess. Once a newer release is
     * the target, `hold` for another finding that only blocked the rollout, and else `regressed`.
     * `standstill` and `unconfirmed` are about a declared reading, despite which the node keeps its release.
     * `worse`: such a reading suspends the node's pass of the release that `turn` names.
     */
    readonly state: string
    readonly text: string
  }
  /** This release has exited or failed its probe here, and an outage has not been ruled out. */
  readonly unexplained?: { readonly release: string }
  /** What points to an outage, while the app fails. */
  readonly outage?: {
    /** A release that fails here just as its predecessor does; empty if that is not known. */
    readonly release: string
    /** The words with which the app has reported a failed connection; empty if it has not. */
    readonly error: string
    /** The app's own text. Not sent, since it may hold secrets. */
    readonly line?: string
  }
  /** Details of the other faults. Nodes before 0.32.0 omit it. */
  readonly diagnosis?: Diagnosis
  /**
   * The node's step in testing whether the release or an outage causes a symptom. Other members wait for it.
   */
  readonly turn?: {
    readonly release: string
    /**
     * `failing`, `worse`, `waiting`, `testing`, `outage`, `works`, `retrying`, `retesting`, `passed` or `failed`.
     * After a crash, `crashed` if the release may be the cause, and else `old-crashed`.
     */
    readonly step: string
    /** In whole minutes. */
    readonly forMs: number
  }
  /** The release of the node's rollout measured worse here, and has no final result yet. */
  readonly regression?: {
    /** The state of the canary analysis. */
    readonly state: string
    readonly attempt: number
    /** Empty during a further attempt. */
    readonly finding: string
    /** Absent if `finding` is empty. */
    readonly findingKind?: FindingKind
  }
}

export const unreachableText =
  'other members cannot reach the app, probably because of NAT or a firewall'
