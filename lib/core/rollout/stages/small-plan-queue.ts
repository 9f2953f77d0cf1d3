/** Tracks whose turn it is in a small plan, and skips nodes that do not take theirs. */
import { toHex } from '../../base/bytes.ts'
import type { CensusMember } from '../../evidence/census/census-set.ts'
import { checkpointMs, type RolloutContext } from '../progress/context.ts'
import { isFirstNodeDone } from '../progress/pace.ts'
import { withSmall, type Run } from '../state/memory.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'

/** The waiting nodes in order, and how many may start now. */
interface Queue {
  readonly waiting: readonly CensusMember[]
  readonly free: number
}

/**
 * Records since when each node has been next, and moves those that time out to the back. A node
 * applies this to itself too, or it would upgrade together with those that skipped it.
 */
export function updateQueue(context: RolloutContext, run: Run, { waiting, free }: Queue): Run {
  const { input, wakeup } = context
  const { nowMs } = input
  const ownKey = toHex(input.self.nodeKey)
  const front: Record<string, number> = {}
  let late = run.small.late
  const next = waiting.slice(0, free)
  // No node needs to be skipped if all may start at once.
  const hasBacklog = waiting.length > next.length
  for (const { hex } of next) {
    const sinceMs =
      hex === ownKey ? (run.small.nextMs ?? ownTurnMs(context)) : (run.small.front[hex] ?? nowMs)
    if (hasBacklog && wakeup.reached(sinceMs + turnTimeoutMs(context, hex === ownKey))) {
      late = [...late.filter((other) => other !== hex), hex]
    } else front[hex] = sinceMs
  }
  const { [ownKey]: nextMs = null, ...others } = front
  const same =
    nextMs === run.small.nextMs && late === run.small.late && equalFront(others, run.small.front)
  return same ? run : withSmall(run, { nextMs, front: others, late })
}

/**
 * Since when this node counts as next. It confirms its turn for a settle period, in which the fleet
 * agrees on the order. In a paced plan that has happened while the first node was observed.
 */
function ownTurnMs(context: RolloutContext): number {
  const { input, facts } = context
  const isAgreed = !facts.rollout.rules.isImmediate && isFirstNodeDone(context)
  return input.nowMs - (isAgreed ? facts.rollout.policy.gate.settleMs : 0)
}

/** Whether a waiting node has let its turn pass. */
export function hasMissedTurn(context: RolloutContext, run: Run, hex: string): boolean {
  if (run.small.late.includes(hex)) return true
  const sinceMs =
    hex === toHex(context.input.self.nodeKey) ? run.small.nextMs : (run.small.front[hex] ?? null)
  return sinceMs !== null && context.wakeup.reached(sinceMs + turnTimeoutMs(context, false))
}

/**
 * How long a node has to take its turn. It gives up before its peers skip it, so that they learn of
 * a last-moment start in time.
 */
function turnTimeoutMs(context: RolloutContext, isSelf: boolean): number {
  const { policy, rules } = context.facts.rollout
  if (rules.isImmediate) return immediateTimes.turnMs - (isSelf ? immediateTimes.provenMs : 0)
  const { settleMs } = policy.gate
  // A node confirms its turn for a settle period, and must not give it up meanwhile.
  const turnMs = Math.max(checkpointMs(context, checkpoint.success), settleMs)
  return 2 * (turnMs + (isSelf ? 0 : settleMs))
}

function equalFront(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>
): boolean {
  const keys = Object.keys(a)
  return keys.length === Object.keys(b).length && keys.every((key) => a[key] === b[key])
}
