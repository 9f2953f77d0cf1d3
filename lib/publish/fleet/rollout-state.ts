/** Decides what an observer can truthfully say about a rollout. */
import { pluralize } from '../../base/format-text.ts'
import type { ApprovalsView } from '../../node/status/views.ts'
import type { RolloutView } from '../../rollout/decide/decision.ts'
import type { Phase } from '../../rollout/decide/memory.ts'
import { describeRates, describeReason } from './node-rows.ts'
import type { NodeList, NodeRow } from './types.ts'

/** `installing` and `failed` apply to a channel's first release, which has no stages. */
export type RolloutState = Phase | 'unknown' | 'aborted' | 'installing' | 'failed' | 'no rollout'

export interface ObservedRollout {
  readonly release: string
  readonly label: string
  readonly isFirst: boolean
  readonly peers: number
  /** The result according to statements and evidence. */
  readonly outcome: 'aborted' | 'halted' | 'completed' | null
  readonly view: RolloutView
  readonly shadows: ApprovalsView['shadows']
  /** The channel's nodes. */
  readonly nodes: readonly NodeRow[]
  /** How many nodes each one stands for; above 1 in a sample. */
  readonly scale: number
}

/** The number of nodes, and of those that last reported running the release. */
export function adoption({ nodes, release, scale }: ObservedRollout) {
  const running = nodes.filter((node) => node.release === release).length
  return { nodes: Math.round(nodes.length * scale), running: Math.round(running * scale) }
}

/** Anyone can report without an invite, so such nodes count only in a fleet without members. */
export function countedNodes(nodes: readonly NodeRow[]): readonly NodeRow[] {
  const members = nodes.filter(({ member }) => member)
  return members.length > 0 ? members : nodes
}

/** Members are sampled last, so they are complete in a list that also has other nodes. */
export function sampleScale({ sample, total, nodes }: NodeList): number {
  const isSampled = sample && nodes.length > 0 && countedNodes(nodes).length === nodes.length
  return isSampled ? total / nodes.length : 1
}

export function failedNodes({ nodes, release }: ObservedRollout): readonly NodeRow[] {
  return nodes.filter(({ state, target }) => state === 'failed' && target === release)
}

export function rolloutState(rollout: ObservedRollout): RolloutState {
  const { outcome, view, release } = rollout
  if (outcome === 'aborted') return outcome
  if (rollout.peers === 0) return 'unknown'
  const online = rollout.nodes.filter(({ state }) => state !== 'offline')
  if (rollout.isFirst && outcome !== 'halted') return firstInstallState(rollout, online)
  if (outcome !== null) return outcome
  if (online.length === 0 && rollout.nodes.length > 0) return 'unknown'
  // A stall is a timeout, which an observer that joined late has not waited for.
  const stalled = online.filter(
    (node) => node.rollout?.release === release && node.rollout.phase === 'stalled'
  )
  if (2 * stalled.length > online.length) return 'stalled'
  return view.phase === 'none' ? 'no rollout' : view.phase
}

function firstInstallState(rollout: ObservedRollout, online: readonly NodeRow[]): RolloutState {
  if (online.length === 0) return rollout.nodes.length === 0 ? 'waiting' : 'unknown'
  const installed = online.filter(({ release }) => release === rollout.release)
  if (installed.length === 0) return failedNodes(rollout).length > 0 ? 'failed' : 'installing'
  // A node without status shows its install only in the next census.
  const expected = online.filter(({ state }) => state !== 'held' && state !== 'unknown')
  const isDone = expected.every(({ release }) => release === rollout.release)
  return isDone ? 'completed' : 'installing'
}

/** The evidence behind a halt. */
export function haltEvidence(view: RolloutView, shadows: ApprovalsView['shadows']): string {
  const controls = view.small ? '' : ` against ${view.controls} controls`
  if (view.failures > 0) {
    return `${pluralize(view.failures, 'failure')} in ${view.treated} treated${controls}`
  }
  if (shadows !== null && shadows.failed > 0) return pluralize(shadows.failed, 'failed shadow run')
  if (view.treated > 0 && !view.small) return `worse metrics in ${view.treated} treated${controls}`
  return 'by the verdict of the fleet; its reports have not been received'
}

/** The verdict in a sentence. It quotes nodes, so escape it for a terminal. */
export function summarizeRollout(rollout: ObservedRollout, state: RolloutState): string {
  const { label, nodes, view, scale } = rollout
  const { running, nodes: total } = adoption(rollout)
  const share = `${scale > 1 ? 'about ' : ''}${running} of ${pluralize(total, 'node')}`
  const remaining = running === 0 ? '' : `; it still runs on ${share}`
  const failure = describeFailures(rollout)
  if (state === 'unknown') {
    return `The state of ${label} is unknown: no ${rollout.peers === 0 ? 'peer' : 'node'} answered.`
  }
  if (state === 'aborted') return `${label} was aborted by its signers${remaining}.`
  if (state === 'halted') {
    const cause =
      failure === null ? `(${haltEvidence(view, rollout.shadows)})` : `after it ${failure}`
    return `${label} was halted ${cause}${remaining}.`
  }
  if (state === 'completed') return `${label} is complete and runs on ${share}.`
  if (state === 'failed') return `${label} ${failure ?? 'failed'}.`
  if (nodes.length === 0) return `${label} is published, but no node has reported yet.`
  if (!rollout.isFirst && !nodes.some(({ member }) => member)) {
    return `${label} cannot advance because no member can report: nodes need an invite.`
  }
  const causes = failure === null ? [...view.reasons, view.awaited ?? ''] : [`it ${failure}`]
  const notes = causes.filter((text) => text !== '').map((text) => `; ${text}`)
  return `${label} ${activities[state]} and runs on ${share}${notes.join('')}.`
}

const activities = {
  waiting: 'has not started',
  shadow: 'is being tested in shadow runs',
  filling: 'is rolling out',
  baking: 'is under observation',
  installing: 'is being installed',
  hold: 'is on hold',
  'pending-halt': 'is about to be halted',
  stalled: 'has stalled',
  ended: 'was replaced',
  'no rollout': 'is not being rolled out'
} as const

function describeFailures(rollout: ObservedRollout): string | null {
  const [first, ...others] = failedNodes(rollout)
  if (first === undefined) return null
  const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other node')}`
  const cause = first.reason === null ? '' : `: ${describeReason(first.reason)}`
  const rates = first.rates === null ? '' : `; ${describeRates(first.rates)}`
  return `failed on ${first.name}${more}${cause}${rates}`
}
