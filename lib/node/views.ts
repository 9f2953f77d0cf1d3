import type { Code } from '../base/codes.ts'
import type { Condition } from '../rollout/decide/decision.ts'
import type { EraPhase } from '../rollout/eras/step.ts'
import type { EraDate } from '../rollout/eras/table.ts'

/**
 * What a node says about itself, as plain JSON values: ids are whole z32 names, times unix
 * milliseconds. The same facts serve the terminal, `--json` and the library.
 */
export interface StatusView {
  readonly network: string
  readonly name: string | null
  readonly node: string
  readonly member: boolean
  /** State of the upgrade, named as in docs/node.md. */
  readonly state: string
  readonly channel: string
  readonly level: string
  readonly held: boolean
  /** When the hold ends by itself (null: never) and why it was said; null: no hold. */
  readonly hold: { readonly untilMs: number | null; readonly reason: string } | null
  /** The only release that is taken, or null. */
  readonly pinned: string | null
  /** Releases that are passed over. */
  readonly skipped: readonly string[]
  readonly labels: Readonly<Record<string, string>>
  readonly running: ReleaseView | null
  readonly previous: ReleaseView | null
  /** The release an upgrade is under way to. */
  readonly next: ReleaseView | null
  /** Bytes that come in now; null: none do. Absent: an earlier daemon answers. */
  readonly fetch?: FetchView | null
  /** Generation of the state in use. */
  readonly gen: string | null
  /**
   * What its check found when that generation was made, in one hash: the same on all nodes that
   * hold the same state. Null: the check gives no hashes, or the state began here.
   */
  readonly stateDigest: string | null
  /**
   * How the previous version would be had again: `code`: at once, with the state as it is;
   * `snapshot`: its state is made from what was written since; `none`: only with that left behind.
   */
  readonly wayBack: 'code' | 'snapshot' | 'none' | null
  /** What the rehearsal of the upgrade under way found; `unavailable` is never a pass. */
  readonly rehearsal: { readonly shadow: string; readonly phoneHome: string } | null
  readonly app: AppView | null
  /** This node as a treated one: since when the new version is in charge, and how it fares. */
  readonly treatment: TreatmentView | null
  /** The last time it started anew what runs, as a control; `kept`: it could not, and goes on. */
  readonly restarted: RestartedView | null
  readonly rollout: RolloutStatus | null
  /** Starts when that rollout has ended; null: none waits. Absent: an earlier daemon answers. */
  readonly queued?: QueuedView | null
  /**
   * `code`: what happened, as `NO_SPACE`; `reason`: the same by its finer name in the journal;
   * `retryMs`: when it is tried again by itself.
   */
  readonly quarantine: readonly {
    readonly release: string
    readonly why: string
    readonly code: string
    readonly reason?: string
    /** What is missing, with figures; absent: the reason says it all. */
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
  /** The worst of what stands, in the order of the exit numbers of `status`; null: all is well. */
  readonly worst: Code | null
  /** Eras that have begun or may begin, in their order. */
  readonly eras: readonly EraView[]
  readonly peers: number
  /** This clock against the median of the peers, in ms; null: too few peers. */
  readonly clockSkewMs: number | null
  /** Version of the daemon that answers. */
  readonly daemon: string
  /** `HOST:PORT#KEY` for `--peers` of others; null while it is not known or not fixed. */
  readonly address: string | null
  readonly pids: { readonly daemon: number; readonly launcher: number }
  /** Codes of alarms that stand, newest last. */
  readonly alarms: readonly string[]
}

/** How far the bytes of a release are. */
export interface FetchView {
  readonly release: string
  /** The way they come: `patch`, `chain`, `chunks`, `solid`; `index` while ways are compared. */
  readonly route: string
  /** Over the network, in this fetch, and how many it will be on this way. */
  readonly bytes: number
  readonly bytesNeeded: number
  /** Bytes per second, over the last five. */
  readonly rate: number
  readonly peers: number
  /** At that rate; null while nothing comes. */
  readonly msLeft: number | null
}

export interface EraView {
  readonly name: string
  readonly phase: EraPhase
  /** When it begins, or began; null: nobody has said yet. */
  readonly date: EraDate | null
  /** When it began here; null: it has not. */
  readonly begunMs: number | null
  /** Its date is there, and this clock is too far off to be believed. */
  readonly waitsForClock: boolean
  /** By the release that runs here; null: nobody knows. */
  readonly supported: boolean | null
  /** Share of the fleet that supports it, by weight, and how many nodes said so. */
  readonly sharePpm: number
  readonly voices: number
  /** What its date asks for; 0: it was forced. */
  readonly needPpm: number
}

export interface FreshnessView {
  /** `none`: the trust lists no beacon, so that freshness is its expiry alone. */
  readonly state: 'none' | 'fresh' | 'stale' | 'frozen' | 'expired'
  /** Age of the newest beacon that counts; null: none, or none heard yet. */
  readonly ageMs: number | null
  /** What beacons name and nobody gives. */
  readonly claim: {
    readonly code: string
    /** Labels of the beacons. */
    readonly by: readonly string[]
    /** More than half of the listed beacons say so: nothing is installed meanwhile. */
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

export interface TreatmentView {
  readonly release: string
  readonly startedMs: number
  readonly state: 'running' | 'failed'
  readonly tries: number
}

export interface AppView {
  readonly pid: number | null
  readonly restarts: number
  readonly lost: number
  /** How it is; absent: an earlier daemon answers, which does not say. */
  readonly health?: 'starting' | 'well' | 'unwell' | 'failing' | 'down'
  /** `STATUS` of its control stream, its own words; null: it says nothing. */
  readonly says?: string | null
}

/** What others than its signers say of a release; each null where nobody was asked. */
export interface AssentView {
  /** The first able nodes that tried it beside what they run. */
  readonly shadows: { readonly ok: number; readonly failed: number; readonly unable: number } | null
  /** Votes of operators by weight, of all weight that may vote, and how they stand in words. */
  readonly votes: {
    readonly yes: number
    readonly no: number
    readonly abstain: number
    readonly of: number
    /** Later votes count for nothing; unix ms. */
    readonly endMs: number
    readonly accepted: boolean
    readonly text: string
  } | null
  /** The one key outside of the trust that must endorse it. */
  readonly endorsement: { readonly given: boolean; readonly text: string } | null
}

export interface RolloutStatus extends Partial<AssentView> {
  readonly release: string
  readonly label: string
  readonly phase: string
  readonly stage: number
  readonly stages: number
  /** Share of the fleet that the stage reaches, in ppm. */
  readonly widthPpm: number
  readonly treated: number
  readonly good: number
  readonly failed: number
  readonly controls: number
  /** Evidence value of "worse than tolerated"; 100 halts. */
  readonly e: number
  readonly reasons: readonly string[]
}

/** A newer release that waits for the end of a rollout; its bytes are not fetched before. */
export interface QueuedView {
  readonly release: string
  readonly label: string
  /** Which rollout it waits for, and how long at least. */
  readonly text: string
}

export interface WhyView {
  readonly release: string | null
  readonly label: string
  readonly state: string
  readonly sentence: string
  /** The id of the first condition that is not met. */
  readonly first: string | null
  readonly conditions: readonly ConditionView[]
  /** Null where the release is not known here. */
  readonly place: PlaceView | null
  readonly nextAtMs: number | null
  /** A newer release that waits behind this one; absent: none does, or one was asked for. */
  readonly queued?: QueuedView
  /** What its operator can do, where waiting alone may not help. */
  readonly hint?: string
}

/** A condition of a decision, or one that this machine adds. */
export interface ConditionView extends Omit<Condition, 'id'> {
  readonly id: string
}

/** The place of this node in the order of a release, and what anybody needs to compute it again. */
export interface PlaceView {
  /** Share of the order that goes before, in ppm. */
  readonly ppm: number
  /** The place itself: eight bytes in hex. */
  readonly u: string
  /** Seed of the order, in hex. */
  readonly seed: string
  /** Reporting key of this node, in z32. */
  readonly nodeKey: string
  /** One entry per drawer; null: none was named, and whoever drafted the release chose the seed. */
  readonly proof: readonly DrawView[] | null
}

/** One drawer's share in the seed: her value, and the way from it to the root in the trust. */
export interface DrawView {
  readonly label: string
  /** In z32; value, path and root in hex. */
  readonly key: string
  readonly value: string
  readonly index: number
  readonly path: readonly string[]
  readonly root: string
}
