/** Turns the reason for which a node waits or has failed into one line of text for people. */

import { readIsOldVersionUnhealthy } from './released-sentences.ts'
import { isErrorCode, type StatusReason } from './status-reason.ts'

/** Replaces the node's text, which blames the machine ("host fault") although nothing shows that. */
const oldVersionUnhealthyText =
  'the previous version was already unhealthy, as in an outage, so the release is not blamed'

export function describeReason(reason: StatusReason): string {
  const { code, exitCode, signal } = reason
  const text = readIsOldVersionUnhealthy(reason) ? oldVersionUnhealthyText : reason.text
  // Only an error code adds to the text. `QUARANTINED` does not: it only follows from a failure.
  const facts = isErrorCode(code) && code !== 'QUARANTINED' ? [code] : []
  if (exitCode !== null) facts.push(`exit status ${exitCode}`)
  if (signal !== null) facts.push(signal)
  return facts.length === 0 ? text : `${text} (${facts.join(', ')})`
}
