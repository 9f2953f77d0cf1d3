/** Says why a node waits or has failed. */
import { readIsOldVersionUnhealthy } from './released-sentences.ts'
import { isErrorCode, type StatusReason } from './status-reason.ts'

/** The node calls this a host fault, although nothing shows that its machine is the cause. */
const oldVersionUnhealthyText =
  'the previous version was already unhealthy, as in an outage, so the release is not blamed'

export function describeReason(reason: StatusReason): string {
  const { code, exitCode, signal } = reason
  const text = readIsOldVersionUnhealthy(reason) ? oldVersionUnhealthyText : reason.text
  // A condition id adds nothing to its text, and a quarantine is the consequence of a failure.
  const facts = isErrorCode(code) && code !== 'QUARANTINED' ? [code] : []
  if (exitCode !== null) facts.push(`exit status ${exitCode}`)
  if (signal !== null) facts.push(signal)
  return facts.length === 0 ? text : `${text} (${facts.join(', ')})`
}
