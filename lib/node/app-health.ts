/** Derives what the fleet and the operator are told about the installed release's health. */
import type { Code } from '../base/error-codes.ts'
import { isBefore } from '../cutover/edges/operation.ts'
import { sharedOutageMs } from '../cutover/edges/rollback.ts'
import { quarantineKind } from '../cutover/failure-reasons.ts'
import type { CutoverState } from '../cutover/state.ts'
import type { Health } from '../rollout/decide/input.ts'

/**
 * The app's health. In a handover or trial, whose result applies instead, it is null unless the app
 * is starting or has restarted. A daemon cannot see its own exits, so it passes its start as `daemonStartMs`.
 */
export function appHealth(
  state: CutoverState,
  nowMs: number,
  daemonStartMs: number | null = null
): Health | null {
  const health = supervisedHealth(state, nowMs)
  const exitMs = state.op?.state === 'trial' ? state.slots[state.live]?.exits.at(-1) : undefined
  const restartedMs = daemonStartMs ?? exitMs
  if (restartedMs === undefined) return health
  return { loopedMs: null, isBad: false, ...health, restartedMs }
}

function supervisedHealth(state: CutoverState, nowMs: number): Health | null {
  const { op, pointer, slots, live, lateFailure } = state
  const slot = slots[live]
  // After an exclusive handover, the trial begins before the first passed probe.
  const isStarting = op?.state === 'trial' && slot?.status !== 'healthy'
  if (isStarting || op?.state === 'back' || op?.state === 'stuck') {
    return { loopedMs: null, isBad: false, isUndecided: true }
  }
  const isSwitching = op !== null && !isBefore(op.state, 'cutover')
  if (isSwitching || slot === null || slot.release !== pointer?.release) return null
  const isBad = slot.status === 'bad'
  if (lateFailure === null) return { loopedMs: null, isBad }
  const { isCrashLoop, phase, sinceMs, reason } = lateFailure
  return {
    loopedMs: isCrashLoop ? (slot.exits.at(-1) ?? null) : null,
    isBad,
    isUndecided: phase !== 'kept' && nowMs < sinceMs + sharedOutageMs,
    isHostFault: quarantineKind(reason) === 'host'
  }
}

/** The alarm for a late failure that a rollback cannot end, or null. */
export function lateFailureAlarm({
  lateFailure,
  pointer
}: CutoverState): { readonly code: Code; readonly text: string } | null {
  if (lateFailure === null) return null
  const { phase, sharedFailures, isCrashLoop } = lateFailure
  const code = isCrashLoop ? 'CRASH_LOOP' : 'HEALTH_FAILED'
  const alarm = (why: string) =>
    ({ code, text: `the app is failing and was not rolled back: ${why}` }) as const
  if (phase !== 'kept') return sharedFailures > 0 ? alarm('the previous version fails too') : null
  if (!pointer?.prev) return alarm('no previous version is kept')
  return pointer.prev.back === 'none'
    ? alarm('data would be lost; see ota-node rollback --accept-loss')
    : alarm('the previous version is no longer allowed to run')
}
