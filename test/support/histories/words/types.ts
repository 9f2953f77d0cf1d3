/** What the parts of a history of words know of each other. */
import type { Problem } from '../../../../lib/core/problems/problem.ts'
import type { KnownStatus } from '../../../../lib/net/gossip/status/status-table.ts'
import type { IncidentAction } from '../incident-checker.ts'
import type { IncidentHistory, IncidentWorld } from '../incident-history.ts'
import type { Server } from '../server.ts'

export const obstacles = ['pause', 'hold', 'full-disk', 'node-rollback'] as const
export const secretActions = ['wrong-secret', 'forced-wrong-secret', 'right-secret'] as const
export type SecretAction = (typeof secretActions)[number]
export type WordsAction = IncidentAction | (typeof obstacles)[number] | SecretAction

export interface WordsHistory extends IncidentHistory {
  /** The symptom of the outage and of a bad release is a slow route, and nothing fails. */
  readonly hasSlowQuery: boolean
  /** How long that route is slow after each start of the second build, even if it is good. */
  readonly coldMs: number
  readonly followsHints: boolean
  /** In place of `steps`. The first one is timed as they are, or from the outage or the release. */
  readonly actions: readonly { readonly action: WordsAction; readonly afterMs: number }[]
  readonly actionsFrom: 'steps' | 'outage' | 'outage-end' | 'release' | 'completion'
  /** Whether the channel has a variable, which the actions may change. */
  readonly hasSecret?: true
  /** Whether the screens are read every two seconds after the start and the end of the outage. */
  readonly readsEdges?: true
}

export interface Screen {
  readonly command: 'ota-node status' | 'ota-node why' | 'ota-publish status' | '--wait'
  /** The node on which it is read; null at the publisher. */
  readonly node: Server | null
  readonly lines: readonly string[]
  readonly problems: readonly Problem[]
  /** What `why` adds to a status: every command, and not only the recommended ones. */
  readonly alternatives?: readonly string[]
}

export interface WordsWorld extends IncidentWorld {
  readonly changes: WordsHistory
  readonly isPrivate: boolean
  /** The nodes, also those that are off. */
  readonly machines: readonly Server[]
  /** The nodes whose operators have rolled a release back. */
  readonly rejecting: Set<Server>
  readonly screens: { readonly statuses: readonly KnownStatus[] }
  fail(rule: string, screen: Screen, text: string): void
  /** The result of a node's command, or its refusal. */
  answerOf<T extends object>(command: Promise<T>): Promise<T | string>
}
