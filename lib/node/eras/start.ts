import { unheard } from '../../rollout/eras/signal.ts'
import { stepEras } from '../../rollout/eras/step.ts'
import { erasOf } from '../../rollout/eras/table.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { EraPorts } from './ports.ts'
import { erasNote } from '../notes.ts'

export interface AtStart {
  readonly believed: Believed
  readonly nowMs: number
  readonly supportedBy: EraPorts['supportedBy']
}

/**
 * Returns the `releases` that an active era forbids. Runs offline before the app starts, because an
 * era may have begun while the daemon was down. Eras that need a counter or the fleet's
 * confirmation are not activated here.
 */
export async function parkedAtStart(
  notes: ReadonlyMap<string, string>,
  releases: readonly string[],
  { believed, nowMs, supportedBy }: AtStart
): Promise<readonly string[]> {
  const { eras } = stepEras({
    plans: believed.trust === null ? null : erasOf(believed),
    memory: erasNote.read(notes),
    nowMs,
    isClockOff: false,
    counters: {},
    backing: () => unheard
  })
  const active = eras.filter(({ phase }) => phase === 'active').map(({ plan }) => plan.name)
  const parked: string[] = []
  for (const release of active.length === 0 ? [] : releases) {
    const supports = await supportedBy(release)
    if (supports !== null && !active.every((name) => supports.includes(name))) parked.push(release)
  }
  return parked
}
