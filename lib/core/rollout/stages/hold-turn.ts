/** Chooses the nodes that upgrade in a blocked stage, to provide the evidence that decides it. */
import type { Bytes } from '../../base/bytes.ts'
import { cached } from '../../base/once.ts'
import { PPM } from '../../base/units.ts'
import { jitterDraw, type U64 } from '../../evidence/draws.ts'
import type { Aggregate } from '../../evidence/reports/aggregator.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { checkpointMs, tallyOf, type RolloutContext } from '../progress/context.ts'
import { canaryEnrolment, hasWithdrawn, keepsTurn } from '../progress/own-attempt.ts'
import type { Run } from '../state/memory.ts'
import { renewedFailures } from './open-hold.ts'

/**
 * Two early failures cause a hold, which could never halt or clear without more evidence. So nodes
 * keep upgrading one at a time in jitter order, each after the previous report is due, up to the
 * stage's number of reporters.
 */
export function mayUpgradeUnderHold(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  const { rollout } = facts
  const planned = rollout.stagePlan.list[run.stage - 1]
  const aggregate = input.pool.aggregate(facts.hex)
  if (planned === undefined) return false
  if (!input.self.member || renewedFailures(context).length > 0) return false
  // After a brake or pause, continue only once the evidence has cleared.
  if ((run.lapsedMs ?? null) !== null) return false
  const maxCanaries =
    run.staged.reservesActive === true ? planned.maxCanariesOnHold : planned.maxCanaries
  if ((aggregate.stages[run.stage]?.canaries ?? 0) >= maxCanaries) return false
  if (keepsTurn(context, run) && canaryEnrolment(run)?.stage === run.stage) return true
  // A node that has withdrawn cannot enrol again, so the next one would not see it begin.
  if (hasWithdrawn(run)) return false
  const last = lastSwitched(context, run.stage)
  if (last === null) return true
  const openMs = last.receivedMs + checkpointMs(context, checkpoint.first)
  if (!wakeup.reached(openMs)) return false
  const { settleMs } = rollout.policy.gate
  // The eligible range doubles every `settle`, because the next nodes may be offline.
  const arm = Math.max(1, Math.floor((rollout.stagePlan.nodes * planned.widthPpm) / PPM))
  const behind = delayOf(context, run.stage, input.self.nodeKey) - last.delay
  let ticks = 0
  while (ticks < 64 && ((1n << 64n) << BigInt(ticks)) / BigInt(arm) < behind) ticks++
  return wakeup.reached(openMs + ticks * settleMs)
}

interface Switched {
  readonly receivedMs: number
  readonly delay: U64
}

/** The latest enrolment time and the largest jitter draw among a stage's canaries. */
function lastSwitched(context: RolloutContext, stage: number): Switched | null {
  const aggregate = context.input.pool.aggregate(context.facts.hex)
  const byStage = cached(cache, aggregate, () => new Map())
  return cached(byStage, stage, () => {
    const canaries = tallyOf(context).canaries.filter((reporter) => reporter.stage === stage)
    if (canaries.length === 0) return null
    const delays = canaries.map(({ key }) => delayOf(context, stage, key))
    return {
      receivedMs: Math.max(...canaries.map(({ receivedMs }) => receivedMs)),
      delay: delays.reduce((a, b) => (a > b ? a : b))
    }
  })
}

const cache = new WeakMap<Aggregate, Map<number, Switched | null>>()

function delayOf({ facts }: RolloutContext, stage: number, nodeKey: Bytes): U64 {
  return jitterDraw({ draw: facts.rollout.draw, stage, nodeKey })
}
