/**
 * `policy.minAge`: the time that an operator has to object to a release. It counts from when this
 * node first saw the release, so nothing that the signers write shortens it.
 */
import type { RolloutContext } from '../progress/context.ts'
import { result, type CheckOutcome } from '../state/check-outcome.ts'
import { includesId, type DecideInput } from '../state/input.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { formatTimeSpan } from '../../base/quantities.ts'

/**
 * A new server has no app to protect. One whose release is suspended has no `running` release
 * either, but it has state, and signers must not gain by suspending a release.
 */
export function minAgeMs({ self, node }: DecideInput): number {
  const isEmpty = node.running === null && (node.schema ?? null) === null
  return isEmpty ? 0 : (self.operatorPolicy?.minAgeMs ?? 0)
}

/** When the release is old enough for this node, or null if it need not wait. */
export function oldEnoughMs(input: DecideInput, { id, hex }: ReleaseFacts): number | null {
  const ageMs = minAgeMs(input)
  if (ageMs === 0 || includesId(id, input.self.appliedNow)) return null
  return (input.memory.firstSeen?.[hex] ?? input.nowMs) + ageMs
}

export function isTooNew({ input, facts, wakeup }: RolloutContext): boolean {
  const atMs = oldEnoughMs(input, facts)
  return atMs !== null && !wakeup.reached(atMs)
}

export function ageCondition(context: RolloutContext): CheckOutcome {
  const { input, facts } = context
  const atMs = oldEnoughMs(input, facts)
  if (atMs === null) return result(true, 'no minimum age')
  return isTooNew(context)
    ? result(false, `policy.minAge ends in ${formatTimeSpan(atMs - input.nowMs)}`)
    : result(true, 'older than policy.minAge')
}
