/**
 * Derives the state of a rollout among programs that are rarely online. It depends only on the signed dates,
 * the reports and the time, so a program that runs for a second reaches the same result as one that has
 * watched for days. A stage has a number of places (installations that may take the release). It ends after a
 * quota of passes and its bake time.
 */
import { HOUR, PPM, SECOND } from '../../base/units.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import { type Reporter } from '../../evidence/reports/reporter.ts'
import type { PlannedStage } from '../../evidence/stage-plan.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { networkRules } from '../../evidence/modes.ts'
import { reportedMs, wasBroken } from '../state/failures.ts'
import { firstStageEndMs } from '../state/first-stage.ts'
import { countResults, failedAttempts, quotaOf } from '../../grounds/tally.ts'

interface Knowledge {
  readonly trustState: TrustState
  readonly pool: PoolView
  readonly nowMs: number
}

export interface IntermittentProgress {
  /** `baking`: enough installations have passed, and only time is missing. */
  readonly phase: 'filling' | 'baking' | 'hold' | 'halted' | 'completed'
  readonly stage: PlannedStage
  /** When the stage was due to open, by the release's clock. */
  readonly openedMs: number
  readonly canaries: readonly Reporter[]
  /** Those that have given up their place, and may still start the release. */
  readonly withdrawn: readonly Reporter[]
  readonly passed: number
  /** The passes that the stage needs. */
  readonly quota: number
  /** Installations that failed or look worse, except those that a `widen` has accepted. */
  readonly doubts: readonly Reporter[]
  /** The times at which the result may change without new reports. */
  readonly changesMs: readonly number[]
}

/** The least time for a stage in which every place has been taken by an installation that passed. */
const briefBakeMs = HOUR
/** After this many bakes, a stage is judged by the installations that have turned up. */
const overdueBakes = 3
/** A hotfix is offered to one in this many installations at a time. */
const nodesPerOffer = 100
/** The most at a time, which keeps all offers among the 200 installations that report. */
const hotfixWidthMax = 12
/** The rounds of offers in a hotfix's first day. Its failures are measured against these. */
const firstRounds = 4

export function intermittentProgress(input: Knowledge, facts: ReleaseFacts): IntermittentProgress {
  const { pool, nowMs } = input
  const { policy, stagePlan, rules } = facts.rollout
  const tally = countResults(pool.reporters(facts.hex).filter(({ conflict }) => !conflict))
  const { active: canaries, passed: passes, withdrawn } = tally
  const signedMs = (node: Reporter): number => reportedMs(node, input.trustState.network)
  const passed = passes.length
  const bad = [...tally.failing, ...tally.doubts]
  const acceptsAll = rules.isImmediate && !isTriedByFew(input, facts)
  const doubts = acceptsAll ? [] : bad.filter((node) => signedMs(node) > facts.widenedMs)
  const results = passed + bad.length
  const isHeld = isAlarming(input, facts, doubts, results)
  const isClean = !isHeld && isTolerable(facts, doubts.length, results)
  // A release that was queued is overdue from the start, so its reports must be old as well.
  const successMs = policy.gate.checkpointsMs[checkpoint.success] ?? 0
  const startMs = Math.max(facts.known.body.head.issuedMs, policy.time.startAtMs)
  // The first pass after a withdrawal has the number of an old one.
  const isOld = (node: Reporter): boolean =>
    node.result.age >= reportSeq.success && signedMs(node) + SECOND >= startMs + successMs
  const hasOldPass = passes.some((node) => isOld(node) || nowMs >= signedMs(node) + successMs)

  const stages = stagePlan.list.filter(({ population }) => population === 0)
  // Passes against a broken version do not end the first stage, unless no other node turns up.
  const isTried =
    facts.known.body.fixes !== null ||
    rules.isImmediate ||
    passes.some((node) => !wasBroken(facts.rollout, node)) ||
    nowMs >= startMs + overdueBakes * (stages[0]?.bakeMs ?? 0)
  // A later report has replaced the first pass of an installation that has lasted this long.
  const hasLasted = passes.some(isOld)
  const observedMs = hasLasted ? -Infinity : firstStageEndMs(input.trustState, facts, passes)
  let dueMs = startMs
  for (const [index, stage] of stages.entries()) {
    const next = stages[index + 1]
    const openedMs = stage.stage === facts.widenTo ? Math.min(dueMs, facts.widenedMs) : dueMs
    dueMs = openedMs + stage.bakeMs
    if (next !== undefined && (rules.isImmediate || facts.widenTo >= next.stage)) continue

    const places = placesOf(facts, stage)
    const overdueMs = openedMs + overdueBakes * stage.bakeMs
    const expected = hasOldPass && nowMs >= overdueMs ? Math.min(places, canaries.length) : places
    const sampled = Math.ceil((stage.maxCanaries * stage.step) / 4)
    const quota = rules.isImmediate ? 1 : Math.min(quotaOf(rules, expected), sampled)
    // Anyone can forge a pass in an open network, so there only the clock ends a bake.
    const briefMs = startMs + stage.step * briefBakeMs
    const isFull = networkRules(pool).trustsReports && passed >= places && bad.length === 0
    const isDue = nowMs >= Math.max(observedMs, isFull ? Math.min(briefMs, dueMs) : dueMs)
    const isBaked = rules.isImmediate || isDue
    const isApproved = next?.approve !== 1 && !facts.paused
    const isProven = isTried && isClean && passed >= quota && isBaked && isApproved
    if (isProven && next !== undefined) continue

    const waiting = isTried && passed >= quota && isClean ? 'baking' : 'filling'
    const running = isHeld ? 'hold' : isProven ? 'completed' : waiting
    const phase = mustHalt(input, facts, tally.failing, results) ? 'halted' : running
    const changesMs = [briefMs, dueMs, overdueMs, observedMs]
    return { phase, stage, openedMs, canaries, withdrawn, passed, quota, doubts, changesMs }
  }
  throw new Error(`release ${facts.hex} has no stage`)
}

/** Whether the release is a hotfix, which a few installations try first unless the signers waive that. */
export function isTriedByFew(
  { trustState }: Pick<Knowledge, 'trustState'>,
  { id, rollout }: ReleaseFacts
): boolean {
  return rollout.rules.isHotfix && !isWidenedToAll(trustState, id)
}

/** How many installations are offered such a hotfix at a time. */
export function hotfixWidth({ rollout }: ReleaseFacts): number {
  return Math.min(hotfixWidthMax, Math.ceil(rollout.stagePlan.nodes / nodesPerOffer))
}

/** How many installations may have the release by the end of a stage. */
export function placesOf({ rollout }: ReleaseFacts, { reachPpm }: PlannedStage): number {
  return Math.ceil((rollout.stagePlan.nodes * reachPpm) / PPM)
}

/** Machines have faults of their own: allow the plan's ceiling plus two standard deviations. */
function isTolerable({ rollout }: ReleaseFacts, bad: number, of: number): boolean {
  const mean = (of * rollout.policy.gate.hardCeilingPpm) / PPM
  return 5 * bad <= of && bad <= mean + 2 * Math.sqrt(mean)
}

/** Failures arrive before passes, so they are measured against at least the whole first stage. */
function isAlarming(
  input: Knowledge,
  facts: ReleaseFacts,
  bad: readonly Reporter[],
  results: number
): boolean {
  const { list, nodes } = facts.rollout.stagePlan
  const sizeOf = ({ maxCanaries, widthPpm }: PlannedStage): number =>
    Math.min(maxCanaries, Math.ceil((nodes * widthPpm) / PPM))
  const first = list.find(({ population }) => population === 0)
  const firstSize = first === undefined ? 1 : sizeOf(first)
  const least = isTriedByFew(input, facts)
    ? Math.min(firstSize, firstRounds * hotfixWidth(facts))
    : firstSize
  if (!isTolerable(facts, bad.length, Math.max(results, least))) return true
  // Forged passes must not outnumber real failures, so the signed size of each stage counts too.
  const isAlarmingIn = (planned: PlannedStage): boolean => {
    const own = bad.filter((node) => node.stage === planned.stage)
    return !isTolerable(facts, own.length, Math.max(least, sizeOf(planned)))
  }
  return !networkRules(input.pool).trustsReports && list.some(isAlarmingIn)
}

/** A halt takes two failed attempts by members, and a `widen` does not prevent it. */
function mustHalt(
  input: Knowledge,
  facts: ReleaseFacts,
  failed: readonly Reporter[],
  results: number
): boolean {
  return (
    networkRules(input.pool).trustsReports &&
    failedAttempts(failed) >= 2 &&
    isAlarming(input, facts, failed, results)
  )
}
