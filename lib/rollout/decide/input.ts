import type { Bytes } from '../../base/bytes.ts'
import type { PoolView } from '../../crowd/pool-view.ts'
import type { Cause } from '../../records/evidence/evidence.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { Labels } from '../plan/selector.ts'
import type { RolloutMemory } from './memory.ts'
import type { Wishes } from './operator.ts'

/** Everything a decision follows from. Nothing else is read, so anybody can recompute it. */
export interface DecideInput {
  /** The machine's clock, not below the newest quorum-signed date, in ms; read once per step. */
  readonly nowMs: number
  readonly believed: Believed
  readonly pool: PoolView
  readonly self: SelfFacts
  readonly node: NodeFacts
  readonly network: NetworkFacts
  readonly memory: RolloutMemory
}

/** Who this node is and what its operator wants. */
export interface SelfFacts {
  /** The reporting key. */
  readonly nodeKey: Bytes
  /** It may report: it has a slot (enrolled membership) or a key (open), and runs an app. */
  readonly member: boolean
  readonly platform: string
  readonly channel: string
  /** Declared responsibility: 0 leaf, 1 normal, 2 critical. */
  readonly tier: 0 | 1 | 2
  readonly level: 'auto' | 'stage' | 'notify'
  readonly hold: boolean
  readonly pinned: Bytes | null
  readonly skipped: readonly Bytes[]
  /** Releases the operator said `apply` to. */
  readonly applied: readonly Bytes[]
  /** `apply --now`: place, jitter and bake are skipped, and the node reports nothing about it. */
  readonly appliedNow?: readonly Bytes[]
  /** It does not restart what it runs for a comparison, whatever a plan asks. */
  readonly refusesRestart?: boolean
  /** What the operator calls this node, for selectors; labels of its invite go before. */
  readonly labels?: Labels
  /** Version of the daemon, for `requires.daemon`; absent: such a release is held. */
  readonly daemon?: string
  /** Organisations that must attest at least, whatever trust and policy ask for; absent: 0. */
  readonly attest?: number
  readonly wishes?: Wishes
  /** Hours since the last census for which it was there; absent: it never went away. */
  readonly absentFor?: number
  /** Absent: no era is known. */
  readonly eras?: EraFacts
}

/** Eras as far as they concern a decision. */
export interface EraFacts {
  /** Bits of those that the running release supports, and of those it says are locked in. */
  readonly bits: number
  /** One is announced or dated, and the fleet is asked who supports it. */
  readonly ahead: boolean
  /** Names of those in force. */
  readonly active: readonly string[]
  /** When the next one begins that the running release supports, unix ms; null: not in sight. */
  readonly nextMs: number | null
}

/** What the machine runs and is busy with. */
export interface NodeFacts {
  readonly running: Bytes | null
  /** Schema of the state in use; null: there is none; absent: nobody says. */
  readonly schema?: number | null
  readonly previous: Bytes | null
  readonly quarantine: readonly Quarantined[]
  /** The release whose tree lies ready. */
  readonly staged: Bytes | null
  /** The release of the operation under way, past waiting. */
  readonly busy: Bytes | null
  readonly treatment: Treatment | null
  /** What the last shadow of a release found here; absent: none came to its end. */
  readonly shadowed?: Shadowed | null
  /** The last restart that a plan asked of this node as a control; absent: there was none. */
  readonly restarted?: Restarted | null
  /** How what runs fares by itself; null: a hand-over or a trial is under way, which tells more. */
  readonly health?: Health | null
  /** What the metrics of the policy say here, in their order. */
  readonly metrics?: Measured | null
}

/** What runs was started anew, so that a control has gone through what treated nodes have. */
export interface Restarted {
  /** When it was in charge again, or failed to be, or was given up, unix ms. */
  readonly atMs: number
  /** `kept`: it goes on as it was, and the reason is none of its own. */
  readonly state: 'running' | 'failed' | 'kept'
  readonly cause: Cause
}

/** What is seen of the version that runs while nobody changes it, in either arm. */
export interface Health {
  /** Its last exit, where the last ones were a crash loop, unix ms; null: they were none. */
  readonly loopedMs: number | null
  /** It is not well now, and has not been for as long as its release allows. */
  readonly isBad: boolean
}

/** A release tried beside what runs, in a turn that was for that alone. */
export interface Shadowed {
  readonly release: Bytes
  readonly resume: number
  /** `unable`: this machine has no way to look, which is no pass. */
  readonly result: 'ok' | 'fail' | 'unable'
  readonly cause: Cause
}

/** Own figures of this node for the metrics of a policy. */
export interface Measured {
  /** Bit j: metric j has enough readings from before. */
  readonly before: number
  /**
   * Bucket of ln(after / before), larger is worse; null: readings before and none after; undefined:
   * nobody knows.
   */
  readonly buckets: readonly (number | null | undefined)[]
}

export interface Quarantined {
  readonly release: Bytes
  readonly why: 'host' | 'own' | 'fleet'
  readonly retryAtMs: number | null
  /** How often the machine was to blame; absent: nobody counts. */
  readonly tries?: number
  /** This machine cannot build the release from its source. */
  readonly cannotBuild?: boolean
}

/** The switch to a release as the node's journal tells it. */
export interface Treatment {
  readonly release: Bytes
  readonly resume: number
  /** Start of the new version, in ms. */
  readonly startedMs: number
  readonly state: 'running' | 'failed'
  readonly cause: Cause
  /** Failed attempts so far; reasons of class `host` are none. */
  readonly tries: number
}

export interface NetworkFacts {
  readonly peers: number
  /** Two rounds with two different peers since `sinceMs` (unix ms). */
  readonly settledSince: (sinceMs: number) => boolean
  /** Share of the drawn reports that is held, as peers list them, in ppm. */
  readonly coverage: (release: Bytes, resume: number) => number
  readonly clockSkewMs: number | null
  /** Enough sources agree on the newest trust; true at once with a checkpoint. */
  readonly trustSettled: boolean
}
