/** Public types of `subscribe()`. */
import type { BootstrapNodes, RuntimeAbortSignal } from '../../core/base/option-types.ts'
import type { ParamValue } from '../../core/records/ota-json/params.ts'
import type { EraPhase } from '../../core/rollout/eras/state-machine.ts'

/** A release. Ids are z32 strings. */
export interface ReleaseInfo {
  readonly id: string
  readonly channel: string
  /** Releases in a channel are ordered by `epoch`, then `seq`. `label` is for display only. */
  readonly epoch: number
  readonly seq: number
  readonly label: string
  readonly notes: string
  readonly kind: 'params' | 'code' | 'stateful'
  /** Size of the files for this platform, or null if the release has none for it. */
  readonly bytes: number | null
}

/** The notes of a release that an update passes over. */
export type ReleaseNotes = Pick<ReleaseInfo, 'label' | 'notes'>

/** A requirement of a release that this installation does not meet. */
export type Incompatibility = {
  readonly release: ReleaseInfo
  /** The key of `requires` in the release's `ota.json`. `daemon` is the version of Upswell. */
  readonly requirement: 'installer' | 'daemon' | 'node' | 'os' | 'arch'
  readonly needs: string
  /** Empty if the launcher states no version. */
  readonly has: string
}

/** What a program may want to tell its user. Upswell does not act on it. */
export type Notices = {
  /** There is an update, and the running version is below a floor, or the update is a hotfix or a rollback. */
  readonly required?: 'floor' | 'hotfix' | 'rollback'
  /** The newest release cannot run here. */
  readonly incompatible?: Incompatibility
}

/** A release met its signature threshold. Wait for `turn` before installing it. */
interface ReleaseEvent {
  readonly tag: 'release'
  readonly release: ReleaseInfo
  /** Set if it cannot run here, and so gets no `turn`. */
  readonly incompatible?: Incompatibility
}

/** The rollout has reached this node, which may now install the release. */
interface TurnEvent extends Pick<Notices, 'required'> {
  readonly tag: 'turn'
  readonly release: ReleaseInfo
  /** No release is running yet, so this first install bypasses the rollout plan. */
  readonly first: boolean
  /** Why the node may install it now, such as `turn` or `completed`. Later versions may add names. */
  readonly ground?: string
}

/** Every file of the release is in the folder, checked against the signed tree digest. */
interface FetchedEvent {
  readonly tag: 'fetched'
  readonly release: ReleaseInfo
  readonly folder: string
}

/** Download progress, emitted about once a second and on completion. */
interface ProgressEvent {
  readonly tag: 'progress'
  readonly release: ReleaseInfo
  /** Bytes received so far, out of `bytesNeeded` for the chosen download strategy. */
  readonly bytes: number
  readonly bytesNeeded: number
  /** Bytes per second over the last five seconds. */
  readonly rate: number
  readonly peers: number
  /** Estimated time remaining; null while stalled. */
  readonly msLeft: number | null
}

/**
 * The release must not be started: the fleet halted it or a quorum aborted it. Also emitted if it
 * made the app's own metrics worse, in which case a second `turn` may follow, to rule out an outage.
 */
interface HaltedEvent {
  readonly tag: 'halted'
  readonly release: ReleaseInfo
  /** The app is running this release and should roll back. */
  readonly undo: boolean
  /** With `undo`, the id of the previous release. */
  readonly back: string | null
}

/** How up to date this node's view of the network is. */
export interface Freshness {
  /** `none`: the network lists no beacon, so only the trust's expiry applies. */
  readonly state: 'none' | 'fresh' | 'stale' | 'frozen'
  /** Age of the newest beacon; null if none was received. */
  readonly ageMs: number | null
  /** Most beacons announce statements that no peer provides. No `turn` is emitted meanwhile. */
  readonly withheld: boolean
}

/** Freshness changed. The running release is never affected. */
interface FreshnessEvent {
  readonly tag: 'freshness'
  readonly freshness: Freshness
}

/** Brakes paused a release's rollout, or stopped doing so. */
interface BrakeEvent {
  readonly tag: 'brake'
  readonly release: ReleaseInfo
  /** When the brakes expire (unix ms); null if they no longer apply. */
  readonly untilMs: number | null
}

/** A release's attestations for this platform changed. */
interface AttestedEvent {
  readonly tag: 'attested'
  readonly release: ReleaseInfo
  /** The distinct organisations that reproduced the signed tree. */
  readonly organisations: readonly string[]
  /** A builder produced a different tree, which blocks the release until a resume. */
  readonly disputed: boolean
}

/** A connected peer. It is served statements and data regardless of its verdict. */
export interface PeerInfo {
  /** The connection's `remotePublicKey`, in z32. */
  readonly key: string
  /** The release it reports running, or null. */
  readonly running: {
    readonly channel: string
    readonly epoch: number
    readonly seq: number
  } | null
  /**
   * `behind`: older than the last completed rollout. `ahead`: newer than any release known here, as
   * after a recent upgrade. `unadmitted`: not signed by a quorum; the peer is ignored.
   */
  readonly verdict: 'none' | 'current' | 'behind' | 'ahead' | 'unadmitted'
}

/** A peer's verdict became known or changed. The app may use it to refuse the peer. */
interface PeerEvent {
  readonly tag: 'peer'
  readonly peer: PeerInfo
}

/** A behaviour change that every node in the network makes at the same time. */
export interface EraInfo {
  readonly name: string
  /** `active` is permanent. See docs/reference/eras.md for the other phases. */
  readonly phase: EraPhase
  /** When it begins: `time:N` (unix ms) or a counter such as `height:N`; null if unscheduled. */
  readonly date: string | null
  /** Whether it is listed in the `eras` option. */
  readonly supported: boolean
}

/** An era was announced, scheduled or activated. Switch behaviour when its phase is `active`. */
interface EraEvent {
  readonly tag: 'era'
  readonly era: EraInfo
}

/** The vote tally changed for a release that requires votes. */
interface VotesEvent {
  readonly tag: 'votes'
  readonly release: ReleaseInfo
  /** Vote weights. `of` is the total eligible weight. */
  readonly yes: number
  readonly no: number
  readonly of: number
  /** The voting deadline, in unix ms. */
  readonly untilMs: number
  /** `short`: voting closed with too few in favour. */
  readonly result: 'open' | 'accepted' | 'refused' | 'short'
}

export type VoteChoice = 'yes' | 'no' | 'abstain'

export type SubscriptionEvent =
  | ReleaseEvent
  | TurnEvent
  | ProgressEvent
  | FetchedEvent
  | HaltedEvent
  | FreshnessEvent
  | BrakeEvent
  | AttestedEvent
  | PeerEvent
  | EraEvent
  | VotesEvent
export type SubscriptionEventTag = SubscriptionEvent['tag']
export type SubscriptionEventOf<T extends SubscriptionEventTag> = Extract<
  SubscriptionEvent,
  { readonly tag: T }
>

/** Why a release failed: it exited, was unhealthy, or could not migrate its data. */
export type FailureCause = 'crash' | 'health' | 'migration'

export interface FetchOptions {
  readonly signal?: RuntimeAbortSignal
  /** Folders with earlier releases, whose files and chunks need not be fetched again. */
  readonly reuse?: readonly string[]
}

/** A subscription to one network. Iterate it to receive events. */
export interface Subscription extends AsyncIterable<SubscriptionEvent> {
  /** The network id, z32. */
  readonly network: string
  /**
   * Resolves once stored statements are loaded and the swarm is joined. Rejects with `OtaError`.
   */
  ready(): Promise<void>
  /** Adds a listener. Returns a function that removes it. */
  on<T extends SubscriptionEventTag>(
    tag: T,
    listener: (event: SubscriptionEventOf<T>) => void
  ): () => void
  /** Resolves to the next event with this tag. Rejects if the subscription ends first. */
  once<T extends SubscriptionEventTag>(tag: T): Promise<SubscriptionEventOf<T>>
  /** Admitted releases of the channel, newest first. */
  releases(): readonly ReleaseInfo[]
  /**
   * The running release's parameters: its own values, else the previous ones, else defaults. Empty
   * if the release declares none or was not fetched by this subscription.
   */
  params(): Readonly<Record<string, ParamValue>>
  /** The connected peers; empty before `ready()`. */
  peers(): readonly PeerInfo[]
  /** Active and upcoming eras, in order. */
  eras(): readonly EraInfo[]
  /** Reports a counter that can activate eras, such as the height of the next block. */
  count(counter: string, value: number): void
  /**
   * Votes on a release, replacing any earlier vote. Returns false if the vote is unchanged. Rejects
   * with `NOTHING_TO_DO` (no vote required), `NOT_ELIGIBLE` (no voting slot) or `VOTE_CLOSED`.
   */
  vote(release: string, choice: VoteChoice, reason?: string): Promise<boolean>
  /** The current freshness; `none` before `ready()`. */
  freshness(): Freshness
  /**
   * Downloads a release into `folder`, which appears only after every file is verified. It may
   * already hold an unmodified release, which is replaced. An interrupted download resumes.
   * Rejects with an `OtaError` such as `NOT_ELIGIBLE` (no artifact for this platform),
   * `THRESHOLD_NOT_MET`, `NO_PEERS`, `TIMEOUT` or `HASH_MISMATCH`. If the validation command of a
   * data release fails, it reports the release as failed and rejects with `HEALTH_FAILED`. A
   * fetch that follows a `turn` rejects with `HALTED` or `HELD` if the rollout has stopped meanwhile,
   * and with `NOT_ELIGIBLE` if this machine lacks a requirement. After
   * an abort or `close`, a pending call rejects with the abort reason (by default an `AbortError`).
   */
  fetch(release: string, folder: string, options?: FetchOptions): Promise<void>
  /** Records the release that the app is running. It is persisted and determines future turns. */
  running(release: string | null): void
  /** The id last passed to `running`, even before a restart; null if none. */
  runs(): string | null
  /**
   * Reports that a release failed. It gets one more `turn` if the plan asks for that or the
   * rollout completes, and others after a resume. If it was running, the app is assumed to
   * be back on the previous release. A member's failure is published, and enough failures halt the
   * rollout. The signers can read `message` if failures are shared; see `shareFailures`.
   */
  failed(release: string, cause: FailureCause, message?: unknown): void
  /**
   * Records a reading of `errors` or of a plan's metric for the running release. If a metric is worse
   * after an upgrade, `halted` asks the app to go back. Throws `USAGE` for an invalid name.
   */
  metric(name: string, value: number): void
  /** Whether an update is required, or cannot run here, as of the last decision. */
  notices(): Notices
  /**
   * Disconnects until `resume`, for example while a device sleeps. With the `swarm` option, only
   * leaves the topic and keeps the app's connections open.
   */
  suspend(): Promise<void>
  /** Reconnects immediately. If `port` is taken, throws `CONFIG_INVALID` and stays suspended. */
  resume(): Promise<void>
  /** Leaves the network. A store or swarm supplied by the app stays open. Idempotent. */
  close(): Promise<void>
}

/** The app's corestore. Upswell opens sessions on it and never closes it. */
export interface OwnStore {
  ready?(): Promise<unknown>
  session(): object
  replicate(stream: object): unknown
}

/** The app's hyperswarm. Upswell joins and leaves its own topic and never destroys the swarm. */
export interface OwnSwarm {
  readonly connections: Iterable<object>
  join(topic: Uint8Array, options?: object): object
  on(event: 'connection', listener: (connection: object) => void): unknown
  off(event: 'connection', listener: (connection: object) => void): unknown
}

export interface SubscribeOptions {
  /** The network id, or a join string `network@version:trustId` with a checkpoint. */
  readonly network: string
  /** Directory for this node's statements and keys. Created if missing. */
  readonly folder: string
  /** Default `stable`. */
  readonly channel?: string
  /** After a change of `channel`, true takes that channel's release even if its version is lower. */
  readonly allowDowngrade?: boolean
  /**
   * Whether a release that has failed here gets one more attempt once its rollout has completed.
   * Default: true.
   */
  readonly retryFailed?: boolean
  /** Default: the current platform, such as `linux-x64`. */
  readonly platform?: string
  /** The version of the program's installer, such as `2.0.0`, for `requires.installer`. */
  readonly installer?: string
  /** The running release, used only if none has been recorded. */
  readonly running?: string
  /**
   * The text of an invite file (`ota-publish invite`). It makes this program a member that takes
   * part in rollout stages and reports results. Without one, it follows the members' results.
   * An open network needs no invite.
   */
  readonly invite?: string
  /** The invite slot, from 0. Default: random. Programs that share a slot are not counted. */
  readonly slot?: number
  /** Shown by `ota-publish nodes`, and readable by every peer. Default: anonymous. */
  readonly name?: string
  /** Shown next to the name. They do not affect rollouts. */
  readonly labels?: Readonly<Record<string, string>>
  /** False stops this program from gossiping its status. */
  readonly shareStatus?: boolean
  /**
   * Whether the signers may read this program's failure messages, which are encrypted for them.
   * Default: only in a private network, unless `shareStatus` is false.
   */
  readonly shareFailures?: boolean
  /** False skips the validation command of data releases. */
  readonly runValidation?: boolean
  /**
   * True accepts data releases with an `activate` command, which the library never runs: the
   * program must reload the service itself. By default they are refused with `NOT_ELIGIBLE`.
   */
  readonly ignoreActivate?: boolean
  /** Names of the eras that this program supports. */
  readonly eras?: readonly string[]
  /** An existing corestore, of which Upswell replicates only its own cores. Default: a new one in `folder`. */
  readonly store?: OwnStore
  /**
   * An existing hyperswarm. The app then manages `peers`, `bootstrap`, `host` and `port` itself,
   * and its own protocol must use Protomux.
   */
  readonly swarm?: OwnSwarm
  /** `HOST:PORT#KEY` or `tcp://HOST:PORT#KEY` of peers that are always dialled. */
  readonly peers?: readonly string[]
  /** DHT nodes to replace the public ones, as `HOST:PORT` or objects. Empty or `'none'`: use only `peers`. */
  readonly bootstrap?: BootstrapNodes
  /** Address to bind; on a loopback address nothing leaves the machine. Default: all. */
  readonly host?: string
  /** UDP port. Default: any. */
  readonly port?: number
  /** Ends the subscription when aborted. */
  readonly signal?: RuntimeAbortSignal
  /** Receives internal log events. */
  readonly log?: (event: string, facts?: object) => void
}
