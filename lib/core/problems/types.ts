/** The JSON of the list of problems. The browser code shares its types, so it imports only types. */
import type { Remedy } from './remedy.ts'

/** Worst first. Readers must expect further kinds. */
export const problemKinds = [
  'unheard',
  'outage',
  'lost',
  'canary',
  'no-app',
  'errors',
  'doubt',
  'regression',
  'reading',
  'quorum',
  'stalled',
  'failed',
  'process',
  'waiting',
  'disk',
  'variables',
  'settings',
  'clock',
  'parts',
  'check',
  'resources',
  'egress',
  'behind',
  'trust'
] as const
export type ProblemKind = (typeof problemKinds)[number]

export type Figure = { readonly value: number; readonly unit: 'ratio' | 'bytes' | 'seconds' }

export type Problem = {
  readonly kind: ProblemKind
  /** `critical` if users are probably affected now. */
  readonly severity: 'critical' | 'warning'
  /** Each of these three is null if the problem does not concern a single one. */
  readonly channel: string | null
  readonly node: { readonly key: string; readonly name: string } | null
  readonly release: string | null
  /** The name of the worker or scheduled job that it concerns, if any. */
  readonly process?: string
  /** What is wrong, with its figure. It follows the node's name. It quotes nodes, so escape it. */
  readonly text: string
  readonly figure: Figure | null
  /** At least one, the likeliest first. Nodes choose no part of them but a process name. */
  readonly remedies: readonly Remedy[]
  /** The kind of the channel's problem that is its cause. Views show only that one. */
  readonly explainedBy?: 'outage'
}

/** Why a rollout needs a person. */
export type NeedCause =
  | 'failed'
  | 'lost'
  | 'rejected'
  | 'number'
  | 'paused'
  | 'brake'
  | 'trust'
  | 'variables'
  | 'question'
  | 'approval'
  | 'members'
  | 'busy'
  | 'operator'
  | 'outage'
  | 'unpassed'
  | 'reading'
  | 'stalled'

/** What a rollout waits for. `nodes` is the usual course of its plan. */
export type WaitCause =
  | 'nodes'
  | 'answer'
  | 'verdict'
  | 'condition'
  | 'planned'
  | 'outage'
  | 'reading'
  | 'unpassed'
  | 'members'
  | 'operator'
  | 'time'

/** Whether a rollout that is not complete goes on by itself. */
export type Outlook = {
  readonly needsPerson: boolean
  /** Readers must expect further causes. */
  readonly cause: NeedCause | WaitCause
  /** It begins with the release's label. It quotes nodes, so escape it. */
  readonly text: string
  /** `text` without the label and the verdict, such as `it failed on web-3`. */
  readonly reason: string
  /** The recommended command, and then its alternatives. Empty unless it needs a person. */
  readonly remedies: readonly Remedy[]
}

/** The same for as long as the problem lasts, while its text and figure change. */
export function problemId({ kind, channel, node, release, process }: Problem): string {
  return [kind, channel, node?.key, release, ...(process ? [process] : [])].join('/')
}
