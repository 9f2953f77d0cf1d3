/**
 * What a node's status says about its part in a rollout: what sets its pace, how long an upgrade pauses
 * its app, and its group in a cluster.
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
  /** The mean time between two rises, and the gaps behind that mean: 0 if they are too few. */
  gapMs: uint,
  gaps: uint,
  /** The time between two readings. */
  intervalMs: uint,
  /** The rises that the running version has yet to show, and the age from which the last one counts. */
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
  /** It has an extension of its own. Nodes before 0.32.0 omit it. */
  readonly timing?: NodeTiming
}
export const nodePace = struct({
  /** The recent rate of successful requests, without health checks. */
  requestsPerHour: uint,
  awaits: opt(awaitedEvidence)
})

/** The length of the start of a release's id, in z32, by which a report's impact names it. */
export const impactIdLength = 8

/** What a node has counted with the last release that it has upgraded to, until it stopped watching that. */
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
  /** Of the reading that the timing's `rises` names. Anyone can read a status, so `value` needs `"progress": true`. */
  progress: opt(struct({ value: opt(uint), sinceRiseMs: opt(uint) })),
  impact: opt(nodeImpact)
})

/** The length of the start of a release's id, in z32, by which `last` names it. */
export const pauseIdLength = 8

export type NodePause = Infer<typeof nodePause>
export const nodePause = struct({
  /** The running version would have to stop before another like it starts. */
  stopsFirst: bool,
  /** How long that would take: its own pause, or else its start. Null if the daemon saw neither. */
  expectedMs: opt(uint),
  /** The longest pause of the last release that needed one, or of its rollback. */
  last: opt(struct({ release: text(pauseIdLength), ms: uint }))
})

/**
 * The group in which a node keeps `handover.maxUnavailable`. It is for display only. The browser
 * code shares this file, so it has no imports.
 */
export type NodeGroup = {
  /** The digest of its value of the `groupBy` label in hex, or empty for the whole channel. */
  readonly id: string
  /** Including the node itself, and members that are offline. */
  readonly members: number
  readonly maxUnavailable: number
}
