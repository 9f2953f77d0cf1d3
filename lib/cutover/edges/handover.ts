import { assert } from '../../base/assert.ts'
import type { Pointer } from '../../records/pointer.ts'
import type { SlotEvent } from '../events.ts'
import type { Reason } from '../reasons.ts'
import type { Op, SlotName } from '../state.ts'
import { failureOf } from './failure.ts'
import { isAgain } from './op.ts'
import { nextSeq, other, type Turn } from './turn.ts'

/** How long the old version waits for the new one to be loaded before it lets go of its lock. */
const loadMs = 10_000

/** Slot of the release that `op` brings: beside the one that serves, or the only one. */
export function newSlot(turn: Turn, op: Op): SlotName {
  const { slots, live } = turn.state
  if (op.slot !== null) return op.slot
  if (slots.a?.release === op.release) return 'a'
  if (slots.b?.release === op.release) return 'b'
  // On trial it is the one in charge, also while nothing runs there.
  return op.from === null || op.state === 'trial' ? live : other(live)
}

/**
 * Edge 13: the new version starts beside the old one, or after it has let go; `alone`, for want of
 * memory, only after it has ended, whatever the two could do.
 */
export function cutOver(turn: Turn, asked: Op, alone: boolean): boolean {
  const { slots, live, held } = turn.state
  if (asked.gen === null || held) return false
  if (canBeTold(turn, asked)) {
    // There is nothing to start first: 13 and 14 at once.
    const plain = { reason: null, boots: 0, deadline: null, quiet: false }
    turn.edge(13, { ...asked, ...plain, state: 'cutover' })
    propose(turn)
    return true
  }
  const op: Op = alone && asked.from !== null ? { ...asked, handover: 'exclusive' } : asked
  const status = op.from === null ? null : (slots[live]?.status ?? 'down')
  const baselineBad = status === 'bad' || status === 'down'
  const reason = baselineBad ? 'baseline-bad' : null
  const fresh = { restarts: true, boots: 0, deadline: null, quiet: false }
  const slot = isAgain(op) ? other(live) : null
  const begun: Op = { ...op, ...fresh, state: 'cutover', reason, slot }
  turn.edge(13, begun)
  if (op.from === null || op.handover === 'overlap') {
    const mode = op.from !== null && op.level === 2 ? 'wait' : 'live'
    turn.exec(newSlot(turn, begun), begun, mode)
  } else if (slots[live] === null || slots[live].status === 'down') {
    turn.route(null)
    turn.slot(live, null)
    oldIsQuiet(turn)
  } else if (alone || !bothSpeak(op)) {
    leaveGap(turn)
    turn.end(live, true)
  } else if (op.transition) letGo(turn)
  else {
    // The new one loads behind the old one's lock; that time is no pause.
    turn.exec(newSlot(turn, begun), begun, 'wait')
    const { op: now } = turn.state
    if (now !== null) turn.set({ op: { ...now, deadline: turn.nowMs + loadMs } })
  }
  return true
}

/** Whether the process in charge can be told; if it is not well, a new start may be the cure. */
function canBeTold({ state }: Turn, { restarts, from }: Op): boolean {
  const slot = state.slots[state.live]
  return !restarts && slot?.status === 'healthy' && slot.release === from?.release
}

/** Exclusive: the old version stops accepting, closes its store, and stays. */
export function letGo(turn: Turn): void {
  const { op, live } = turn.state
  assert(op?.state === 'cutover', 'the old version lets go for a hand-over')
  turn.set({ op: { ...op, deadline: null } })
  leaveGap(turn)
  turn.release(live)
}

/** From here on nobody serves, until the new version is well or the old one is back. */
function leaveGap(turn: Turn): void {
  const maxPauseMs = turn.state.op?.maxPauseMs ?? null
  turn.route(null)
  turn.set({ gap: { endMs: maxPauseMs === null ? null : turn.nowMs + maxPauseMs } })
}

/** Nobody writes the state any more. */
function oldIsQuiet(turn: Turn): void {
  const { op } = turn.state
  assert(op?.state === 'cutover' && op.from !== null, 'only an old version can be quiet')
  const { release, from } = op
  if (op.quiet) return
  turn.set({ op: { ...op, quiet: true } })
  if (op.transition) turn.command({ tag: 'migrate', op: op.op, release, from })
  else propose(turn)
}

/** Edge 14: write the pointer that names the new version. */
export function propose(turn: Turn): void {
  const { op } = turn.state
  assert(op?.state === 'cutover' && op.gen !== null, 'only a hand-over proposes a pointer')
  const { release, gen, from } = op
  const prev = from === null ? null : { ...from, back: op.back }
  const seq = nextSeq(turn.state)
  const named = { v: 1 as const, seq, op: op.op, release, gen, phase: 'trial' as const, prev }
  const next = isAgain(op) ? sameAgain(turn, op) : named
  turn.edge(14, { ...op, next, deadline: null, quiet: false })
  turn.flip(next)
}

/** The pointer as it is, written by this op: that tells how far it came, and changes nothing. */
export function sameAgain({ state }: Turn, { op }: Op): Pointer {
  assert(state.pointer !== null, 'only what is named is started anew')
  return { ...state.pointer, seq: nextSeq(state), op }
}

/** The new version before the flip. */
export function newOneLoads(turn: Turn, op: Op, event: SlotEvent): void {
  const failure = failureOf(event)
  if (op.next !== null) return
  if (failure !== null) notCutOver(turn, failure)
  else if (op.from !== null && op.handover === 'exclusive') {
    if (op.deadline !== null && (event.tag === 'loaded' || event.tag === 'healthy')) letGo(turn)
  } else if (event.tag === 'healthy') propose(turn)
}

/** The old version before the flip. */
export function oldOneLeaves(turn: Turn, op: Op, event: SlotEvent): void {
  if (op.handover !== 'exclusive' || op.next !== null) return
  const { live } = turn.state
  const isGone = event.tag === 'ended' || event.tag === 'exited'
  if (event.tag === 'release-timeout') notCutOver(turn, 'baseline-bad')
  else if (event.tag === 'released') oldIsQuiet(turn)
  else if (isGone) {
    turn.slot(live, null)
    oldIsQuiet(turn)
  }
}

/** Edge 30: the old version never stopped being the one in force. */
export function notCutOver(turn: Turn, reason: Reason): void {
  const { op, pointer } = turn.state
  assert(op?.state === 'cutover', 'only a hand-over can fail to be one')
  const slot = newSlot(turn, op)
  turn.set({ gap: null })
  turn.drop(30, op.reason === 'baseline-bad' && reason !== 'held' ? 'baseline-bad' : reason)
  if (turn.state.slots[slot]?.release === op.release) turn.end(slot, false)
  if (pointer !== null) serveAgain(turn)
}

/** What the pointer names serves: it is started, put in charge again, or simply goes on. */
export function serveAgain(turn: Turn): void {
  const { pointer, live, slots } = turn.state
  if (pointer === null) return
  const old = slots[live]
  if (old === null || old.status === 'down') turn.start(live, pointer, { restart: true })
  else if (old.status === 'healthy') turn.route(live)
  // Two never hold one lock: the other one is gone first.
  else if (old.status === 'released' && slots[other(live)] === null) turn.resume(live)
}

/** Both versions can be told to let go and to take over. */
export function bothSpeak({ level, fromLevel }: Op): boolean {
  return level === 2 && fromLevel === 2
}
