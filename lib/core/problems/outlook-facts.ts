/** What the outlook of a rollout is computed from. */
import { listFirst } from '../base/format-text.ts'
import type { NodePace } from '../records/node-pace.ts'
import type { RolloutView } from '../rollout/state/decision.ts'
import { listNodes, type NamedNodes } from '../rollout/state/members.ts'
import type { NodeFacts } from './facts.ts'
import type { Problem } from './types.ts'
import { describeWait, type Wait } from '../rollout/state/wait.ts'

export type OutlookNode = NodeFacts & {
  readonly pace?: NodePace | undefined
  /** The node whose own status is shown. */
  readonly isSelf?: true
  readonly follower?: true
}

export interface OutlookFacts {
  readonly channel: string
  readonly release: string
  readonly label: string
  /** The rollout's state at a publisher, or its phase on a node. */
  readonly state: string
  readonly view: Pick<
    RolloutView,
    'waits' | 'next' | 'isLastStep' | 'canaries' | 'good' | 'failures' | 'stage' | 'resume'
  >
  /** The stages of its plan; 0 if it goes node by node. */
  readonly stages: number
  /** The channel's nodes whose reports are current. */
  readonly nodes: readonly OutlookNode[]
  readonly problems: readonly Problem[]
  /** The nodes' hooks hold it until a planned moment, such as a block height. */
  readonly isPlanned: boolean
  /** Another release has its number. */
  readonly hasRival?: boolean
  /** It converts the data one way, so that its nodes cannot go back. */
  readonly isConversion?: boolean
  /** Nodes answer, but none of them has an invite. */
  readonly lacksMembers?: boolean
  /** The reports behind its halt, in words. */
  readonly haltEvidence?: string
  /** Completes "waits for", if too many members are unavailable for another one to stop its app. */
  readonly awaitedMembers?: string | null
}

const namedMax = 3

export function namesOf(nodes: readonly Pick<NodeFacts, 'name'>[]): string {
  return listFirst(
    nodes.map(({ name }) => name),
    namedMax
  )
}

/** By the names in their reports, as the problems call them. */
export function nameListed({ nodes }: OutlookFacts, listed: NamedNodes): string {
  const names = listed.names.map(
    (name, index) => nodes.find(({ key }) => key === listed.keys[index])?.name ?? name
  )
  return listNodes({ ...listed, names }, namedMax)
}

/** Whether only its operator can let the node install a release. */
export function awaitsOperator({ state, reason, faults }: NodeFacts): boolean {
  if (faults?.disk !== undefined || (state === 'waiting' && reason?.code === 'space')) return true
  return state === 'held' && reason?.code !== 'age'
}

/** The nodes whose turn it is, or whose results are awaited, if each lacks the release and awaits its operator. */
export function heldCanaries({ view, nodes, release }: OutlookFacts): readonly OutlookNode[] {
  if (view.next?.kind !== 'nodes' || ['connect', 'recover'].includes(view.next.action)) return []
  const { keys, count } = view.next.nodes
  const held = nodes.filter(
    (node) => keys.includes(node.key) && node.release !== release && awaitsOperator(node)
  )
  return held.length === count ? held : []
}

/** The canaries that owe a second attempt, if the next step is theirs. */
export function awaitedRetry({ view: { next } }: OutlookFacts): NamedNodes | null {
  return next?.kind === 'nodes' && next.action === 'retry' ? next.nodes : null
}

/** The release's problems of these kinds, worst first. */
export function problemsWith(
  { problems, release }: OutlookFacts,
  ...kinds: readonly Problem['kind'][]
): readonly Problem[] {
  return problems.filter((one) => one.release === release && kinds.includes(one.kind))
}

/** An outage that is over stays listed as a warning about no single node. */
export function presentOutage(
  facts: Pick<OutlookFacts, 'problems' | 'release'>
): Problem | undefined {
  return facts.problems.find(
    ({ kind, release, severity, node }) =>
      kind === 'outage' && release === facts.release && (severity === 'critical' || node !== null)
  )
}

/** Conditions that neither time nor the node's turn will change. */
const lastingConditions = new Set(['platform', 'requirements', 'dead-end', 'policy', 'selector'])

export function lacksCondition({ state, reason }: NodeFacts): boolean {
  return state === 'waiting' && lastingConditions.has(reason?.code ?? '')
}

/** Words a wait, and calls its nodes as the problems do. */
export function quoteWait(facts: OutlookFacts, wait: Wait): string {
  return describeWait(wait, (nodes) => nameListed(facts, nodes))
}

/** The nodes that lack the release, if no canary is under way and each of them `isHeld`. */
export function heldBy(
  { nodes, release, view }: OutlookFacts,
  isHeld: (node: NodeFacts) => boolean
): readonly OutlookNode[] {
  const others = nodes.filter((node) => node.release !== release)
  return view.canaries <= view.good + view.failures && others.every(isHeld) ? others : []
}
