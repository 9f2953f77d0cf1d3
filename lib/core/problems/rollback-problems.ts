/** An operator's rollback that has left a node without its app. */
import { labelOf, onNode, showFailure, type Subject } from './remedies.ts'
import type { Problem } from './types.ts'

/** The reason in the node's status. */
export const operatorRollbackText =
  "the previous version does not start after its operator's rollback"

export function failedOperatorRollback(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const rejected = node.faults?.unexplained?.release
  if (node.reason?.text !== operatorRollbackText || node.release === null || !rejected) return null
  const label = labelOf(channel, rejected)
  const command = `ota-node apply ${rejected.slice(0, 8)} --now`
  return {
    kind: 'failed',
    severity: 'critical',
    release: node.release,
    text: `${labelOf(channel, node.release)} does not start after the operator's rollback from ${label}, and the node keeps trying it`,
    figure: null,
    remedies: [onNode(subject, `to start ${label} again`, command), showFailure(subject)]
  }
}
