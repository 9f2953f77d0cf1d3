import { toHex } from '../../base/bytes.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { ampleTraffic, minPlanDurationMs, stepDurationsMs } from '../plan/duration.ts'
import { formatTimeSpan } from '../approval/authority-checks.ts'
import type { RolloutMemory, Run } from '../state/memory.ts'
import { planRules } from '../../evidence/modes.ts'

/** Describes the rollout that a newer release is queued behind, and the minimum wait. */
export function describeQueueWait(
  { id, body }: KnownRelease,
  { runs }: RolloutMemory,
  nowMs: number,
  awaited: string | null = null
): string {
  const name = body.label || toShortZ32(id)
  const run = runs[toHex(id)]
  if (run === undefined) return `queued behind ${name}`
  const leftMs = minRemainingMs(body.policy, run, nowMs)
  const wait = leftMs > 0 ? ` for at least ${formatTimeSpan(leftMs)}` : ''
  return `queued behind ${name}${wait}${awaited === null ? '' : `; ${awaited}`}`
}

/** The minimum remaining time of a rollout: its bake times, excluding the time to fill stages. */
function minRemainingMs(policy: KnownRelease['body']['policy'], run: Run, nowMs: number): number {
  const { startAtMs, endAtMs } = policy.time
  const totalMs = Math.max(0, startAtMs - nowMs) + stagesLeftMs(policy, run, nowMs)
  return endAtMs > 0 ? Math.min(totalMs, Math.max(0, endAtMs - nowMs)) : totalMs
}

function stagesLeftMs(policy: KnownRelease['body']['policy'], run: Run, nowMs: number): number {
  if (!planRules(policy).hasStages)
    return Math.max(0, run.startMs + minPlanDurationMs(policy) - nowMs)
  const sinceMs = run.staged.bakeMs ?? nowMs
  const bakes = stepDurationsMs(policy, { traffic: ampleTraffic }).slice(Math.max(0, run.stage - 1))
  const [first = 0, ...later] = bakes
  return later.reduce((sum, bakeMs) => sum + bakeMs, Math.max(0, sinceMs + first - nowMs))
}
