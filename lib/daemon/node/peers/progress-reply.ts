/** Converts between a node's record of its readings and the reply that other nodes get. */
import { SECOND } from '../../../core/base/units.ts'
import {
  progressKind,
  progressLimits,
  type ProgressReply
} from '../../../core/records/frames/peer-test.ts'
import type { Movements } from '../../../core/rollout/analysis/declared/movement.ts'
import {
  progressOf,
  type ProgressAnswer
} from '../../../core/rollout/analysis/declared/peer-progress.ts'
import type { DeclaredReading } from '../../../core/rollout/analysis/declared/readings.ts'

/** A reading that is overdue by more than this is one that the app does not offer now. */
const overdueMs = 90 * SECOND

/** Null if the node has nothing to say about these readings. */
export function progressReply(
  declared: readonly DeclaredReading[],
  movements: Movements,
  {
    isControl,
    startMs,
    nowMs
  }: Pick<ProgressAnswer, 'isControl' | 'startMs'> & { readonly nowMs: number }
): ProgressReply | null {
  const rises = Math.min(progressLimits.rises, progressLimits.risesInAll / declared.length)
  const readings = declared.flatMap(({ name, bad, source, intervalMs }) => {
    const movement = movements.get(name)
    if (movement === undefined || bad === 'up' || source === 'ratio') return []
    const progress = progressOf(movement, source === 'gauge', nowMs)
    if (progress === null || nowMs - movement.seenMs > intervalMs + overdueMs) return []
    const agesS = progress.agesMs
      .slice(0, rises)
      .map((ms) => Math.round(ms / SECOND))
      .filter((seconds) => seconds <= progressLimits.ageS)
    const value = progress.value === null ? null : String(Number(progress.value.toPrecision(15)))
    return { name, value, agesS }
  })
  const startS = Math.min(progressLimits.ageS, Math.round(startMs / SECOND))
  if (readings.length === 0 && startS === 0) return null
  return { kind: progressKind, isControl: +isControl, startS, readings }
}

/** The reply comes from another node, so its numbers are checked and its ages sorted. */
export function progressAnswer({ isControl, startS, readings }: ProgressReply): ProgressAnswer {
  const entries = readings.map(({ name, value, agesS }) => {
    const agesMs = agesS.map((seconds) => seconds * SECOND).toSorted((a, b) => a - b)
    const isNumber = value !== null && Number.isFinite(Number(value))
    return [name, { value: isNumber ? Number(value) : null, agesMs }] as const
  })
  return {
    isControl: isControl === 1,
    startMs: startS * SECOND,
    ageMs: 0,
    readings: new Map(entries)
  }
}
