/**
 * Runs a rollout among programs that are rarely online, and decides when this one may install. Each stage has
 * a limited number of places. An installation claims one by publishing an enrolment, and the earliest claims
 * win. A place becomes free if it is given up, or has no result for two days.
 */
import { toHex } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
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
  hotfixWidth,
  intermittentProgress,
  isTriedByFew,
  placesOf,
  type IntermittentProgress
} from '../outcome/intermittent-progress.ts'
import { completeRun } from '../outcome/proof.ts'
import { reportedMs, wasBroken } from '../state/failures.ts'
import { applySuspension } from './suspension.ts'
import type { Wait } from '../state/wait.ts'
import { canaryEnrolment, hasClaimedPlace } from '../progress/own-attempt.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import {
  abandonedMs,
  holdsOffer,
  idleRoundsMax,
  nextOfferMs
} from '../progress/intermittent-offers.ts'

/** The least number of given-up places that a stage hands out again. Larger stages allow their own size. */
const idlePlacesMin = 2

/**
 * Copies the state that `intermittentProgress` derives from the reports and the time into the run.
 * The state can change in either direction until the rollout ends. Only a late halt changes that end.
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
  const needsNoClaim = position.member === null || holdsOffer(context)
  const isConfirmed = isAdmitted && (needsNoClaim || isClaimConfirmed(context, run, progress))
  return { isAdmitted, isConfirmed, text: () => (isAdmitted ? "it is this node's turn" : waiting) }
}

function isClaimConfirmed(
  context: RolloutContext,
  run: Run,
  { stage }: IntermittentProgress
): boolean {
  if (!isTriedByFew(context.input, context.facts))
    return stageAt(context, stage.stage + 1) === undefined || hasClaimedPlace(context, run)
  // Claims are dated in whole seconds, so one that is made later in this second may come first.
  const rivalsMs = (canaryEnrolment(run)?.enrolMs ?? Infinity) + SECOND
  if (!context.wakeup.reached(rivalsMs)) return false
  return hasClaimedPlace(context, run) && isInformed(context, rivalsMs)
}

function mayInstall(
  context: RolloutContext,
  progress: IntermittentProgress,
  position: RolloutPosition
): boolean {
  const { input, facts, wakeup } = context
  const { stage, openedMs, passed } = progress
  const own = position.stage === null ? undefined : stageAt(context, position.stage)
  if (own === undefined) return false
  if (holdsOffer(context)) return true
  if (isTriedByFew(input, facts))
    return position.member === null || mayTryHotfix(context, progress, position, own.stage)
  if (facts.rollout.rules.isImmediate) return true
  // Staying on a broken release is no safer, so one pass is enough for all who run it.
  if (own.population === 1) return own.step === 1 || passed > 0
  if (stage.stage === facts.rollout.stagePlan.list.length) return true
  // Without an invite it takes no place and sends no warning, so it follows a stage behind.
  if (position.member === null) return own.stage < stage.stage

  const places = placesOf(facts, stage)
  // Broken installations have as many places again, so that they keep no healthy one from its trial.
  const isBroken = wasBroken(facts.rollout, position)
  const isRival = (other: Reporter): boolean => wasBroken(facts.rollout, other) === isBroken
  const claims = claimsOf(context, progress, Math.max(idlePlacesMin, places))
  const { self } = claims
  if (self !== undefined && hasResult(self)) return true
  const ahead = claims.ahead.filter(isRival)
  const taken = ahead.filter(
    (other) => hasResult(other) || !wakeup.reached(signedMs(context, other) + abandonedMs)
  )
  const hasRoom = (limit: number): boolean => taken.length < limit && ahead.length < 2 * limit
  if (self !== undefined || isBroken || own.stage <= stage.stage) return hasRoom(places)
  // The draw may have picked too few, or programs that nobody uses. Others then fill the stage.
  const isDrawOver = places <= tinyNodes || wakeup.reached(openedMs + stage.bakeMs / 2)
  const counts = isReporter(context, { arm: 'canary', stage: own.stage, position })
  return isDrawOver && counts && hasRoom(Math.min(places, stage.maxCanaries / 2))
}

/** Until a hotfix has passed, only members whose reports count try it, a few at a time. */
function mayTryHotfix(
  context: RolloutContext,
  progress: IntermittentProgress,
  position: RolloutPosition,
  stage: number
): boolean {
  const width = hotfixWidth(context.facts)
  const { self, ahead } = claimsOf(context, progress, idleRoundsMax * width)
  if (self !== undefined && hasResult(self)) return true
  if (self === undefined && !isReporter(context, { arm: 'canary', stage, position })) return false
  const datesOf = (nodes: readonly Reporter[]): number[] =>
    nodes.map((node) => signedMs(context, node)).toSorted((a, b) => a - b)
  const claimsMs = datesOf(ahead.filter((other) => !hasResult(other)))
  const freedMs = Math.max(...datesOf(progress.withdrawn))
  return context.wakeup.reached(nextOfferMs({ claimsMs, freedMs, width }))
}

/** This node's claim, and those before it. The first `idleMax` places that were given up are free. */
function claimsOf(
  context: RolloutContext,
  { canaries, withdrawn }: IntermittentProgress,
  idleMax: number
): { readonly self: Reporter | undefined; readonly ahead: readonly Reporter[] } {
  const ownKey = toHex(context.input.self.nodeKey)
  const byDate = (a: Reporter, b: Reporter): number =>
    signedMs(context, a) - signedMs(context, b) || byRank(a, b)
  const self = canaries.find(({ hex }) => hex === ownKey)
  const earlier = canaries.filter(
    (other) => other !== self && (self === undefined || hasResult(other) || byDate(other, self) < 0)
  )
  const idle = withdrawn.filter(({ hex }) => hex !== ownKey).toSorted(byDate)
  return { self, ahead: [...earlier, ...idle.slice(idleMax)] }
}

function signedMs({ input }: RolloutContext, node: Reporter): number {
  return reportedMs(node, input.trustState.network)
}

/** The results that block the rollout, or none. */
export function intermittentBlock(context: RolloutContext): readonly Wait[] {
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
  return result.kind !== 'trying' && result.kind !== 'withdrawn'
}
