/**
 * The JSON of `ota-publish nodes` and the dashboard. Ids are z32 strings. The browser code shares
 * this file, so it imports only types.
 */
import type { Outlook, Problem } from '../../core/problems/problem.ts'
import type { NodeFaults } from '../../core/records/node-faults.ts'
import type { RunningProcesses } from '../../core/records/process-status.ts'
import type { NodeFigures, NodeGroup, NodePace, NodePause } from '../../core/records/node-pace.ts'
import type { Observation } from '../../core/records/observation.ts'
import type { ProcessChecks } from '../../core/records/process-checks.ts'
import type { StatusReason } from '../../core/records/status-reason.ts'

export type Rates = {
  readonly requests: number
  readonly errors: number
  readonly p50Ms: number | null
  readonly p95Ms: number | null
}

export type Comparison = { readonly old: Rates; readonly new: Rates }

export type NodeRow = {
  readonly key: string
  /** The start of the key if the node is anonymous. */
  readonly name: string
  /** Labels of the invite replace the node's own. */
  readonly labels: Readonly<Record<string, string>>
  readonly kind: 'daemon' | 'library' | null
  /** Whether its evidence counts in rollouts. */
  readonly member: boolean
  /** Set if it is no member because it was revoked, or says so or that its invite has ended. */
  readonly revoked?: true
  /** Set if it has no invite in a public network. */
  readonly follower?: true
  /** Set if it does not send its failures to the signers. */
  readonly withholdsFailures?: true
  /** Whether a program with the library records the metric `errors`. Older ones do not say. */
  readonly recordsErrors?: boolean
  readonly channel: string | null
  /** The running release and its label. */
  readonly release: string | null
  readonly version: string | null
  /** The release that `state` and `reason` refer to. */
  readonly target: string | null
  /** As reported, `offline` if it does not answer, or `unknown`. */
  readonly state: string
  /** Set in the first seconds of a connection, until the node has answered. */
  readonly unconfirmed?: true
  /** What it last reported, if it has shut down since, or that is too old to be its `state`. */
  readonly lastState?: string
  /** For a server that does not answer: whether it was shut down in order. Absent if unknown. */
  readonly departure?: 'stopped' | 'lost'
  /** Time since the node was last heard from. */
  readonly ageMs: number
  readonly reason: StatusReason | null
  readonly rates: (Comparison & { readonly release: string }) | null
  /** The rollout's phase as this node sees it. */
  readonly rollout: { readonly release: string; readonly phase: string } | null
  /** What the node finds wrong with itself. Absent if nothing, or if its report is too old. */
  readonly faults?: NodeFaults
  /** Its workers and scheduled jobs, of any release. */
  readonly processes?: RunningProcesses
  /** Its traffic, and what its analysis awaits. Absent for older nodes, or if the report is too old. */
  readonly pace?: NodePace
  /** Its measurements, as of its last report. Absent for libraries and nodes before 0.35.0. */
  readonly figures?: NodeFigures
  /** How long upgrades keep its clients waiting. Absent for older nodes, or if the report is too old. */
  readonly pause?: NodePause
  /** What it has last seen of its app. Present during a rollout or a fault, unless the node or the report is too old. */
  readonly observation?: Observation
  /** The state of its variables, and the first eight bytes in hex of the newest changes that its app has. */
  readonly variables?: { readonly state: string; readonly changes: readonly string[] }
  /** Absent without `handover.maxUnavailable`, for older nodes, or if the report is too old. */
  readonly group?: NodeGroup
  /** What has judged each process of its release. Absent for older nodes. */
  readonly checks?: readonly ProcessChecks[]
  /** Faults, reason and rates in one line. */
  readonly detail: string
  /** Present if the node still has its invite file: `detail` without that note. */
  readonly detailWithoutInvite?: string
}

/** Why a node does not count as serving: it has no working app, was shut down, does not answer, or has yet to. */
export type Absence = 'down' | 'stopped' | 'offline' | 'unknown'

/** How many nodes serve now, on any release, and why the others do not. In a sample, these are estimates. */
export type Serving = Readonly<Record<Absence | 'nodes' | 'serving', number>> & {
  readonly tone: Tone
  readonly text: string
}

/** What a view is based on. */
export type Coverage = {
  readonly atMs: number
  readonly peers: number
  /** Set if there is no peer because those that answered refused the connection. */
  readonly isRefused?: true
  /** Age of the newest report of any node; null without one. */
  readonly ageMs: number | null
  /** Whether the nodes are a random sample. `total` is then an estimate. */
  readonly sample: boolean
  readonly total: number
}

export type NodeList = Coverage & { readonly nodes: readonly NodeRow[] }

export type Stage = {
  /** How much of the fleet is upgraded by its end. */
  readonly reach: string
  readonly durationMs: number
  readonly state: 'done' | 'current' | 'pending'
  /** How much of the current stage is done, between 0 and 1. */
  readonly share?: number
}

/** The colour that a view gives to a state. */
export type Tone = 'good' | 'busy' | 'warn' | 'bad' | 'muted'

export type HeadlineState =
  | 'not started'
  | 'testing'
  | 'installing'
  | 'rolling out'
  | 'observing'
  | 'planned switch'
  | 'retrying'
  | 'outage'
  | 'blocked'
  | 'stalled'
  | 'failing'
  | 'halting'
  | 'halted'
  | 'failed'
  | 'rejected'
  | 'aborted'
  | 'completed'
  | 'replaced'
  | 'unknown'

/** Where a rollout stands, for people. The texts quote nodes, so escape them for a terminal. */
export type Headline = {
  readonly state: HeadlineState
  readonly tone: Tone
  /** What has been found against the release and where, or why it was aborted. */
  readonly reason: string | null
  /** A sentence with the label, the state and the reason, without a full stop. */
  readonly text: string
}

export type RowState =
  | 'running'
  | 'downloading'
  | 'testing'
  | 'upgrading'
  | 'measuring'
  | 'failing'
  | 'rolling back'
  | 'rolled back'
  | 'not upgraded'
  | 'held'
  | 'down'
  | 'no app'
  | 'shut down'
  | 'offline'
  | 'unknown'

/** A node's part in a rollout. The texts quote the node, so escape them for a terminal. */
export type RolloutRow = {
  readonly key: string
  /** With the start of the key if another node has the same name. */
  readonly name: string
  readonly version: string | null
  readonly state: RowState
  readonly tone: Tone
  /** Whether it is a canary or an exception, which a view of a large fleet still shows. */
  readonly isNotable: boolean
  /** Such as `errors` with `0.1 → 33.0 %`: before the release and with it, or else only now. */
  readonly figures: readonly { readonly name: string; readonly text: string }[]
  /** What it waits for, or when it was last seen. */
  readonly note: string
}

/** What the nodes have counted while they ran a release. */
export type Impact = {
  /** The nodes that have run it, and those of them that have left it. */
  readonly nodes: number
  readonly wentBack: number
  readonly requests: number
  readonly failed: number
  /** The requests that had no answer within five seconds, and an estimate of those in a handover's pause. */
  readonly delayed: number
  readonly crashes: number
  /** Whether the previous version has failed too on any node. */
  readonly hadOutage: boolean
  readonly text: string
}

/** In a sample, the counts are estimates. The texts quote nodes, so escape them for a terminal. */
export type FollowerSummary = {
  readonly total: number
  /** The most common versions, as last reported. Null stands for no release. */
  readonly versions: readonly { readonly version: string | null; readonly count: number }[]
  readonly offline: number
  /** The followers on which the channel's current release has failed. */
  readonly failed: number
  readonly text: string
  /** Those failures and their most common reason, or null. */
  readonly hint: string | null
}

/**
 * A part of a rollout's summary. The `verdict` comes first, and a `note` says what was not checked. The
 * outlook comes last: as `advice` if the rollout needs a person, and otherwise as `awaited`.
 */
export type Clause = {
  readonly kind: 'verdict' | 'awaited' | 'advice' | 'note'
  readonly text: string
}

/** The one description of a rollout. The commands, the dashboard and the webhook only render it. */
export type RolloutSummary = {
  readonly channel: string
  readonly release: string
  readonly label: string
  readonly state: string
  /** The channel's nodes that serve now, on any release. */
  readonly serving: Serving
  readonly headline: Headline
  /** The channel's members, or all its nodes if it has none. Exceptions and canaries come first. */
  readonly rows: readonly RolloutRow[]
  /** Absent until a node has run the release. */
  readonly impact?: Impact
  /** Whether it goes on by itself. Absent once it has completed or was aborted, and without a peer. */
  readonly outlook?: Outlook
  /** `clauses` as one sentence. */
  readonly summary: string
  readonly clauses: readonly Clause[]
  readonly stages: readonly Stage[]
  /** Estimated time to completion; null unless the rollout is advancing at a pace that is known. */
  readonly leftMs: number | null
  /** The longer estimate without traffic, or the same once the nodes have reported theirs. */
  readonly idleLeftMs?: number | null
  /** The evidence that the rollout is waiting for, by node, if the nodes say so. */
  readonly awaited?: string
  /** The channel's release that new nodes install, and the number of nodes that run it. */
  readonly inService?: {
    readonly release: string
    readonly label: string
    readonly running: number
    readonly offline?: number
    readonly down?: number
  } | null
  readonly nodes: number
  readonly running: number
  /** How many of `running` do not answer, and ran the release when they last did. Absent if none. */
  readonly offline?: number
  /** How many of `running` have the release installed, but no working app. Absent if none. */
  readonly down?: number
  /** What has judged each process on the nodes that run the release, also in words. */
  readonly processes?: readonly (ProcessChecks & { readonly text: string })[]
  /** Absent if the channel has none. */
  readonly followers?: FollowerSummary
  /** Set while nodes try new values of the channel's variables, or go back from them. */
  readonly variablesTrial?: {
    readonly names: readonly string[]
    readonly isReverting: boolean
    /** The names of those nodes. */
    readonly nodes: readonly string[]
  }
  readonly failures: number
  /** The nodes on which the release fails requests, has no working app, or was rolled back. */
  readonly troubled?: number
  /** Whether the fleet or a node has found the release itself at fault. */
  readonly isBlamed?: boolean
  /** Set while an open rollout waits for an outage to end, for another attempt that works so far, or for a planned switch. */
  readonly delay?: 'outage' | 'retrying' | 'planned'
  /** Set while the hooks of a node keep it from starting the release. */
  readonly awaitsHooks?: true
  readonly rates: Comparison | null
}

export type ReleaseRow = {
  readonly release: string
  readonly label: string
  readonly channel: string
  readonly issuedMs: number
  readonly signers: readonly string[]
  /** How often the rollout was resumed. */
  readonly resume: number
  readonly state: string
}

export type TrustSummary = {
  readonly version: number
  readonly expiresMs: number
  /** Set once the trust is due for renewal. */
  readonly warning: string | null
  readonly threshold: number
  readonly signers: readonly string[]
}

export type FleetSnapshot = NodeList & {
  readonly network: string
  readonly name: string | null
  readonly trust: TrustSummary | null
  /** Worst first. */
  readonly problems: readonly Problem[]
  readonly rollouts: readonly RolloutSummary[]
  /** Newest first. */
  readonly releases: readonly ReleaseRow[]
}

/** The nodes that served a release at a time, and all that served. */
export type AdoptionPoint = readonly [atMs: number, running: number, nodes: number]

export type DashboardData = FleetSnapshot & {
  /** By release. */
  readonly adoption: Readonly<Record<string, readonly AdoptionPoint[]>>
  /** The nodes that count in no rollout, such as revoked ones. */
  readonly otherRows: readonly RolloutRow[]
  /** By channel, one line for each requirement that installations of the library lack. */
  readonly heldBack?: Readonly<Record<string, readonly string[]>>
}
