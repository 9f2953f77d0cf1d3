/** A node that a one-way conversion keeps on a release which has been stopped. */
import { labelOf, publishFix, type Subject } from './remedies.ts'
import type { Problem } from './types.ts'

/** A node that fails or rolls back is listed for that instead. */
export function leftConverted(subject: Subject): Omit<Problem, 'channel' | 'node'> | null {
  const { node, channel } = subject
  const facts = channel.releases.find(({ release }) => release === node.release)
  if (facts?.isConversion !== true || !['running', 'waiting', 'held', 'trial'].includes(node.state))
    return null
  const { release, isAborted } = facts
  const isHalted = channel.rollout?.release === release && channel.rollout.outcome === 'halted'
  if (isAborted !== true && !isHalted) return null
  const label = labelOf(channel, release)
  return {
    kind: 'failed',
    severity: 'warning',
    release,
    text: `stays on ${label}, which was ${isAborted === true ? 'aborted' : 'halted'}: it has converted the data, and cannot go back`,
    figure: null,
    remedies: [publishFix(subject)]
  }
}
