import { PPM } from '../../base/units.ts'
import { forText } from '../decide/against.ts'
import type { Run } from '../decide/memory.ts'
import { quietMs, reportsFromMs } from '../say/absence.ts'
import { isReporter } from '../say/own.ts'
import { armsAt, bandAt, tinyNodes, type Scene, type Standing } from './scene.ts'

/**
 * From when on a node that was away for more than a week reports on the stage that is open (S45),
 * in unix ms; null: as everybody. By rank everybody is asked, a stage of a few nodes would be
 * passed over without them, and one that must be filled soon would stall. Both arms go by the same.
 */
function backMs(scene: Scene, run: Run): number | null {
  const fromMs = reportsFromMs(scene.input)
  const band = fromMs === null ? undefined : bandAt(scene, run.stage)
  if (band === undefined) return null
  const { bands, policy } = scene.facts.rollout
  const isTiny = bands.nodes * armsAt(scene, band).treatedPpm <= tinyNodes * PPM
  const isBrief = policy.plan.fillWithinMs <= 2 * quietMs
  return bands.small || isTiny || isBrief ? null : fromMs
}

/** Whether this node was away for so long that it is in no arm yet. */
export function isJustBack(scene: Scene, run: Run): boolean {
  const fromMs = backMs(scene, run)
  return fromMs !== null && !scene.alarm.reached(fromMs)
}

/** When the stage that is open began for this node: not before it may report. */
export function openedMs(scene: Scene, run: Run): number {
  return Math.max(run.startMs, backMs(scene, run) ?? 0)
}

/**
 * Whether somebody waits for the report of this node in its own stage, by a quota or because one
 * node goes alone. Then it lets its turn wait until it may report: a fleet that was away as a whole
 * would else switch in silence, and stall. Others lose no time, and neither does who leaves a
 * broken release.
 */
export function isAwaited(scene: Scene, run: Run, standing: Standing): boolean {
  if (run.solo) return true
  const quota = bandAt(scene, run.stage)?.qT ?? 0
  return quota > 0 && isReporter(scene, { arm: 'treated', stage: run.stage, standing })
}

/** What keeps this node from reporting, for `why`; null: nothing of that kind. */
export function backText(scene: Scene, run: Run): string | null {
  const { input } = scene
  if (!isJustBack(scene, run)) return null
  const left = forText((backMs(scene, run) ?? input.nowMs) - input.nowMs)
  return `away for more than a week, it reports nothing for ${left} yet`
}
