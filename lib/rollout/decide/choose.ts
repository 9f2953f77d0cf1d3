import { equal } from '../../base/bytes.ts'
import { jitterMs, undoMs } from '../../crowd/draws.ts'
import { momentOf, undoes, type Scene } from '../stages/scene.ts'
import type { Turn } from '../stages/turn.ts'
import { isUnopposed } from './against.ts'
import { behindText } from './behind.ts'
import { answersOf, conditionsOf, mayReturnTo } from './conditions.ts'
import type { Act } from './decision.ts'
import { deedFor, type Choice, type Chosen } from './deed.ts'
import type { ReleaseFacts } from './facts.ts'
import { takeTurn } from './live.ts'
import type { Run } from './memory.ts'
import { once } from './once.ts'
import { isOpenTo } from './operator.ts'
import { isNewer, isPast, statusOf } from './queue.ts'

/**
 * Take back, else install first, else what the operator takes by hand, else the live rollout, else
 * what the fleet has completed.
 */
export function choose(choice: Choice): Chosen {
  const { draft, releases, live, alarm } = choice
  const undo = undoOf(choice)
  if (undo !== null) return { act: undo, about: null, conditions: () => [] }
  const { input } = draft
  if (input.node.running === null) return installFirst(choice)
  const byHand = takeByHand(choice)
  if (byHand !== null && byHand.act.tag !== 'wait') return byHand
  const asked = live === null || isPast(input, live) ? null : takeTurn(choice, live)
  if (asked !== null && asked.act.tag !== 'wait') return asked
  const completed = releases.filter(
    (facts) => statusOf(input, facts) === 'completed' && isNewer(input, facts)
  )
  // S50: who has a barrier before it takes that one first; a pin or a skip leaves the others
  const late = completed.findLast((facts) => isOpenTo(input, facts)) ?? completed.at(-1)
  if (late !== undefined && late !== live) {
    const run = draft.runOf(late.hex)
    const turn = lateTurn({ input, facts: late, alarm }, run)
    const caught = deedFor(choice, late, { way: 'catch-up', turn })
    if (caught.act.tag !== 'wait' || (asked === null && byHand === null)) return caught
  }
  return byHand ?? asked ?? aboutNewest(choice)
}

/**
 * `apply --now` of a release whose rollout has not begun, or is over: it waits neither for the one
 * before nor for its own delay. A node that gets its releases as files hears of no end of a
 * rollout, and would stay behind the first one for ever.
 */
function takeByHand(choice: Choice): Chosen | null {
  const { draft, releases, live } = choice
  const { input } = draft
  const facts = releases.findLast(
    (one) =>
      one !== live &&
      (input.self.appliedNow ?? []).some((id) => equal(id, one.id)) &&
      isNewer(input, one) &&
      !['halted', 'ended'].includes(statusOf(input, one))
  )
  return facts === undefined ? null : deedFor(choice, facts, { way: 'by-hand', turn: null })
}

/** Own failure is the node's; this is what the fleet or a quorum asks for, spread over minutes. */
function undoOf({ draft, releases, alarm }: Choice): Act | null {
  const { input } = draft
  const { running, previous } = input.node
  if (running === null || previous === null || !mayReturnTo({ input }, previous)) return null
  const facts = releases.find(({ id }) => equal(id, running))
  if (facts === undefined) return null
  const { policy } = facts.rollout
  const run = draft.runOf(facts.hex)
  const abortedMs = input.memory.aborted[facts.hex]
  const scene = { input, facts, alarm }
  const isHalt =
    run?.phase === 'halted' &&
    run.resume === facts.rollout.resume &&
    undoes(scene, run.haltStage ?? 1)
  const learnedMs = abortedMs ?? (isHalt ? run.learnedMs : null)
  if (learnedMs === null) return null
  const delay = undoMs(facts.id, input.self.nodeKey, policy.halt.undoSpreadMs)
  const atMs = learnedMs + delay
  alarm.reached(atMs)
  const why = abortedMs === undefined ? 'halted' : 'aborted'
  return { tag: 'undo', release: facts.id, atMs, why }
}

/**
 * Nothing installed: the newest completed release, else the newest not halted; own checks only. One
 * that is braked, paused, in dispute or below a floor is passed over while there is another (S46).
 */
function installFirst(choice: Choice): Chosen {
  const { draft, releases } = choice
  const { input } = draft
  const fits = releases.filter(
    (facts) =>
      facts.equals === 0 &&
      !input.node.quarantine.some(({ release, why }) => why === 'own' && equal(release, facts.id))
  )
  const moment = momentOf(input)
  const completed = fits.filter((facts) => statusOf(input, facts) === 'completed')
  const others = fits.filter((facts) => {
    const status = statusOf(input, facts)
    return status !== 'halted' && status !== 'ended'
  })
  const isFree = (facts: ReleaseFacts) => isUnopposed(moment, facts) && isOpenTo(input, facts)
  const facts =
    completed.findLast(isFree) ?? others.findLast(isFree) ?? completed.at(-1) ?? others.at(-1)
  return facts === undefined
    ? aboutNewest(choice)
    : deedFor(choice, facts, { way: 'first', turn: null })
}

/** A late joiner takes a completed release after its drawn delay, uncounted. */
function lateTurn({ facts, input, alarm }: Scene, run: Run | null): Turn {
  const { lottery, policy, bands } = facts.rollout
  const last = bands.list[bands.list.length - 1]
  const windowMs = ((last?.bakeMs ?? 0) * policy.plan.jitter) / 1_000
  const delay = jitterMs(
    { lottery, stage: bands.list.length, nodeKey: input.self.nodeKey },
    windowMs
  )
  const jitter = alarm.reached((run?.learnedMs ?? 0) + delay)
  return {
    place: true,
    shadow: true,
    jitter,
    text: () => 'late joiner',
    counted: false,
    underHold: false
  }
}

/** Nothing to do: the conditions of the newest release say why. */
function aboutNewest({ draft, releases, live, alarm }: Choice): Chosen {
  const facts = releases[releases.length - 1]
  const act: Act = { tag: 'wait', untilMs: null }
  if (facts === undefined) return { act, about: null, conditions: () => [] }
  const { memory, nowMs } = draft.input
  const behind = live !== null && live !== facts ? behindText(live.known, memory, nowMs) : null
  const run = draft.runOf(facts.hex)
  const scene = { input: draft.input, facts, alarm }
  const conditions = once(() =>
    conditionsOf(answersOf(scene, { way: 'live', run, turn: null, behind }))
  )
  return { act, about: facts.id, conditions }
}
