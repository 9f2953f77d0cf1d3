import { assert } from '../../base/assert.ts'
import type { Pair, ReleaseName } from '../../records/pointer.ts'
import type { SlotEvent } from '../events.ts'
import type { Op, Slot } from '../state.ts'
import { proceedBack, takeBack, takenBack } from './back.ts'
import { startOnTrial } from './trial.ts'
import { isUp, other, type Turn } from './turn.ts'

/**
 * Releases that bring nothing but parameters: the process in charge is told, and stays. The edges
 * are those of any other release; only what happens at them differs.
 */

/**
 * Edge 15: the pointer names the new parameters, now the process hears of them. While it is warm
 * its first exit goes back, as if an old version stood beside it.
 */
export function tellOnTrial(turn: Turn): void {
  const { op, live, slots } = turn.state
  assert(op !== null, 'a trial has something to tell')
  const trial: Op = { ...op, state: 'trial', next: null }
  turn.set({ pointer: op.next ?? turn.state.pointer, gcAt: null, undo: null })
  const held = slots[live]
  if (held === null || !isUp(held.status)) {
    const stays = op.warmMs + op.observeMs
    turn.edge(15, { ...trial, restarts: true, warm: false, deadline: turn.nowMs + stays })
    startAnew(turn)
    return
  }
  turn.edge(15, { ...trial, warm: true, deadline: turn.nowMs + op.warmMs })
  turn.command({ tag: 'keep', slot: live, restart: false })
  say(turn, op, held)
}

/** A daemon that comes back cannot know what was heard: it is said again. */
export function tellAgain(turn: Turn, op: Op): void {
  const { live, slots } = turn.state
  const held = slots[live]
  if (held !== null && isUp(held.status)) say(turn, op, held)
  else if (held !== null && op.warm) {
    turn.slot(live, { ...held, release: op.release })
    takeBack(turn, 31, 'exit')
  } else {
    turn.edge(16, { ...op, restarts: true, warm: false })
    startAnew(turn)
  }
}

/** The pointer names the old parameters again: they are said. False: nobody is there to hear. */
export function tellOld(turn: Turn): boolean {
  const { live, op, slots } = turn.state
  const held = slots[live]
  if (op === null || op.from === null || op.restarts) return false
  if (held === null || !isUp(held.status) || slots[other(live)] !== null) {
    turn.set({ op: { ...op, restarts: true } })
    return false
  }
  turn.slot(live, { ...held, status: 'taking' })
  turn.command({ tag: 'tell', slot: live, ...op.from, before: op.release })
  return true
}

/** What the process does while it goes back: an answer, or a start of the old version, cold. */
export function toldGoesBack(turn: Turn, event: SlotEvent): void {
  const { live, op, pointer, slots } = turn.state
  const held = slots[live]
  assert(op?.state === 'back', 'a take-back is under way')
  // Until the pointer is written nothing is said; one that is gone by then is seen then.
  if (op.next !== null || pointer?.release !== op.from?.release) return
  if (event.tag === 'primary' && held !== null && op.from !== null) {
    turn.slot(live, { ...held, release: op.from.release })
    takenBack(turn, live)
  } else if (event.tag === 'refused' || !isUp(held?.status)) {
    turn.set({ op: { ...op, restarts: true } })
    proceedBack(turn)
  }
}

function say(turn: Turn, op: Op, held: Slot): void {
  const { release, gen, from } = op
  assert(gen !== null && from !== null, 'parameters follow others')
  const { live } = turn.state
  turn.slot(live, heldAs(held, release))
  const pair: Pair = { release, gen }
  turn.command({ tag: 'tell', slot: live, ...pair, before: from.release })
}

/** It goes on from the tree it was started from, which must stay. */
function heldAs(held: Slot, release: ReleaseName): Slot {
  return { ...held, release, status: 'taking', tree: held.tree ?? held.release }
}

function startAnew(turn: Turn): void {
  const { live, slots } = turn.state
  // What was left of it went with its exit.
  if (slots[live] !== null) turn.slot(live, null)
  startOnTrial(turn)
}
