/**
 * If no shadow passed, or the release has a release command, a single node upgrades before
 * the first stage opens.
 */
import { hasMembers } from '../state/channel-members.ts'
import { equal } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import type { U64 } from '../../evidence/draws.ts'
import { markOf } from '../../evidence/reports/analysis-mark.ts'
import { isWithdrawn, type Reporter } from '../../evidence/reports/reporter.ts'
import { runsReleaseCommand } from '../../records/authority/pace-extension.ts'
import { withStaged, type Run } from '../state/memory.ts'
import { populationOf } from '../../evidence/stage-plan.ts'
import { checkpointMs, stageAt, type RolloutContext } from '../progress/context.ts'
import { assignedNodes } from '../progress/stage-size.ts'
import { isGone, livenessOf } from '../state/liveness.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import { hasOpenHoldEnded } from './open-hold.ts'
import { networkRules, rulesOf } from '../../evidence/modes.ts'

/** The maximum number of solo canaries, tried one after another. */
const canariesMax = 2
/** Leaves room for clock differences under plans that settle in a second. */
const leastSlotMs = 4 * SECOND

interface SoloProgress {
  /** Canaries that failed or did not report in time. */
  readonly lost: number
  readonly isUnderWay: boolean
  /** The earliest time for the next canary. */
  readonly nextMs: number
}

/**
 * The reporters whose result can open the current stage. A fix has one solo canary among the broken
 * nodes, and another among the healthy ones.
 */
function soloReporters(context: RolloutContext, run: Run): readonly Reporter[] {
  const reporters = context.input.pool.reporters(context.facts.hex)
  if (!awaitsHealthyCanary(context)) return reporters
  const population = stageAt(context, run.stage)?.population ?? 0
  return reporters.filter(({ stratum }) => populationOf(stratum) === population)
}

/** A release command needs only one run, and a hotfix one success. */
function awaitsHealthyCanary({ facts: { rollout } }: RolloutContext): boolean {
  return !rollout.rules.skipsBakes && !runsReleaseCommand(rollout.policy)
}

/** Whether a broken node has passed, which lets the other broken nodes follow. */
function isFixProven(context: RolloutContext, run: Run): boolean {
  const isFixStage = stageAt(context, run.stage)?.population === 1
  return isFixStage && soloReporters(context, run).some(hasBaked)
}

function soloProgress({ input, facts, wakeup }: RolloutContext, run: Run): SoloProgress {
  const { time } = facts.rollout.policy
  const graceMs = time.reportMs + time.migrateMs + time.startMs + time.shadowMs
  const bakeMs = checkpointMs({ input, facts, wakeup }, checkpoint.success)
  let lost = 0
  let isUnderWay = false
  let nextMs = run.startMs
  for (const reporter of soloReporters({ input, facts, wakeup }, run)) {
    if (reporter.arm !== 'canary' || isWithdrawn(reporter)) continue
    const hasFailed = reporter.live.result === 'fail'
    // Another node replaces it at once. Repeated silence halts the rollout.
    if (!hasFailed && isGone(livenessOf({ input, facts, wakeup }, run, reporter))) continue
    const untilMs = reporter.receivedMs + bakeMs + (hasFailed ? 0 : graceMs)
    if (hasFailed || wakeup.reached(untilMs)) lost++
    else isUnderWay = true
    nextMs = Math.max(nextMs, untilMs)
  }
  return { lost, isUnderWay, nextMs }
}

/**
 * Opens the stage once a canary reports a measured pass, or success at the success checkpoint. In an open
 * network anyone can create keys, so silent canaries delay the others for at most `openHold`.
 */
export function endSoloIfPassed(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  if (!run.staged.solo) return run
  const isExpired = rulesOf(context).holdsExpire && hasOpenHoldEnded(context, run.startMs)
  const isWaived = !facts.rollout.rules.needsFirstSuccess
  const isTooEarly = awaitsHealthyCanary(context) && stageAt(context, run.stage)?.population === 1
  const mayOpen =
    isWaived || (!isTooEarly && (isExpired || soloReporters(context, run).some(hasBaked)))
  return mayOpen ? withStaged({ ...run, startMs: input.nowMs }, { solo: false }) : run
}

function hasBaked({ live }: Reporter): boolean {
  const mark = markOf(live)
  return (
    mark === 'measured' ||
    (live.result === 'ok' && live.seq >= reportSeq.success && mark !== 'held')
  )
}

/** The reason to stall after two lost canaries, or null. Only the signers can then continue. */
export function soloStallReason(context: RolloutContext, run: Run): string | null {
  if (!run.staged.solo || !rulesOf(context).reportsCanStall || isFixProven(context, run))
    return null
  const { lost } = soloProgress(context, run)
  if (lost < canariesMax) return null
  return `${lost} solo canaries upgraded, and none reported success`
}

/**
 * Whether this node is the next canary. The node with the lowest position should go first, but
 * nobody knows which nodes are online. A bound on the position therefore doubles every `settle`
 * period, until some node falls below it.
 */
export function isSoloTurn(context: RolloutContext, run: Run, u: U64): boolean {
  const { input, facts, wakeup } = context
  if (run.enrolments.some(({ arm }) => arm === 'canary') || isFixProven(context, run)) return true
  // A follower's result would tell nobody anything.
  if (input.pool.memberOf(input.self.nodeKey) === null && hasMembers(input, facts.rollout))
    return false
  const { lost, isUnderWay, nextMs } = soloProgress(context, run)
  if (lost >= canariesMax || isUnderWay || !wakeup.reached(nextMs)) return false
  const exclusive = runsReleaseCommand(facts.rollout.policy) ? isOwnTimeSlot(context, run) : null
  if (exclusive !== null) return exclusive
  const { settleMs } = facts.rollout.policy.gate
  const ticks = Math.floor((input.nowMs - nextMs) / settleMs)
  wakeup.reached(nextMs + (ticks + 1) * settleMs)
  return u < ((1n << 64n) << BigInt(Math.min(64, ticks))) / BigInt(facts.rollout.stagePlan.nodes)
}

/**
 * Several nodes can fall below the bound at once, and two release commands must not overlap. So the
 * stage's nodes take time slots in rotation. A node starts only in the first quarter of its slot,
 * and the others learn of it in the rest. Null if the census does not list the stage.
 */
function isOwnTimeSlot({ input, facts, wakeup }: RolloutContext, run: Run): boolean | null {
  const assigned = assignedNodes(input, facts.rollout, run.stage) ?? []
  if (assigned.length === 0 || !networkRules(input.pool).knowsMembers) return null
  const slotMs = Math.max(leastSlotMs, 2 * facts.rollout.policy.gate.settleMs)
  const slot = Math.floor(input.nowMs / slotMs)
  wakeup.reached((slot + 1) * slotMs)
  const owner = assigned.toSorted((a, b) => (a.hex < b.hex ? -1 : 1))[slot % assigned.length]
  const isOwn = owner !== undefined && equal(owner.key, input.self.nodeKey)
  return isOwn && input.nowMs - slot * slotMs < slotMs / 4
}

/** Whether the release command failed on the node that went first, which halts under every plan. */
export function hasFirstCommandFailed({ input, facts }: RolloutContext, run: Run): boolean {
  if (!run.staged.solo || !runsReleaseCommand(facts.rollout.policy)) return false
  return input.pool.reporters(facts.hex).some(({ arm, live }) => arm === 'canary' && live.tries > 1)
}
