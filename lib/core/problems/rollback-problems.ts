/** An operator's rollback that has left a node without its app. */
import { labelOf, onNode, showFailure, type Subject } from './remedies.ts'
import type { Problem } from './types.ts'

export function failedOperatorRollback(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const rejected = node.faults?.unexplained?.release
  if (node.reason?.kind !== 'operator-rollback' || node.release === null || !rejected) return null
  const label = labelOf(channel, rejected)
  const apply = onNode(subject, `to start ${label} again`, {
    kind: 'node-apply',
    release: rejected
  })
  const { isAborted, isPaused } = channel.releases.find((one) => one.release === rejected) ?? {}
  const isHalted = channel.rollout?.release === rejected && channel.rollout.outcome === 'halted'
  const isRefused = isAborted === true || isPaused === true || isHalted
  return {
    kind: 'failed',
    severity: 'critical',
    release: node.release,
    text: `${labelOf(channel, node.release)} does not start after the operator's rollback from ${label}, and the node keeps trying it`,
    figure: null,
    remedies: [...(isRefused ? [] : [apply]), showFailure(subject)]
  }
}
