import { OP_STATES } from '../../records/journal-line.ts'
import { plainPlan, type Op, type OpState } from '../state.ts'

/** Starts that killed the whole machine, after which a release is given up. */
export const rehearsalsMax = 3

/** It brings no other release: what runs is started anew, as if it did (docs/node.md). */
export function isAgain({ release, from }: Pick<Op, 'release' | 'from'>): boolean {
  return from !== null && from.release === release
}

/** Whether `state` lies before `limit` on the way forward. */
export function isBefore(state: OpState, limit: OpState): boolean {
  return OP_STATES.indexOf(state) < OP_STATES.indexOf(limit)
}

/** What an op is before anything is known of it. */
export const blankOp: Omit<Op, 'op' | 'release' | 'from'> = {
  ...plainPlan,
  state: 'admitted',
  gen: null,
  handover: null,
  warmMs: 0,
  observeMs: 0,
  fromLevel: 0,
  slot: null,
  warm: false,
  turn: 'no',
  boots: 0,
  rehearsals: 0,
  tries: 0,
  deadline: null,
  reason: null,
  verdicts: null,
  pauseMs: 0,
  loss: false,
  quiet: false,
  next: null
}
