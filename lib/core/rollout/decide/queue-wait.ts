import { toHex } from '../../base/bytes.ts'
import { widensOf } from '../../trust/queries/release-permission.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { ampleTraffic, minPlanDurationMs, stepDurationsMs } from '../plan/duration.ts'
import { type AuthorityCheckInput } from '../approval/authority-checks.ts'
import type { RolloutMemory, Run } from '../state/memory.ts'
import { planRules, networkRules } from '../../evidence/modes.ts'
import { describeWait } from '../state/wait-text.ts'
import type { Wait } from '../state/wait.ts'
import { formatTimeSpan } from '../../base/quantities.ts'

type Fleet = Pick<AuthorityCheckInput, 'pool' | 'nowMs' | 'trustState'>

/** Describes the rollout that a newer release is queued behind, and the minimum wait. */
export function describeQueueWait(
  { id, body }: KnownRelease,
  { runs }: RolloutMemory,
  fleet: Fleet,
  awaited: Wait | null = null
): string {
  const name = body.label || toShortZ32(id)
  const run = runs[toHex(id)]
  if (run === undefined) return `queued behind ${name}`
  // A widen skips some of the plan's waits, so their sum is no minimum.
  const isWidened = widensOf(fleet.trustState, id).length > 0
  const leftMs = isWidened ? 0 : minRemainingMs(body.policy, run, fleet)
  const wait = leftMs > 0 ? ` for at least ${formatTimeSpan(leftMs)}` : ''
  return `queued behind ${name}${wait}${awaited === null ? '' : `; ${describeWait(awaited)}`}`
}

/** The minimum remaining time of a rollout: its bake times, excluding the time to fill stages. */
function minRemainingMs(policy: KnownRelease['body']['policy'], run: Run, fleet: Fleet): number {
  const { nowMs } = fleet
  const { startAtMs, endAtMs } = policy.time
  const totalMs = Math.max(0, startAtMs - nowMs) + stagesLeftMs(policy, run, fleet)
  return endAtMs > 0 ? Math.min(totalMs, Math.max(0, endAtMs - nowMs)) : totalMs
}

function stagesLeftMs(
  policy: KnownRelease['body']['policy'],
  run: Run,
  { pool, nowMs }: Fleet
): number {
  const network = networkRules(pool)
  if (!planRules(policy).hasStages)
    return Math.max(0, run.startMs + minPlanDurationMs(policy, network) - nowMs)
  const sinceMs = run.staged.bakeMs ?? nowMs
  const bakes = stepDurationsMs(policy, { traffic: ampleTraffic, network }).slice(
    Math.max(0, run.stage - 1)
  )
  const [first = 0, ...later] = bakes
  return later.reduce((sum, bakeMs) => sum + bakeMs, Math.max(0, sinceMs + first - nowMs))
}
