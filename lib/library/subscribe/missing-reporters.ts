import { toHex } from '../../core/base/bytes.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'

export const noReportersText =
  'no member can report on this release, so its rollout cannot advance; ' +
  'give at least one installation an invite (ota-publish invite)'

/** A member enters the census up to a minute after it has learned of a rollout. */
const censusDelayMs = 3 * MINUTE

/** Whether this node waits for the results of members, and its peers know of none. */
export function lacksReporters(input: DecideInput, decision: Decision): boolean {
  const { pool, self, network, nowMs } = input
  if (decision.act.tag !== 'wait' || pool.memberOf(self.nodeKey) !== null) return false
  const { release, phase, members, canaries, controls } = decision.view
  const isActive = ['shadow', 'filling', 'hold', 'stalled'].includes(phase)
  if (release === null || !isActive || members + canaries + controls > 0) return false
  const hasCertificates = pool.tiers().some((count) => count > 0)
  const seenMs = decision.memory.runs[toHex(release)]?.seenMs ?? nowMs
  const sinceMs = hasCertificates ? seenMs + censusDelayMs : 0
  return network.peers > 0 && nowMs >= sinceMs && network.settledSince(sinceMs)
}
