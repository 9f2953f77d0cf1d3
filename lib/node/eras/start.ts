import { unheard } from '../../rollout/eras/signal.ts'
import { stepEras } from '../../rollout/eras/step.ts'
import { erasOf } from '../../rollout/eras/table.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { EraPorts } from './ports.ts'
import { erasNote } from '../notes.ts'

/** What a daemon knows before it starts anything. */
export interface AtStart {
  readonly believed: Believed
  readonly nowMs: number
  readonly supportedBy: EraPorts['supportedBy']
}

/**
 * Those of `releases` that may not run: an era may have come while nobody was here, so it is asked
 * before the app is started and needs no network. Counters are not known yet, and what a fleet has
 * to confirm is not begun by one node.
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
