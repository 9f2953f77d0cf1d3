/** A node that has not started a release, because its shadow run has tried an unexpected destination. */
import { abort, acceptResources, labelOf, onNode, showFailure, type Subject } from './remedies.ts'
import type { Problem } from './types.ts'

export function egressProblem(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const { reason, target: release } = node
  if (reason?.kind !== 'egress' || release === null) return null
  const isOpen = channel.rollout?.release === release && channel.rollout.outcome === null
  const accept = isOpen
    ? [acceptResources(channel, release), abort(subject, release)]
    : [onNode(subject, 'to accept that', { kind: 'node-apply', release })]
  return {
    kind: 'egress',
    severity: 'warning',
    release,
    text: `has not started ${labelOf(channel, release)}: ${reason.text}`,
    figure: null,
    remedies: [showFailure(subject, 'to see the destination'), ...accept]
  }
}
