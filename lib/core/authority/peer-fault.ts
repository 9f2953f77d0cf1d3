import type { Code } from '../base/error-codes.ts'
import type { AdmissionVerdict } from '../trust/intake/admit.ts'

/** Errors that an honest peer cannot cause, whichever trust version it has. */
const peerFaultCodes: ReadonlySet<Code> = new Set<Code>([
  'NOT_CANONICAL',
  'WRONG_NETWORK',
  'BOOTSTRAP_MISMATCH',
  'BAD_TRUST',
  'BAD_KEY',
  'BAD_SIGNATURE'
])

/**
 * Whether the sender is to blame for a failed statement. One that is merely early, late or short of
 * its quorum on this node may be valid on the sender's.
 */
export function isPeerFault(verdict: AdmissionVerdict): boolean {
  if (verdict.tag === 'pending') return verdict.code === 'BAD_SIGNATURE'
  if (verdict.tag !== 'refused') return false
  const isOversized = verdict.code === 'OVER_LIMIT' && verdict.id === null
  return isOversized || peerFaultCodes.has(verdict.code)
}
