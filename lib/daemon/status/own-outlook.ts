/**
 * Computes for `ota-node status` whether the rollout goes on by itself or needs a person (its outlook), from
 * this node's own state and the status reports of the other members.
 */
import { releaseFacts } from '../../core/problems/facts.ts'
import { listProblems } from '../../core/problems/list.ts'
import type { OutlookNode } from '../../core/problems/outlook-waits.ts'
import { outlookOf, planFacts } from '../../core/problems/outlook.ts'
import type { Outlook } from '../../core/problems/problem.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import { awaitsPlannedSwitch, type NodeStatus } from './node-status.ts'
import { reportedFacts, rolloutFacts } from './own-problems.ts'

interface Sources {
  readonly trustState: TrustState
  readonly view: RolloutView | undefined
  readonly report: StatusReport
  readonly nowMs?: number
  /** The recent reports of the members. */
  readonly members: readonly KnownStatus[]
}

export function ownOutlook(
  status: Omit<NodeStatus, 'slot'>,
  { trustState, view, report, members, nowMs }: Sources
): Outlook | null {
  const { channel, rollout, problems = [] } = status
  if (rollout === null || view === undefined) return null
  const others = members
    .filter(({ key, report: other }) => toZ32(key) !== status.node && other.channel === channel)
    .map(({ key, report: other }) => nodeFacts(toZ32(key), other.name || toShortZ32(key), other))
  const facts = {
    channel,
    nowMs,
    releases: releaseFacts(trustState, channel),
    rollout: rolloutFacts(status),
    inService: null,
    nodes: others
  }
  const self: OutlookNode = {
    ...nodeFacts(status.node, 'this node', report),
    isSelf: true,
    ...(!status.member && others.length > 0 && { follower: true })
  }
  const own = problems.map((one) => ({
    ...one,
    node: one.node && { key: self.key, name: self.name }
  }))
  return outlookOf({
    ...planFacts(facts, rollout.release),
    label: rollout.label || rollout.release.slice(0, 8),
    state: rollout.aborted === true ? 'aborted' : rollout.phase,
    view,
    nodes: [self, ...others],
    problems: [...own, ...listProblems({ channels: [facts] })],
    isPlanned: awaitsPlannedSwitch(status),
    hasRival: status.alarms.includes('EQUIVOCATION')
  })
}

function nodeFacts(key: string, name: string, report: StatusReport): OutlookNode {
  return {
    ...reportedFacts(key, name, report),
    pace: report.pace,
    ...(report.sharesFailures === false && { withholdsFailures: true })
  }
}
