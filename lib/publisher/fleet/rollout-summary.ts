/** Words where a rollout stands. What it waits for, or why it needs a person, is told by its outlook. */
import { listFirst, pluralize } from '../../core/base/format-text.ts'
import { isTestedByPeers } from '../../core/problems/check-problem.ts'
import { graceMs } from '../../core/problems/facts.ts'
import type { Outlook } from '../../core/problems/types.ts'
import { analysisCodes } from '../../core/records/status-report.ts'
import { noPeerText } from '../../net/gossip/discovery/no-peers.ts'
import {
  adoption,
  countNotServing,
  delayOf,
  describeShare,
  type ObservedRollout,
  type RolloutState
} from './rollout-state.ts'
import type { Clause } from './types.ts'
import { undecidedMembers } from './undecided-members.ts'

/** The clauses quote nodes, so escape them for a terminal. */
export function summarizeRollout(
  rollout: ObservedRollout,
  state: RolloutState,
  outlook: Outlook | null
): readonly Clause[] {
  const hasNotes = state === 'completed' || outlook?.needsPerson === false
  const notes = hasNotes ? describeCaveats(rollout, state) : []
  return [
    { kind: 'verdict', text: describeState(rollout, delayOf(rollout, state, outlook) ?? state) },
    ...notes.map((text): Clause => ({ kind: 'note', text })),
    ...(outlook === null ? [] : [outlookClause(rollout, outlook)])
  ]
}

/** A program may show nothing but the summary, so a need comes with the release's worst problem. */
function outlookClause({ problems = [], release }: ObservedRollout, outlook: Outlook): Clause {
  if (!outlook.needsPerson) return { kind: 'awaited', text: outlook.text }
  const worst = problems.find((one) => one.release === release)
  const cause = worst ? ` (${worst.node ? `${worst.node.name}: ` : ''}${worst.text})` : ''
  const commands = outlook.remedies.map(({ purpose, command }) => `${purpose}, run: ${command}`)
  return { kind: 'advice', text: [outlook.text + cause, ...commands.slice(0, 1)].join('; ') }
}

const activities = {
  waiting: 'has not started',
  shadow: 'is being tested in shadow runs',
  filling: 'is rolling out',
  baking: 'is under observation',
  installing: 'is being installed',
  hold: 'is blocked',
  failing: 'is failing',
  retrying: 'has no verdict yet',
  outage: 'has no verdict yet',
  planned: 'is ready for its planned switch',
  'pending-halt': 'is about to be halted',
  stalled: 'has stalled',
  completed: 'is complete',
  ended: 'was replaced',
  'no rollout': 'is not being rolled out'
} as const

const endings = {
  aborted: 'was aborted by its signers',
  halted: 'was halted',
  rejected: 'was rejected',
  failed: 'has failed'
} as const

function describeState(
  rollout: ObservedRollout,
  state: keyof typeof activities | keyof typeof endings | 'unknown'
): string {
  const { label, nodes, release, scale, peers } = rollout
  if (state === 'unknown')
    return `The state of ${label} is unknown: ${peers === 0 ? noPeerText(rollout.isRefused) : 'no node answered'}`
  const { running, nodes: total } = adoption(rollout)
  const installed = nodes.filter((node) => node.release === release)
  const isDown = installed.length > 0 && installed.every(isUnhealthy)
  const notServing = { ...countNotServing(rollout), ...(isDown && { down: 0 }) }
  const share = `${scale > 1 ? 'about ' : ''}${describeShare(running, total, notServing)}`
  if (state === 'aborted' || state === 'halted' || state === 'rejected' || state === 'failed') {
    const remaining = `; it ${isDown ? 'is still installed' : 'still runs'} on ${share}`
    return `${label} ${endings[state]}${running === 0 ? '' : remaining}`
  }
  if (state === 'completed' && running === 0 && total > 0)
    return `${label} has completed, but no node runs it now`
  if (state !== 'completed' && nodes.length === 0)
    return `${label} is published, but no node has reported yet`
  return `${label} ${activities[state]} and ${isDown ? 'is installed, but not healthy,' : 'runs'} on ${share}`
}

function isUnhealthy({ state, faults: { app } = {} }: ObservedRollout['nodes'][number]): boolean {
  return (
    state === 'down' || (app !== undefined && (app.health !== 'starting' || app.forMs >= graceMs))
  )
}

/** What has not been checked on the nodes that run the release. */
function describeCaveats(rollout: ObservedRollout, state: RolloutState): readonly string[] {
  const { nodes, release, isFirst, isRollback } = rollout
  const upgraded = nodes.filter((node) => node.release === release)
  const describe = (code: string): readonly string[] => {
    const [first, ...others] = upgraded.filter((node) => node.reason?.code === code)
    const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other node')}`
    return first?.reason ? [`on ${first.name}${more}, ${first.reason.text}`] : []
  }
  const isUntested =
    upgraded.some(({ faults }) => faults?.peerTest !== undefined) && !upgraded.some(isTestedByPeers)
  // Until the rollout has completed, a finding is one of the problems.
  const isOver = state === 'completed'
  const codes = [
    ...(isOver ? [analysisCodes.hold] : []),
    analysisCodes.unmeasured,
    analysisCodes.gaps
  ]
  const undecided =
    isOver && !isFirst ? undecidedMembers(nodes, release, isRollback).map(({ name }) => name) : []
  return [
    ...(isUntested ? ['no peer has tested it'] : []),
    ...codes.flatMap(describe),
    ...(undecided.length > 0
      ? [`whether it has failed on ${listFirst(undecided, 3)} is not decided yet`]
      : [])
  ]
}
