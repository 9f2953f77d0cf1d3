import type { U64 } from '../../crowd/draws.ts'
import type { Reporter } from '../../crowd/sets/reporter.ts'
import type { Run } from '../decide/memory.ts'
import { checkpointMs, type Scene } from './scene.ts'

/** Where nobody could look at a release in a shadow, so many go alone, one by one (S115). */
const aloneMax = 2

/** Whoever went alone so far. */
interface Alone {
  /** Failed, or were not heard of again in time. */
  readonly lost: number
  readonly isUnderWay: boolean
  /** From when on the next one may go. */
  readonly nextMs: number
}

function lookAlone({ input, facts, alarm }: Scene, run: Run): Alone {
  const { time } = facts.rollout.policy
  const grantMs = time.reportMs + time.migrateMs + time.startMs + time.shadowMs
  const bakeMs = checkpointMs({ input, facts, alarm }, 1)
  let lost = 0
  let isUnderWay = false
  let nextMs = run.startMs
  for (const one of input.pool.reporters(facts.hex)) {
    if (one.arm !== 'treated') continue
    const hasFailed = one.live.result === 'fail'
    const untilMs = one.heardMs + bakeMs + (hasFailed ? 0 : grantMs)
    if (hasFailed || alarm.reached(untilMs)) lost++
    else isUnderWay = true
    nextMs = Math.max(nextMs, untilMs)
  }
  return { lost, isUnderWay, nextMs }
}

/**
 * The first node went alone; its report at checkpoint 1 opens the stage. In an open network keys
 * cost nothing, and silence of some keeps the others for `openHold` at most (S61).
 */
export function aloneOver(scene: Scene, run: Run): Run {
  const { input, facts, alarm } = scene
  if (!run.solo) return run
  const { openHoldMs } = facts.rollout.policy.gate
  const isOver = input.pool.isOpen && alarm.reached(run.startMs + openHoldMs)
  const isWell = isOver || input.pool.reporters(facts.hex).some(hasBaked)
  return isWell ? { ...run, solo: false, startMs: input.nowMs } : run
}

function hasBaked({ live }: Reporter): boolean {
  return live.result === 'ok' && live.seq >= 2
}

/** Why nobody goes any more: two were lost, and only people can say whether a third should. */
export function whyNobodyAlone(scene: Scene, run: Run): string | null {
  if (!run.solo || scene.input.pool.isOpen) return null
  const { lost } = lookAlone(scene, run)
  if (lost < aloneMax) return null
  return `${lost} nodes went alone, and none of them said that it fares well`
}

/**
 * Whether this node is the one that goes alone: the smallest place, as the bound doubles with each
 * `settle` until somebody is below it.
 */
export function isMyTurnAlone(scene: Scene, run: Run, u: U64): boolean {
  const { input, facts, alarm } = scene
  if (run.mine.some(({ arm }) => arm === 'treated')) return true
  const { lost, isUnderWay, nextMs } = lookAlone(scene, run)
  if (lost >= aloneMax || isUnderWay || !alarm.reached(nextMs)) return false
  const { settleMs } = facts.rollout.policy.gate
  const ticks = Math.floor((input.nowMs - nextMs) / settleMs)
  alarm.reached(nextMs + (ticks + 1) * settleMs)
  return u < ((1n << 64n) << BigInt(Math.min(64, ticks))) / BigInt(facts.rollout.bands.nodes)
}
