/**
 * Keeps an app from starting if its release does not support an active era: a change of the app's protocol
 * that all nodes activate at an agreed point, like a hard fork.
 */

import { noBacking } from '../../../core/rollout/eras/lock-in.ts'
import { stepEras } from '../../../core/rollout/eras/state-machine.ts'
import { eraPlans } from '../../../core/rollout/eras/plans.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import type { EraPorts } from './ports.ts'
import { erasNote } from '../journal-notes.ts'

export interface EraStartupContext {
  readonly trustState: TrustState
  readonly nowMs: number
  readonly supportedBy: EraPorts['supportedBy']
}

/**
 * Returns the `releases` that an active era forbids. Runs offline before the app starts, because an
 * era may have begun while the daemon was down. Eras that need a counter or the fleet's
 * confirmation are not activated here.
 */
export async function suspendedAtStart(
  notes: ReadonlyMap<string, string>,
  releases: readonly string[],
  { trustState, nowMs, supportedBy }: EraStartupContext
): Promise<readonly string[]> {
  const { eras } = stepEras({
    plans: trustState.trust === null ? null : eraPlans(trustState),
    memory: erasNote.read(notes),
    nowMs,
    isClockOff: false,
    counters: {},
    backing: () => noBacking
  })
  const active = eras.filter(({ phase }) => phase === 'active').map(({ plan }) => plan.name)
  const suspended: string[] = []
  for (const release of active.length === 0 ? [] : releases) {
    const supports = await supportedBy(release)
    if (supports !== null && !active.every((name) => supports.includes(name)))
      suspended.push(release)
  }
  return suspended
}
