import { unreachable } from '../../base/assert.ts'
import { PPM } from '../../base/units.ts'
import type { Band } from '../../crowd/bands.ts'
import { jitterMs } from '../../crowd/draws.ts'
import { holdLg, judge, thresholds } from '../gate/judge.ts'
import { quotaOf } from '../plan/presets.ts'
import { aloneOver, whyNobodyAlone } from './alone.ts'
import { drawnInto } from './drawn.ts'
import { overlay } from './overlay.ts'
import { evidenceToHold, isOpenHoldOver, reasonsToWait } from './reasons.ts'
import { hasFailedShadows, leaveShadow } from './shadow.ts'
import {
  Alarm,
  armsAt,
  bandAt,
  checkpointMs,
  isCovered,
  isSettled,
  standstill,
  tinyNodes,
  type Scene
} from './scene.ts'
import type { Run } from '../decide/memory.ts'

/** Stalled after this many bakes of waiting. */
const stallBakes = 3
/** Below this size a plan that is merely not SAFE goes on after a stall without any failure. */
const smallSampleNodes = 2_000
/** Stages of at most so many treated nodes judge a second failure at once. */
const failFastMax = 4

/**
 * One look at a rollout by stages (docs/gate.md §8): a pure step from run to run. The caller
 * repeats it until nothing moves, so that a node that slept catches up within one decision.
 */
export function stepStaged(scene: Scene, run: Run): Run {
  switch (run.phase) {
    case 'waiting':
      return leaveWaiting(scene, run)
    case 'shadow':
      return leaveShadow(scene, run, fill)
    case 'filling':
    case 'baking':
    case 'hold':
      return measure(scene, overlay(scene, run))
    case 'pending-halt':
      return confirm(scene, run)
    case 'stalled':
      return haltLate(scene, run) ?? widenByQuorum(scene, run) ?? run
    case 'halted':
    case 'completed':
    case 'ended':
      return run
    default:
      return unreachable(run.phase)
  }
}

function leaveWaiting(scene: Scene, run: Run): Run {
  const { input, facts } = scene
  const { policy } = facts.rollout
  if (standstill(scene) !== null || !isSettled(scene, run.seenMs)) return run
  if (bandAt(scene, 1)?.approve === 1 && facts.widenTo < 1) return run
  const reading = input.pool.verdicts(facts.hex)
  if (reading.tag === 'stage' && reading.stage > 1) {
    return { ...fill(run, reading.stage, input.nowMs), away: true }
  }
  // parameters change what runs: there is nothing to start beside it
  const isSkipped = policy.others.shadow === 'off' || facts.known.body.kind === 'params'
  if (isSkipped) return fill(run, 1, input.nowMs)
  return { ...run, phase: 'shadow', startMs: input.nowMs }
}

function fill(run: Run, stage: number, nowMs: number): Run {
  return {
    ...run,
    phase: 'filling',
    stage,
    startMs: nowMs,
    bakeMs: null,
    bakeTimes: 1,
    heldSinceMs: null,
    lapsedMs: null,
    calledUp: false
  }
}

/** Every look: crossing, hysteresis, then what the phase waits for. */
function measure(scene: Scene, run: Run): Run {
  const { input, facts } = scene
  const fold = input.pool.fold(facts.hex)
  const bounds = thresholds(facts.rollout)
  // open membership: evidence holds, it never halts, else sybils freeze the fleet (S61)
  if (!input.pool.isOpen && hasCrossed(scene)) {
    return { ...run, phase: 'pending-halt', crossedMs: input.nowMs }
  }
  const lg = holdLg(fold, facts.rollout, input.nowMs)
  const held = run.held ? lg >= bounds.holdLeft : lg >= bounds.hold
  const next = aloneOver(scene, held === run.held ? run : { ...run, held })
  const widened = widenByQuorum(scene, next)
  if (widened !== null) return widened
  return next.phase === 'filling' ? leaveFilling(scene, next) : leaveBaking(scene, next)
}

/** The evidence is enough for a halt, once it is settled and covered. */
function hasCrossed(scene: Scene): boolean {
  const { input, facts } = scene
  const { haltLg } = judge(input.pool.fold(facts.hex), facts.rollout)
  return haltLg >= thresholds(facts.rollout).halt || failFast(scene) || hasFailedShadows(scene)
}

/**
 * Tiny first stages: one failed try is repeated, a second failure is enough. Controls fail with
 * what ran before, and in a larger stage whoever reports first would own the release.
 */
function failFast({ input, facts }: Scene): boolean {
  const { policy, bands } = facts.rollout
  if (policy.gate.failFast === 'off') return false
  const isTiny = (stage: number) => {
    const band = bands.list[stage - 1]
    return (
      band !== undefined &&
      Math.min(band.kT * PPM, bands.nodes * band.widthPpm) <= failFastMax * PPM
    )
  }
  if (!isTiny(1)) return false
  const tries = input.pool
    .reporters(facts.hex)
    .filter(({ arm, stage }) => arm === 'treated' && isTiny(stage))
    .reduce((all, { live }) => all + live.tries, 0)
  return tries >= 2
}

/**
 * `widen` skips waiting, never the first bake, a crossing to a halt or the signed list (S66): what
 * stalled before its halt was covered stays where it is.
 */
function widenByQuorum(scene: Scene, run: Run): Run | null {
  const { input, facts } = scene
  if (facts.widenTo <= run.stage || run.stage < 1 || standstill(scene) !== null) return null
  if (hasCrossed(scene)) return null
  const firstMs = (bandAt(scene, 1)?.bakeMs ?? 0) * run.bakeTimes
  const baked = run.stage > 1 || (run.bakeMs !== null && input.nowMs >= run.bakeMs + firstMs)
  return baked ? fill(run, facts.widenTo, input.nowMs) : null
}

function leaveFilling(scene: Scene, run: Run): Run {
  const { input, facts, alarm } = scene
  const band = bandAt(scene, run.stage)
  if (band === undefined) return followMajority(scene, run)
  const fold = input.pool.fold(facts.hex)
  const have = fold.stages[run.stage]
  const treated = have?.treated ?? 0
  const controls = have?.controls ?? 0
  const { nowMs } = input
  const { nodes } = facts.rollout.bands
  const { treatedPpm } = armsAt(scene, band)
  // the list is signed for a fleet of leaves: who lags behind is missing in the first stages
  const isLess = treatedPpm < band.widthPpm
  const qT = isLess ? Math.min(band.qT, quotaOf(band.kT, (nodes * treatedPpm) / PPM)) : band.qT
  if (!run.solo && treated >= asDrawn(scene, run.stage, { qT, treated }) && controls >= band.qC) {
    return { ...run, phase: 'baking', bakeMs: nowMs, enrolledAtBake: treated }
  }
  if (run.stood) return run
  if (whyNobodyAlone(scene, run) !== null) return { ...run, phase: 'stalled' }
  // a draw can leave a stage of a few nodes empty, and nobody to go alone in it; a larger one that
  // is silent is another thing
  const isTiny = nodes * treatedPpm <= tinyNodes * PPM
  if (treated === 0 && isTiny && alarm.reached(run.startMs + band.bakeMs / 2)) {
    return bandAt(scene, run.stage + 1) === undefined ? run : fill(run, run.stage + 1, nowMs)
  }
  if (!alarm.reached(run.startMs + facts.rollout.policy.plan.fillWithinMs)) {
    return followMajority(scene, run)
  }
  const half = !run.solo && treated * 2 >= qT && controls * 2 >= band.qC && fold.failed === 0
  return half
    ? { ...run, phase: 'baking', bakeMs: nowMs, bakeTimes: 2, enrolledAtBake: treated }
    : { ...run, phase: 'stalled' }
}

/** Half of those whom the draw sent there, where they are counted and fewer than expected. */
function asDrawn(
  { input, facts }: Scene,
  stage: number,
  { qT, treated }: { readonly qT: number; readonly treated: number }
): number {
  const drawn = treated >= qT ? null : drawnInto(input, facts.rollout, stage)
  return drawn === null ? qT : Math.min(qT, Math.max(1, Math.ceil(drawn / 2)))
}

function leaveBaking(scene: Scene, run: Run): Run {
  const { input, facts, alarm } = scene
  const band = bandAt(scene, run.stage)
  if (band === undefined || run.bakeMs === null) return run
  if (run.stood) return run.phase === 'hold' ? run : { ...run, phase: 'hold', heldSinceMs: null }
  const jumped = followMajority(scene, run)
  if (jumped !== run) return jumped
  const hard = evidenceToHold(scene, run)
  const isBaked = alarm.reached(run.bakeMs + bakeOf(scene, run, band) * run.bakeTimes)
  const soft = isBaked ? reasonsToWait(scene, run) : []
  if (hard.length === 0 && soft.length === 0) {
    const baking: Run = run.phase === 'hold' ? { ...run, phase: 'baking', heldSinceMs: null } : run
    if (!isBaked) return baking
    if (bandAt(scene, run.stage + 1) === undefined) return { ...baking, phase: 'completed' }
    return fill(baking, run.stage + 1, input.nowMs)
  }
  const since = run.heldSinceMs ?? input.nowMs
  // more time alone may never tell: after one further bake as many reporters again speak
  const calledUp = run.calledUp === true || alarm.reached(since + band.bakeMs)
  const isSame = run.phase === 'hold' && run.heldSinceMs === since && run.calledUp === calledUp
  const open = input.pool.isOpen ? { openHeldMs: run.openHeldMs ?? since } : {}
  const held: Run = isSame ? run : { ...run, ...open, phase: 'hold', heldSinceMs: since, calledUp }
  if (input.pool.isOpen && !isOpenHoldOver(scene, held)) return held
  if (!alarm.reached(since + stallBakes * band.bakeMs)) return held
  const isQuiet = hard.length === 0 && input.pool.fold(facts.hex).failed === 0
  const next = bandAt(scene, run.stage + 1)
  // a small sample cannot be SAFE: without any failure it goes on, with one it asks
  if (isQuiet && next !== undefined && next.approve === 0 && isSmallSample(scene)) {
    return { ...fill(run, run.stage + 1, input.nowMs), bakeTimes: 2 }
  }
  return { ...held, phase: 'stalled' }
}

/** The first nodes of all bake as long as the first stage, also where tiers left that one empty. */
function bakeOf({ input, facts }: Scene, { stage }: Run, { bakeMs }: Band): number {
  const { stages } = input.pool.fold(facts.hex)
  const isFirst = stages.slice(0, stage).every((one) => one.treated === 0)
  return isFirst ? Math.max(bakeMs, facts.rollout.bands.list[0]?.bakeMs ?? 0) : bakeMs
}

function isSmallSample({ facts }: Scene): boolean {
  return facts.rollout.bands.nodes < smallSampleNodes
}

/** A node that was away goes where more than half of the drawn voters are. */
function followMajority({ input, facts }: Scene, run: Run): Run {
  if (!run.away) return run
  const reading = input.pool.verdicts(facts.hex)
  return reading.tag === 'stage' && reading.stage > run.stage
    ? fill(run, reading.stage, input.nowMs)
    : run
}

/**
 * Who waits for people goes on measuring: nodes that run the release may fail later, or their
 * reports come when a partition heals, and only a halt takes it back from the others (S63).
 */
function haltLate(scene: Scene, run: Run): Run | null {
  const { input, alarm } = scene
  if (input.pool.isOpen || !hasCrossed(scene)) return null
  // what is heard wakes a node by itself; a stall may last for weeks, so it looks seldom besides
  alarm.reached(input.nowMs + checkpointMs(scene, 1))
  const isComplete = isCovered({ ...scene, alarm: new Alarm(input.nowMs) }, run)
  return isComplete ? { ...run, phase: 'pending-halt', crossedMs: input.nowMs } : null
}

/** A bundle alone proves nothing: the own set must be settled and near-complete (S63). */
function confirm(scene: Scene, run: Run): Run {
  const { input, facts, alarm } = scene
  const { nowMs } = input
  const crossedMs = run.crossedMs ?? nowMs
  if (!hasCrossed(scene)) {
    if (run.stage === 0) return { ...run, phase: 'shadow', crossedMs: null }
    return { ...run, phase: 'hold', crossedMs: null, heldSinceMs: nowMs, held: true }
  }
  const { settleMs } = facts.rollout.policy.gate
  const isOver = alarm.reached(crossedMs + settleMs)
  if (isOver && isSettled(scene, crossedMs) && isCovered(scene, run)) {
    return { ...run, phase: 'halted' }
  }
  const bakeMs = bandAt(scene, run.stage)?.bakeMs ?? 0
  const patienceMs = Math.max(bakeMs, 4 * settleMs)
  return alarm.reached(crossedMs + patienceMs) ? { ...run, phase: 'stalled' } : run
}

/** When this node's turn in `stage` comes: the drawn delay after the local start of the stage. */
export function turnMs({ input, facts }: Scene, run: Run, stage: number): number {
  const { lottery, policy } = facts.rollout
  const bakeMs =
    facts.rollout.bands.list[stage - 1]?.bakeMs ?? checkpointMs({ input, facts } as Scene, 1)
  const windowMs = (bakeMs * policy.plan.jitter) / 1_000
  return run.startMs + jitterMs({ lottery, stage, nodeKey: input.self.nodeKey }, windowMs)
}
