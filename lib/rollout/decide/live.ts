import { equal } from '../../base/bytes.ts'
import { jitterMs } from '../../crowd/draws.ts'
import { enrol } from '../say/own.ts'
import { isJustBack, openedMs } from '../stages/back.ts'
import { isInNoArm, mayRestartNow } from '../stages/restart.ts'
import { standingOf, type Scene, type Standing } from '../stages/scene.ts'
import { isMyShadow } from '../stages/shadow.ts'
import { turnOf } from '../stages/turn.ts'
import { isClockOff } from './against.ts'
import type { ConditionId } from './decision.ts'
import { deedFor, type Choice, type Chosen } from './deed.ts'
import type { Draft } from './draft.ts'
import type { ReleaseFacts } from './facts.ts'
import type { Mine, Run } from './memory.ts'

/** One node in a live rollout: enrol as control, or switch when its turn has come. */
export function takeTurn(choice: Choice, facts: ReleaseFacts): Chosen | null {
  const { draft, alarm } = choice
  const scene = { input: draft.input, facts, alarm }
  const run = draft.runOf(facts.hex)
  const { running } = draft.input.node
  if (run === null) return null
  const standing = standingOf(scene)
  if (running !== null && equal(running, facts.id)) {
    enrolRunning(scene, draft, { run, standing })
    return null
  }
  const turn = turnOf(scene, run, standing)
  if (isMyShadow(scene, run, standing)) {
    return deedFor(choice, facts, { way: 'live', turn, shadows: true })
  }
  const chosen = deedFor(choice, facts, { way: 'live', turn })
  if (chosen.act.tag === 'upgrade') {
    const stage = standing.stage ?? run.stage
    const counted = turn.counted && !isTreated(run) && !isInNoArm(scene)
    const spoken = counted
      ? enrol(scene, run, { arm: 'treated', stage, standing })
      : { run: isTreated(run) ? run : silently(run, stage, draft.input.nowMs), say: [] }
    draft.setRun(facts.hex, spoken.run)
    draft.say(spoken.say)
    return chosen
  }
  // whatever keeps a node from treatment keeps it from the control arm as well
  const stays = () => {
    const answers = chosen.answers()
    return staying.every((id) => answers[id]?.ok === true)
  }
  const isDue = isControl(scene, run, standing.stage)
  let now = run
  if (isDue && !isClockOff(draft.input.network.clockSkewMs) && stays()) {
    const spoken = enrol(scene, run, { arm: 'control', stage: run.stage, standing })
    now = spoken.run
    draft.setRun(facts.hex, now)
    draft.say(spoken.say)
  }
  // bytes that are to come come first: the machine does one thing at a time
  const isFree = chosen.act.tag === 'wait' && mayRestartNow(scene, now) && stays()
  return isFree ? { ...chosen, act: { tag: 'restart', release: facts.id } } : chosen
}

/** After a resume that undid nothing, who runs the release enrols as it runs. */
function enrolRunning(
  scene: Scene,
  draft: Draft,
  { run, standing }: { readonly run: Run; readonly standing: Standing }
): void {
  const { facts, input } = scene
  const { treatment } = input.node
  const isResumed = treatment !== null && treatment.resume < run.resume
  if (!isResumed || !equal(treatment.release, facts.id) || isTreated(run)) return
  // it failed here and had no way back: unwell before this treatment, it belongs in no arm
  if (treatment.state !== 'running' || isInNoArm(scene)) return
  if (run.phase !== 'filling' || run.stage < 1) return
  const stage = facts.rollout.bands.small ? 1 : standing.stage
  if (stage === null || isJustBack(scene, run)) return
  const spoken = enrol(scene, run, { arm: 'treated', stage, standing })
  draft.setRun(facts.hex, spoken.run)
  draft.say(spoken.say)
}

function isTreated(run: Run): boolean {
  return run.mine.some(({ arm }) => arm === 'treated')
}

/** It upgrades later than its hash says, or out of turn: that is remembered, and told to nobody. */
function silently(run: Run, stage: number, nowMs: number): Run {
  const mine: Mine = {
    arm: 'treated',
    stage,
    stratum: 0,
    enrolMs: nowMs,
    speaks: false,
    seq: 0,
    over: true
  }
  return { ...run, mine: [...run.mine, mine] }
}

/** A control of the stage enrols at its own drawn moment, like those who switch. */
function isControl(scene: Scene, run: Run, stage: number | null): boolean {
  const { facts, input, alarm } = scene
  if (facts.rollout.bands.small || run.away || run.solo || isInNoArm(scene)) return false
  if (run.phase !== 'filling' && run.phase !== 'baking' && run.phase !== 'hold') return false
  if (run.stage < 1 || (stage !== null && stage <= run.stage)) return false
  if (run.mine.some((mine) => mine.stage === run.stage)) return false
  const band = facts.rollout.bands.list[run.stage - 1]
  if (band === undefined) return false
  const { lottery, policy } = facts.rollout
  const windowMs = (band.bakeMs * policy.plan.jitter) / 1_000
  const delay = jitterMs({ lottery, stage: run.stage, nodeKey: input.self.nodeKey }, windowMs)
  return alarm.reached(openedMs(scene, run) + delay)
}

/** What keeps a node from taking a release at all, now and later. */
const staying: readonly ConditionId[] = [
  'level',
  'hold',
  'pin',
  'consent',
  'requirements',
  'platform',
  'selector',
  'barrier',
  'dead-end',
  'window',
  'quarantine'
]
