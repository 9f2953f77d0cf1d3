/** Says how many requests a node serves, and what its analysis is waiting for. */
import { HOUR, SECOND } from '../../../core/base/units.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import type { NodePace } from '../../../core/records/node-pace.ts'
import type { Canary } from '../../../core/rollout/analysis/driver.ts'
import { awaitedEvidence, recentRequestRate } from '../../../core/rollout/analysis/progress.ts'
import { analysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'

export function trafficPace(
  { attempt, history }: Canary,
  { op, pointer }: CutoverState,
  trustState: TrustState,
  nowMs: number
): NodePace {
  const rate = recentRequestRate(history, nowMs)
  const requestsPerHour = Math.round((rate * HOUR) / SECOND)
  if (op?.state === 'migrated' || op?.state === 'shadow')
    return { requestsPerHour, awaits: { kind: 'shadow', requests: 0, needed: 0, leftMs: null } }
  const isRunning = attempt !== null && attempt.release === pointer?.release
  const policy = isRunning && findStoredRelease(trustState, fromZ32(attempt.release))?.body.policy
  if (!policy) return { requestsPerHour, awaits: null }
  const awaits = awaitedEvidence(attempt.analysis, analysisSettings(policy), rate)
  // A hotfix or a rollback does not wait for traffic.
  const isSkipped =
    planRules(policy).isImmediate && ['requests', 'time', 'warm-up'].includes(awaits?.kind ?? '')
  return { requestsPerHour, awaits: isSkipped ? null : awaits }
}
