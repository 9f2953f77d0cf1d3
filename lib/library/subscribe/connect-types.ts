/** Public types of `connect()`. */
import type { RuntimeAbortSignal } from '../../core/base/option-types.ts'
import type { Code } from '../../core/base/error-codes.ts'
import type { VoteChoice } from './subscribe-types.ts'

/** A release known to the node. `release` is its z32 id. */
export interface NodeRelease {
  readonly release: string
  /** For display only. Releases are ordered by `epoch`, then `seq`. */
  readonly label: string
  readonly epoch: number
  readonly seq: number
}

/** The stable subset of `ota-node status --json`. */
export interface NodeStatus {
  /** The network id and this node's key, z32. */
  readonly network: string
  readonly node: string
  readonly channel: string
  /** State of the upgrade in progress, or `idle` (spec/node.md). */
  readonly state: string
  /** The operator has put upgrades on hold. */
  readonly held: boolean
  readonly running: NodeRelease | null
  readonly previous: NodeRelease | null
  /** The target of the upgrade in progress. */
  readonly next: NodeRelease | null
  readonly rollout: {
    readonly release: string
    readonly phase: string
    readonly stage: number
    readonly stages: number
  } | null
  readonly peers: number
  /** The most severe active problem; null if none. */
  readonly worst: Code | null
  /** Active alarm codes. */
  readonly alarms: readonly string[]
}

/** Why a release is not installed here yet. */
export interface NodeWhy {
  readonly release: string | null
  /** A one-line summary. */
  readonly sentence: string
  /** The id of the first condition that is not met, or null. */
  readonly first: string | null
  /** All conditions in evaluation order. `ok` is null for those not evaluated. */
  readonly conditions: readonly {
    readonly id: string
    readonly ok: boolean | null
    readonly text: string
  }[]
}

/** An event from the node that runs this program. */
export type NodeEvent =
  /** The connection to the daemon opened or closed. It reconnects automatically. */
  | { readonly tag: 'link'; readonly up: boolean }
  /** The upgrade to `release` changed state (spec/node.md). */
  | { readonly tag: 'state'; readonly state: string; readonly release: string | null }
  /** Download progress. `msLeft` is null while stalled. */
  | {
      readonly tag: 'progress'
      readonly release: string
      readonly bytes: number
      readonly bytesNeeded: number
      /** Bytes per second over the last five seconds. */
      readonly rate: number
      readonly peers: number
      readonly msLeft: number | null
    }
  /** The local result of an upgrade, such as `committed`, `failed` or `undone`. */
  | {
      readonly tag: 'report'
      readonly release: string
      readonly result: string
      readonly reason: string | null
    }
  /** The rollout's phase or stage changed. */
  | {
      readonly tag: 'rollout'
      readonly release: string | null
      readonly phase: string
      readonly stage: number
    }
  | { readonly tag: 'halted' | 'completed'; readonly release: string }
  /** An era was announced, scheduled or activated (docs/reference/eras.md). */
  | { readonly tag: 'era'; readonly name: string; readonly phase: string }
  /** A problem needs attention. `over` follows if it clears by itself. */
  | { readonly tag: 'alarm'; readonly code: string; readonly text: string }
  | { readonly tag: 'over'; readonly code: string }

export interface ConnectOptions {
  /** The folder given to `ota-node run --home`. */
  readonly home: string
  /** Closes the link when aborted. */
  readonly signal?: RuntimeAbortSignal
}

/** A connection to the node that runs this program. Only the owner of the home can open it. */
export interface NodeLink extends AsyncIterable<NodeEvent> {
  /** Rejects with `NO_PEERS` if the daemon is unreachable. */
  status(): Promise<NodeStatus>
  /** Explains why `release` (a label or six-character id prefix; default: newest) is waiting. */
  why(release?: string): Promise<NodeWhy>
  /** Adds a listener. Returns a function that removes it. */
  on<T extends NodeEvent['tag']>(
    tag: T,
    listener: (event: Extract<NodeEvent, { readonly tag: T }>) => void
  ): () => void
  /** Resolves to the next event with this tag. Rejects if the link closes first. */
  once<T extends NodeEvent['tag']>(tag: T): Promise<Extract<NodeEvent, { readonly tag: T }>>
  /**
   * Approves a release, like `ota-node apply`. Resolves to a one-line message. Rejects with
   * `OtaError`, for example `NOTHING_TO_DO` if no release is waiting.
   */
  apply(release?: string): Promise<string>
  /** Blocks upgrades until `untilMs` (unix ms) or `unhold()`. */
  hold(options?: { readonly untilMs?: number; readonly reason?: string }): Promise<string>
  unhold(): Promise<string>
  /** Votes on a release, like `ota-node vote`. */
  vote(release: string, choice: VoteChoice, reason?: string): Promise<string>
  /** Closes the link without affecting the node. Idempotent. */
  close(): void
}
