/** The state and the turns of a rollout among programs that are rarely online. */
import { toHex } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import { byRank } from '../../evidence/draws.ts'
import { isUnderWay, type Run } from '../state/memory.ts'
import { isReporter } from '../reporting/own-evidence.ts'
import {
  isActive,
  isInformed,
  mayStart,
  stageAt,
  isSuspended,
  tinyNodes,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import {
  intermittentProgress,
  placesOf,
  type IntermittentProgress
} from '../outcome/intermittent-progress.ts'
import { completeRun } from '../outcome/proof.ts'
import { wasBroken } from '../state/broken-reporters.ts'
import { applySuspension } from './suspension.ts'
import type { Wait } from '../state/wait.ts'
import { hasClaimedPlace } from '../progress/own-attempt.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { reportedMs } from '../state/accepted-failures.ts'

/** An installation that has no result by then may never run again, and another takes its place. */
const abandonedMs = 2 * DAY

/**
 * Copies the state that `intermittentProgress` derives from the reports and the time into the run.
 * The state can change in either direction until the rollout ends, and only that end is permanent.
 */
export function stepIntermittent(context: RolloutContext, before: Run): Run {
  const { input, facts, wakeup } = context
  if (!isUnderWay(before)) return before
  const isWaiting = before.phase === 'waiting'
  if (isWaiting && (isSuspended(context) || !mayStart(context, before))) return before
  // Reports may have been lost since the last run, or be about to arrive.
  if (!isInformed(context, before.seenMs)) return before
  const run = isWaiting ? before : applySuspension(context, before)
  const { phase, stage, changesMs } = intermittentProgress(input, facts)
  for (const atMs of changesMs) wakeup.reached(atMs)
  if (phase === run.phase && stage.stage === run.stage) return run
  const next = { ...run, stage: stage.stage, startMs: isWaiting ? input.nowMs : run.startMs }
  return phase === 'completed' ? completeRun(context, next) : { ...next, phase }
}

/** Whether this node may install the release now, and the explanation for `why`. */
export function intermittentPlace(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): { readonly isAdmitted: boolean; readonly isConfirmed: boolean; readonly text: () => string } {
  const progress = intermittentProgress(context.input, context.facts)
  const isLive = isActive(run) && isInformed(context, run.seenMs)
  const isAdmitted = isLive && mayInstall(context, progress, position)
  const { stage, passed, quota } = progress
  const waiting = `stage ${stage.stage} is open to others; ${passed} of ${quota} have passed it`
  const isLimited = position.member !== null && stageAt(context, stage.stage + 1) !== undefined
  const isConfirmed = isAdmitted && (!isLimited || hasClaimedPlace(context, run))
  return { isAdmitted, isConfirmed, text: () => (isAdmitted ? "it is this node's turn" : waiting) }
}

function mayInstall(
  context: RolloutContext,
  progress: IntermittentProgress,
  position: RolloutPosition
): boolean {
  const { input, facts, wakeup } = context
  const { stage, openedMs, passed, canaries } = progress
  const own = position.stage === null ? undefined : stageAt(context, position.stage)
  if (own === undefined) return false
  if (facts.rollout.rules.isImmediate) return true
  // Staying on a broken release is no safer, so one pass is enough for all who run it.
  if (own.population === 1) return own.step === 1 || passed > 0
  if (stage.stage === facts.rollout.stagePlan.list.length) return true
  // Without an invite it takes no place and sends no warning, so it follows a stage behind.
  if (position.member === null) return own.stage < stage.stage

  const ownKey = toHex(input.self.nodeKey)
  const self = canaries.find(({ hex }) => hex === ownKey)
  if (self !== undefined && hasResult(self)) return true
  // Broken installations have as many places again, so that they keep no healthy one from its trial.
  const isBroken = wasBroken(facts.rollout, position)
  const others = canaries.filter(
    (other) => other !== self && wasBroken(facts.rollout, other) === isBroken
  )
  const signedMs = (node: Reporter): number => reportedMs(node, input.trustState.network)
  const ahead = others.filter(
    (other) =>
      self === undefined ||
      hasResult(other) ||
      (signedMs(other) - signedMs(self) || byRank(other, self)) < 0
  )
  const taken = ahead.filter(
    (other) => hasResult(other) || !wakeup.reached(signedMs(other) + abandonedMs)
  )
  const places = placesOf(facts, stage)
  const hasRoom = (limit: number): boolean => taken.length < limit && ahead.length < 2 * limit
  if (self !== undefined || isBroken || own.stage <= stage.stage) return hasRoom(places)
  // The draw may have picked too few, or programs that nobody uses. Others then fill the stage.
  const isDrawOver = places <= tinyNodes || wakeup.reached(openedMs + stage.bakeMs / 2)
  const counts = isReporter(context, { arm: 'canary', stage: own.stage, position })
  return isDrawOver && counts && hasRoom(Math.min(places, stage.maxCanaries / 2))
}

/** The results that hold the rollout, or none. */
export function intermittentHold(context: RolloutContext): readonly Wait[] {
  const { input, facts } = context
  const { phase, doubts, canaries } = intermittentProgress(input, facts)
  if (phase !== 'hold') return []
  const failed = doubts.filter(({ result }) => result.kind !== 'doubt').length
  const of = canaries.filter(hasResult).length
  return [{ kind: 'bad-results', failed, worse: doubts.length - failed, of }]
}

/** What the stage is waiting for, other than time. */
export function intermittentWait({ input, facts }: RolloutContext): Wait | null {
  const { phase, stage, passed, quota, doubts } = intermittentProgress(input, facts)
  const next = facts.rollout.stagePlan.list[stage.stage]
  if (phase === 'baking' && next?.approve === 1) return { kind: 'widen', stage: next.stage }
  if (phase !== 'filling') return null
  if (passed < quota) return { kind: 'passes', have: passed, need: quota, stage: stage.stage }
  return doubts.length === 0
    ? { kind: 'healthy-pass' }
    : { kind: 'more-results', bad: doubts.length }
}

export function intermittentStall({ input, facts, wakeup }: RolloutContext): Wait | null {
  const { phase, stage, openedMs } = intermittentProgress(input, facts)
  const isLate = wakeup.reached(openedMs + facts.rollout.policy.plan.fillWithinMs)
  return phase === 'filling' && isLate ? { kind: 'unfilled', stage: stage.stage } : null
}

function hasResult({ result }: Reporter): boolean {
  return result.kind !== 'trying'
}
