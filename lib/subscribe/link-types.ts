import type { Code } from '../base/codes.ts'
import type { VoteChoice } from './subscription.ts'

/** A release as the node names it; `release` is its id, z32. */
export interface NodeRelease {
  readonly release: string
  /** For people; order is epoch first, then seq. */
  readonly label: string
  readonly epoch: number
  readonly seq: number
}

/** What `ota-node status --json` says, as far as an app can rely on it. */
export interface NodeStatus {
  /** The network id and this node's key, z32. */
  readonly network: string
  readonly node: string
  readonly channel: string
  /** State of the upgrade under way, `idle` if there is none (docs/node.md). */
  readonly state: string
  /** The operator takes no new release. */
  readonly held: boolean
  readonly running: NodeRelease | null
  readonly previous: NodeRelease | null
  /** The release an upgrade is under way to. */
  readonly next: NodeRelease | null
  readonly rollout: {
    readonly release: string
    readonly phase: string
    readonly stage: number
    readonly stages: number
  } | null
  readonly peers: number
  /** The worst of what stands; null: all is well. */
  readonly worst: Code | null
  /** Codes of alarms that stand. */
  readonly alarms: readonly string[]
}

/** Why a release is not installed here yet. */
export interface NodeWhy {
  readonly release: string | null
  /** One line for people. */
  readonly sentence: string
  /** The id of the first condition that is not met, or null. */
  readonly first: string | null
  /** All of them in their fixed order; `ok` is null where it was not reached. */
  readonly conditions: readonly {
    readonly id: string
    readonly ok: boolean | null
    readonly text: string
  }[]
}

/** What the node that runs this program tells of itself. */
export type NodeEvent =
  /** The daemon answers, or is gone; this program runs on, and the link comes back by itself. */
  | { readonly tag: 'link'; readonly up: boolean }
  /** An upgrade took a step (docs/node.md), `release` is where it leads. */
  | { readonly tag: 'state'; readonly state: string; readonly release: string | null }
  /** Bytes of a release come in; `msLeft` is null while none do. */
  | {
      readonly tag: 'progress'
      readonly release: string
      readonly bytes: number
      readonly bytesNeeded: number
      /** Bytes per second, over the last five. */
      readonly rate: number
      readonly peers: number
      readonly msLeft: number | null
    }
  /** How an upgrade ended here: `committed`, `failed`, `undone` and their like. */
  | {
      readonly tag: 'report'
      readonly release: string
      readonly result: string
      readonly reason: string | null
    }
  /** The fleet went on, holds, or stopped. */
  | {
      readonly tag: 'rollout'
      readonly release: string | null
      readonly phase: string
      readonly stage: number
    }
  | { readonly tag: 'halted' | 'completed'; readonly release: string }
  /** An era of the network was announced, dated, or began (docs/eras.md). */
  | { readonly tag: 'era'; readonly name: string; readonly phase: string }
  /** Something needs a person; `over` when it ceased by itself. */
  | { readonly tag: 'alarm'; readonly code: string; readonly text: string }
  | { readonly tag: 'over'; readonly code: string }

/** Where the node is. */
export interface ConnectOptions {
  /** The folder given to `ota-node run --home`. */
  readonly home: string
  /** Ends the link when aborted. */
  readonly signal?: AbortSignal
}

/**
 * The node that runs this program, seen from the inside. It needs the rights of the operator: the
 * socket is for the owner of the home only.
 */
export interface NodeLink extends AsyncIterable<NodeEvent> {
  /** Rejects with `NO_PEERS` while no daemon answers. */
  status(): Promise<NodeStatus>
  /** Why `release` (six letters of its id, or its label), or else the newest one, waits. */
  why(release?: string): Promise<NodeWhy>
  /** Calls `listener` at each such event; the returned function ends that. */
  on<T extends NodeEvent['tag']>(
    tag: T,
    listener: (event: Extract<NodeEvent, { readonly tag: T }>) => void
  ): () => void
  /** Settles with the next such event, and rejects if the link is closed before. */
  once<T extends NodeEvent['tag']>(tag: T): Promise<Extract<NodeEvent, { readonly tag: T }>>
  /**
   * Says yes to a release that waits for consent, as `ota-node apply` does. Resolves with one line
   * for people; rejects with `OtaError`, as `NOTHING_TO_DO` where none waits.
   */
  apply(release?: string): Promise<string>
  /** Takes no new release until `untilMs` (unix ms), or until `unhold()`. */
  hold(options?: { readonly untilMs?: number; readonly reason?: string }): Promise<string>
  unhold(): Promise<string>
  /** Votes on a release for the slot of this node, as `ota-node vote` does. */
  vote(release: string, choice: VoteChoice, reason?: string): Promise<string>
  /** Ends the link; the node goes on. Calling it twice is fine. */
  close(): void
}
