/** Defaults and predicates for an op, which is one upgrade attempt. */
import { OP_STATES } from '../../records/journal-line.ts'
import { defaultHandoverPlan, type Op, type OpState } from '../state.ts'

/** A release is abandoned after this many pre-install checks during which the host went down. */
export const interruptedChecksMax = 3

/** Whether the op restarts the running release instead of installing another. */
export function isRestartOp({ release, from }: Pick<Op, 'release' | 'from'>): boolean {
  return from !== null && from.release === release
}

/**
 * Whether the op restarts the running release for new settings, which takes no turn in a rollout.
 */
export function isSettingsHandover(op: {
  readonly release: string | null
  readonly from: Op['from']
  readonly turn: string
  readonly slot?: Op['slot']
}): boolean {
  return op.release === op.from?.release && op.turn === 'no' && typeof op.slot === 'string'
}

/** Whether `state` precedes `limit` in an upgrade. */
export function isBefore(state: OpState, limit: OpState): boolean {
  return OP_STATES.indexOf(state) < OP_STATES.indexOf(limit)
}

/** Initial values of a new op. */
export const opDefaults: Omit<Op, 'op' | 'release' | 'from'> = {
  ...defaultHandoverPlan,
  state: 'admitted',
  gen: null,
  handover: null,
  warmMs: 0,
  observeMs: 0,
  fromLevel: 0,
  slot: null,
  warm: false,
  turn: 'no',
  starts: 0,
  checkAttempts: 0,
  tries: 0,
  deadline: null,
  reason: null,
  verdicts: null,
  pauseMs: 0,
  acceptsDataLoss: false,
  isQuiesced: false,
  next: null
}

export function needsPreInstallCheck({ transition, shadow, egress }: Op): boolean {
  return transition || shadow !== 'off' || egress !== 'off'
}
