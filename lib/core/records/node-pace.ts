/**
 * The parts of a node's status from which a rollout's progress and remaining time are shown: what the node
 * still waits for, its traffic, how long an upgrade pauses its app, and its group in a cluster. A reading is
 * a number that shows the app's work, such as a block height; a rise is one increase of it.
 */

import { struct, type Infer } from './codec/codec.ts'
import { opt } from './codec/collections.ts'
import { bool, text, u8, uint } from './codec/primitives.ts'

/**
 * - `shadow`, `verify`: the shadow run or the release's `verify` command has yet to end.
 * - `peers`, `metrics`: `verify.peer`, or a reading with `bad`, has yet to pass.
 * - `requests`, `time`: the analysis needs more requests, or has them and needs more time.
 * - `idle`: there is nothing to measure, so the node only watches for crashes.
 * - `warm-up`: as `time`, but the version looks worse so far, as many do in their first minute.
 * - `doubt`: the version looks worse, without proof.
 * - `workers`: it is not yet known whether the workers do their jobs.
 */
export type AwaitedKind =
  | 'shadow'
  | 'verify'
  | 'peers'
  | 'metrics'
  | 'requests'
  | 'time'
  | 'warm-up'
  | 'idle'
  | 'doubt'
  | 'workers'

export type AwaitedEvidence = Infer<typeof awaitedEvidence>
const awaitedEvidence = struct({
  /** An `AwaitedKind`, or a kind added by a later version. */
  kind: text(16),
  /** The successful requests of users so far, and how many the next result needs. */
  requests: uint,
  needed: uint,
  leftMs: opt(uint)
})

/** How often a reading such as a block height rises. */
export type RisePace = Infer<typeof risePace>
const risePace = struct({
  name: text(64),
  /** The mean time between two rises, and the number of intervals in that mean: 0 if there are too few. */
  gapMs: uint,
  gaps: uint,
  /** The time between two readings. */
  intervalMs: uint,
  /** How many more rises the running version must show. The last must come after it has run for `fromMs`. */
  awaited: u8,
  fromMs: uint
})

/** What else sets the time that a node needs for an upgrade. */
export type NodeTiming = Infer<typeof nodeTiming>
export const nodeTiming = struct({
  /** The time since the running release began to serve, if an upgrade brought it. */
  runningMs: opt(uint),
  /** How long the last handover of this daemon took. */
  handoverMs: opt(uint),
  /** For a program with the library: the mean time between its windows with readings. */
  readingGapMs: opt(uint),
  rises: opt(risePace)
})

export type NodePace = Infer<typeof nodePace> & {
  /** Encoded as a separate field of the status. Nodes before 0.32.0 omit it. */
  readonly timing?: NodeTiming
}
export const nodePace = struct({
  /** The recent rate of successful requests, without health checks. */
  requestsPerHour: uint,
  awaits: opt(awaitedEvidence)
})

/** `NodeImpact` names a release by this many leading characters of its z-base-32 id. */
export const impactIdLength = 8

/** What the node counted while it was observing the last release that it upgraded to. */
export type NodeImpact = Infer<typeof nodeImpact>
const nodeImpact = struct({
  release: text(impactIdLength),
  /** The requests of users, and those of them that failed or had no answer within five seconds. */
  requests: uint,
  failed: uint,
  unanswered: uint,
  /** Unplanned exits of the main process. */
  crashes: uint,
  /** Whether the previous version has failed too. */
  hadOutage: bool
})

/** Measurements for people to read. No decision depends on them. */
export type NodeFigures = Infer<typeof nodeFigures>
export const nodeFigures = struct({
  /** The requests of about the last minute, and their latency in microseconds. */
  recent: opt(struct({ requests: uint, errors: uint, p95Us: opt(uint) })),
  /** The reading that `NodeTiming.rises` names. Only a private network gets `value`, with the node's name. */
  progress: opt(struct({ value: opt(uint), sinceRiseMs: opt(uint) })),
  impact: opt(nodeImpact)
})

/** `NodePause.last` names a release by this many leading characters of its z-base-32 id. */
export const pauseIdLength = 8

export type NodePause = Infer<typeof nodePause>
export const nodePause = struct({
  /** Whether an upgrade must stop the running version before the next one starts. */
  stopsFirst: bool,
  /** The expected downtime: this version's last pause, or else its start time. Null if neither is known. */
  expectedMs: opt(uint),
  /** The longest pause of the last release that needed one, or of its rollback. */
  last: opt(struct({ release: text(pauseIdLength), ms: uint }))
})

/** The nodes of which at most `handover.maxUnavailable` may be down at once. For display only. */
export type NodeGroup = {
  /** The digest of its value of the `groupBy` label in hex, or empty for the whole channel. */
  readonly id: string
  /** Including the node itself, and members that are offline. */
  readonly members: number
  readonly maxUnavailable: number
}
