/**
 * Decides what every view of a rollout says first: that it goes on by itself, or that it needs a
 * person. The texts need no term beyond release, node, member, follower, channel, rollout, canary,
 * in service, outage and problem. No decision of a node depends on it.
 */
import { blamesTarget, type ChannelFacts, type NodeFacts } from './facts.ts'
import { problemsWith, type OutlookFacts } from './outlook-facts.ts'
import { findNeed } from './outlook-needs.ts'
import { findCourse } from './outlook-waits.ts'
import { remedy, type Remedy } from './remedy.ts'
import type { Outlook } from './types.ts'
import { waitOfKind } from '../rollout/state/wait.ts'

/** In these states nothing is left to wait for, or to do. */
const endedStates = new Set(['completed', 'aborted', 'ended', 'no rollout', 'none'])

/** The commands that bring a release to further nodes. */
const spreading = new Set<Remedy['kind']>([
  'widen',
  'widen-all',
  'resume',
  'revoke',
  'node-apply',
  'node-clear',
  'node-unhold'
])

/** Null once the rollout has completed, or a person has ended it. */
export function outlookOf(facts: OutlookFacts): Outlook | null {
  const { label, state } = facts
  if (endedStates.has(state)) return null
  const need = findNeed(facts)
  if (need === null) {
    const { cause, text } = findCourse(facts)
    const whole = `${label} goes on by itself: ${text}`
    return { needsPerson: false, cause, text: whole, reason: text, remedies: [] }
  }
  const { cause, text, remedies } = need
  const distinct = remedies.filter(
    ({ command }, index) => remedies.findIndex((one) => one.command === command) === index
  )
  return {
    needsPerson: true,
    cause,
    text: `${label} needs a person: ${text}`,
    reason: text,
    remedies: isSuspected(facts) ? withoutSpreadFirst(facts, distinct) : distinct
  }
}

/** What the outlook needs to know of the release itself. */
export function planFacts({ channel, releases }: ChannelFacts, release: string) {
  const { stages = 0, isConversion = false } = releases.find((one) => one.release === release) ?? {}
  return { channel, release, stages, isConversion }
}

/** Whether any evidence points at the release, even if it proves nothing yet. */
function isSuspected(facts: OutlookFacts): boolean {
  const { state, view, nodes, release } = facts
  return (
    state === 'halted' ||
    view.failures > 0 ||
    // A `resume` discards the failures that it has followed.
    (view.resume > 0 && view.good === 0) ||
    waitOfKind(view.waits, 'finding', 'unpassed') !== undefined ||
    nodes.some((node) => node.target === release && hasLeftIt(node)) ||
    facts.problems.some((one) => one.release === release && one.kind !== 'check')
  )
}

/** An operator who rolls a node back has probably seen something, and the node then lists no problem. */
function hasLeftIt(node: NodeFacts): boolean {
  return blamesTarget(node) || node.reason?.code === 'operator'
}

function withoutSpreadFirst(facts: OutlookFacts, remedies: readonly Remedy[]): readonly Remedy[] {
  if (!remedies.slice(0, 1).some(({ kind }) => spreading.has(kind))) return remedies
  const offered = problemsWith(facts, 'failed', 'regression', 'resources', 'doubt', 'outage')
  const first =
    offered.flatMap((one) => one.remedies).find(({ kind }) => kind === 'why' || kind === 'logs') ??
    remedy('to see what each node is doing', { kind: 'nodes' })
  return [first, ...remedies.filter(({ command }) => command !== first.command)]
}
