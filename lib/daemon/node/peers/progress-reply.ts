/**
 * Encodes and decodes the reply in which a node tells a canary about its rising metrics (readings), such as a
 * block height: how long ago each rose, and its position, which is its value modulo a power of ten.
 */
import { SECOND } from '../../../core/base/units.ts'
import {
  progressKind,
  progressLimits,
  type ProgressReply
} from '../../../core/records/frames/peer-test.ts'
import {
  noMovements,
  risesOf
} from '../../../core/rollout/analysis/checks/declared/usual-progress.ts'
import {
  positionOf,
  type Position,
  type ProgressAnswer
} from '../../../core/rollout/analysis/checks/declared/peer-progress.ts'
import type { Canary } from '../../../core/rollout/analysis/driver.ts'
import type { DeclaredReading } from '../../../core/rollout/analysis/checks/declared/readings.ts'

/** A reading that is overdue by more than this is one that the app does not offer now. */
const overdueMs = 90 * SECOND
/** A position is sent as so many parts of its modulus. */
const positionSteps = 1e9

/** Null if the node has nothing to say about these readings. */
export function progressReply(
  declared: readonly DeclaredReading[],
  { movements = noMovements, history }: Pick<Canary, 'movements' | 'history'>,
  {
    isControl,
    startMs,
    nowMs
  }: Pick<ProgressAnswer, 'isControl' | 'startMs'> & { readonly nowMs: number }
): ProgressReply | null {
  const rises = Math.min(progressLimits.rises, progressLimits.risesInAll / declared.length)
  const readings = declared.flatMap(({ name, bad, source, intervalMs, progress }) => {
    const movement = movements.get(name)
    if (movement === undefined || bad === 'up' || source === 'ratio' || progress === false)
      return []
    const list = risesOf(movement, source === 'gauge', progress === true)?.list
    if (list === undefined || nowMs - movement.seenMs > intervalMs + overdueMs) return []
    const agesS = list
      .toReversed()
      .slice(0, rises)
      .map(({ atMs }) => Math.round(Math.max(0, nowMs - atMs) / SECOND))
      .filter((seconds) => seconds <= progressLimits.ageS)
    // A gauge that has not risen is compared with no other node's.
    const position =
      source === 'gauge' && agesS.length > 0 && positionOf(movement.value, name, history)
    return { name, value: position ? formatPosition(position) : null, agesS }
  })
  const startS = Math.min(progressLimits.ageS, Math.round(startMs / SECOND))
  if (readings.length === 0 && startS === 0) return null
  return { kind: progressKind, isControl: +isControl, startS, readings }
}

/** Rounds down, since a node that seems ahead would count against the one that asks. */
function formatPosition({ modulus, remainder }: Position): string {
  const [, exponent] = modulus.toExponential(0).split('e+')
  return `${Math.floor(remainder * (positionSteps / modulus))}/${exponent ?? ''}`
}

function parsePosition(text: string | null): Position | null {
  const [, steps, exponent] = /^(\d{1,9})\/(\d{1,2})$/.exec(text ?? '') ?? []
  if (exponent !== undefined) {
    const modulus = Number(`1e${exponent}`)
    return { modulus, remainder: (Number(steps) * modulus) / positionSteps }
  }
  const value = Number(text ?? NaN)
  return Number.isFinite(value) ? { modulus: Infinity, remainder: value } : null
}

/** The reply comes from another node, so its numbers are checked and its ages sorted. */
export function progressAnswer({ isControl, startS, readings }: ProgressReply): ProgressAnswer {
  const entries = readings.map(({ name, value, agesS }) => {
    const agesMs = agesS.map((seconds) => seconds * SECOND).toSorted((a, b) => a - b)
    return [name, { position: parsePosition(value), agesMs }] as const
  })
  return {
    isControl: isControl === 1,
    startMs: startS * SECOND,
    ageMs: 0,
    readings: new Map(entries)
  }
}
