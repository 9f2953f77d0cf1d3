import type { ParamValue } from '../records/ota-json/types.ts'
import type { EraPhase } from '../rollout/eras/step.ts'

/** A release as an app sees it; ids are z32 text. */
export interface ReleaseInfo {
  readonly id: string
  readonly channel: string
  /** Order within the channel: epoch first, then seq. `label` is for people only. */
  readonly epoch: number
  readonly seq: number
  readonly label: string
  readonly notes: string
  readonly kind: 'params' | 'code' | 'stateful'
  /** Size of the files for this platform, or null if the release has none for it. */
  readonly bytes: number | null
}

/** A release was admitted: it meets its quorum under the current trust. Not yet your turn. */
interface ReleaseEvent {
  readonly tag: 'release'
  readonly release: ReleaseInfo
}

/** A node at this place in the order may install the release now. */
interface TurnEvent {
  readonly tag: 'turn'
  readonly release: ReleaseInfo
  /** Nothing was said to run yet, so this is a first install, outside the plan. */
  readonly first: boolean
}

/** Every file of the release is in the folder, checked against the signed tree digest. */
interface FetchedEvent {
  readonly tag: 'fetched'
  readonly release: ReleaseInfo
  readonly folder: string
}

/** Bytes of a release come in; told about once a second, and at the last block. */
interface ProgressEvent {
  readonly tag: 'progress'
  readonly release: ReleaseInfo
  /** Bytes that came over the network, and how many it will be on the way that is taken. */
  readonly bytes: number
  readonly bytesNeeded: number
  /** Bytes per second, over the last five. */
  readonly rate: number
  readonly peers: number
  /** At that rate; null while nothing comes. */
  readonly msLeft: number | null
}

/** Nobody may start the release: the fleet halted it, or a quorum aborted it. */
interface HaltedEvent {
  readonly tag: 'halted'
  readonly release: ReleaseInfo
  /** The app said that it runs this release, and should go back to the one before. */
  readonly undo: boolean
  /** With `undo`: the id of the one before. */
  readonly back: string | null
}

/** How far the news of this node can be trusted to be the newest. */
export interface Freshness {
  /** `none`: the network lists no beacon, and nothing but the expiry of its trust is known. */
  readonly state: 'none' | 'fresh' | 'stale' | 'frozen'
  /** Age of the newest beacon in ms; null: none was heard yet, or there is none. */
  readonly ageMs: number | null
  /** Most beacons name statements that no peer shows: no turn is told meanwhile. */
  readonly withheld: boolean
}

/** The state of freshness changed. Stale or frozen, nothing that runs is touched. */
interface FreshnessEvent {
  readonly tag: 'freshness'
  readonly freshness: Freshness
}

/** Brakes began or ceased to act on a release: its rollout stands still meanwhile. */
interface BrakeEvent {
  readonly tag: 'brake'
  readonly release: ReleaseInfo
  /** When they stop acting if nothing else happens, unix ms; null: they act no more. */
  readonly untilMs: number | null
}

/** Builders said something new about a release for this platform. */
interface AttestedEvent {
  readonly tag: 'attested'
  readonly release: ReleaseInfo
  /** Organisations that built the signed tree, each once. */
  readonly organisations: readonly string[]
  /** A builder got another tree, and no resume has lifted that: nobody starts the release. */
  readonly disputed: boolean
}

/** A connected peer. Whatever the verdict, it is given statements and bytes. */
export interface PeerInfo {
  /** Key of its connections, z32: the `remotePublicKey` of the stream. */
  readonly key: string
  /** What it says it runs; null: nothing, or it does not say. */
  readonly running: {
    readonly channel: string
    readonly epoch: number
    readonly seq: number
  } | null
  /**
   * `behind`: older than what the fleet has completed. `ahead`: newer than anything heard of here,
   * as of who has just upgraded. `unadmitted`: never signed by a quorum; not listened to.
   */
  readonly verdict: 'none' | 'current' | 'behind' | 'ahead' | 'unadmitted'
}

/** A peer came with a release worth a word, or changed it. An app may refuse to talk to it. */
interface PeerEvent {
  readonly tag: 'peer'
  readonly peer: PeerInfo
}

/** An era: behaviour that every node of the network switches at one moment. */
export interface EraInfo {
  readonly name: string
  /** `active`: it has begun, and never ends. The others are named in docs/eras.md. */
  readonly phase: EraPhase
  /** When it begins: `time:N` in unix ms, or a counter as `height:N`; null: nobody has said. */
  readonly date: string | null
  /** It is among the `eras` of the options. */
  readonly supported: boolean
}

/** An era was announced, dated, or began: with phase `active` switch to its behaviour now. */
interface EraEvent {
  readonly tag: 'era'
  readonly era: EraInfo
}

/** Operators vote on a release that asks for it; told at each change. */
interface VotesEvent {
  readonly tag: 'votes'
  readonly release: ReleaseInfo
  /** Weight for it, against it, and of all that may vote. */
  readonly yes: number
  readonly no: number
  readonly of: number
  /** Later votes count for nothing; unix ms. */
  readonly untilMs: number
  /** `short`: closed, and too few were for it. */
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

/** Why a release failed here: it ended by itself, was unwell, or could not take over the data. */
export type FailureCause = 'crash' | 'health' | 'migration'

export interface FetchOptions {
  readonly signal?: AbortSignal
  /** Folders with earlier releases, whose files and chunks need not be fetched again. */
  readonly reuse?: readonly string[]
}

/** One network, followed. Iterating gives each event from the moment the iteration began. */
export interface Subscription extends AsyncIterable<SubscriptionEvent> {
  /** The network id, z32. */
  readonly network: string
  /** Settles when statements are read and the swarm is joined, or rejects with `OtaError`. */
  ready(): Promise<void>
  /** Calls `listener` at each such event; the returned function ends that. */
  on<T extends SubscriptionEventTag>(
    tag: T,
    listener: (event: SubscriptionEventOf<T>) => void
  ): () => void
  /** Settles with the next such event, and rejects if the subscription ends before. */
  once<T extends SubscriptionEventTag>(tag: T): Promise<SubscriptionEventOf<T>>
  /** Admitted releases of the channel, newest first. */
  releases(): readonly ReleaseInfo[]
  /**
   * Parameters of the release that runs (`running`), by name: its own, else those in force before,
   * else defaults. Empty for a release that was not fetched here, or declares none.
   */
  params(): Readonly<Record<string, ParamValue>>
  /** Who is connected, and what runs there; none before `ready()`. */
  peers(): readonly PeerInfo[]
  /** Eras that have begun or may begin, in that order. */
  eras(): readonly EraInfo[]
  /** Tells a counter that eras may be dated by, as the height of a block about to be handled. */
  count(counter: string, value: number): void
  /**
   * Votes on a release that asks for votes, for the slot of this program; a later vote replaces an
   * earlier one. False: exactly this was said before. Rejects with `NOTHING_TO_DO` (no vote is
   * asked for), `NOT_ELIGIBLE` (no slot that may vote), `VOTE_CLOSED`.
   */
  vote(release: string, choice: VoteChoice, reason?: string): Promise<boolean>
  /** How fresh the news is now; `none` before `ready()`. */
  freshness(): Freshness
  /**
   * Brings the files of a release into `folder`, which must not exist yet. All of them are checked
   * before the folder appears. Rejects with `OtaError`: `NOT_ELIGIBLE` (none for this platform),
   * `THRESHOLD_NOT_MET`, `NO_PEERS`, `TIMEOUT`, `HASH_MISMATCH` and their like.
   */
  fetch(release: string, folder: string, options?: FetchOptions): Promise<void>
  /** Says what the app runs now; kept over restarts. Turns are judged from there. */
  running(release: string | null): void
  /** The id of what the app said last that it runs, also before a restart; null: nothing yet. */
  runs(): string | null
  /**
   * Says that a release failed here. Its turn is not told again, but for the one retry that a small
   * fleet grants; if the app ran it, it counts as back on the one before. A program with an invite
   * tells the fleet, which halts a release that fails too often.
   */
  failed(release: string, cause: FailureCause): void
  /**
   * Ends all connections and opens none until `resume`, for a device that goes to sleep or saves
   * power. With an own swarm only the topic is left: its connections are the app's.
   */
  suspend(): Promise<void>
  /** Finds its peers again, at once. */
  resume(): Promise<void>
  /** Leaves the network. What the app handed in stays open. Calling it twice is fine. */
  close(): Promise<void>
}

/** A corestore of the app. Upswell opens sessions in it and never closes it. */
export interface OwnStore {
  session(): object
  replicate(stream: object): unknown
}

/** A hyperswarm of the app. Upswell joins its topic on it, leaves it, and never destroys it. */
export interface OwnSwarm {
  readonly connections: Iterable<object>
  join(topic: Uint8Array, options?: object): object
  on(event: 'connection', listener: (connection: object) => void): unknown
  off(event: 'connection', listener: (connection: object) => void): unknown
}

export interface SubscribeOptions {
  /** The network id, or a join string `network@version:trustId` with a checkpoint. */
  readonly network: string
  /** Where statements and keys of this node are kept; made if it is not there. */
  readonly folder: string
  /** Default `stable`. */
  readonly channel?: string
  /** Default: that of this process, as in `linux-x64`. */
  readonly platform?: string
  /** The release the app runs, if it never said so before. */
  readonly running?: string
  /**
   * The text of an invite file (`ota-publish invite`). With one this program is a member: it takes
   * its turn in every plan, and how it fares is measured. Without, it follows what others found.
   */
  readonly invite?: string
  /** Slot of the invite, from 0. Default: one by dice; two programs in one slot are not counted. */
  readonly slot?: number
  /** Names of the eras that this program can live in. */
  readonly eras?: readonly string[]
  /** An own corestore; without one a store is kept in `folder`. */
  readonly store?: OwnStore
  /** An own hyperswarm; `peers`, `bootstrap`, `host` and `port` are then the app's own matter. */
  readonly swarm?: OwnSwarm
  /** `HOST:PORT#KEY` of peers that are always dialled. */
  readonly peers?: readonly string[]
  /** `HOST:PORT` of DHT entries in place of the public ones; an empty list: `peers` alone. */
  readonly bootstrap?: readonly string[]
  /** Address to bind; on a loopback address nothing leaves the machine. Default: all. */
  readonly host?: string
  /** UDP port. Default: any. */
  readonly port?: number
  /** Ends the subscription when aborted. */
  readonly signal?: AbortSignal
  /** Hears what happens inside, one event name with its facts. */
  readonly log?: (event: string, facts?: object) => void
}
