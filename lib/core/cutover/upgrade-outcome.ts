/** Says how an attempt at an upgrade has turned out, once an app serves again. */
import { isBefore } from './edges/operation.ts'
import type { CutoverState } from './state.ts'
import { versionHealth } from './version-health.ts'

/** `cancelled`: the new version was never started. `upgraded` can still become `rolled-back`. */
export const upgradeOutcomes = ['upgraded', 'rolled-back', 'cancelled'] as const
export type UpgradeOutcome = (typeof upgradeOutcomes)[number]

export interface UpgradeAttempt {
  readonly op: number
  readonly release: string
  /** Whether `hasStarted` has been true of any state since the attempt began. */
  readonly wasStarted: boolean
}

export function hasStarted({ pointer, slots }: CutoverState, release: string): boolean {
  return [pointer, slots.a, slots.b].some((one) => one?.release === release)
}

/**
 * Null while no app serves, or the versions are being switched. `isImminent`: the handover may still
 * follow without another attempt.
 */
export function upgradeOutcome(
  state: CutoverState,
  attempt: UpgradeAttempt,
  { isImminent }: { readonly isImminent: boolean }
): UpgradeOutcome | null {
  const { op, pointer, slots, live } = state
  if (!versionHealth(state).isServing || slots[live]?.release !== pointer?.release) return null
  if (op?.state === 'cutover' || op?.state === 'back') return null
  if (pointer?.release === attempt.release) return 'upgraded'
  if (isImminent && op?.op === attempt.op && isBefore(op.state, 'cutover')) return null
  return attempt.wasStarted ? 'rolled-back' : 'cancelled'
}
