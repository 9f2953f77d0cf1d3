/** Says how long the wait for a reading such as a block height takes. No decision depends on it. */
import { SECOND } from '../../../../base/units.ts'
import type { RisePace } from '../../../../records/node-pace.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { samplesOf, type History } from '../../baseline.ts'
import type { Analysis } from '../../analysis.ts'
import type { Movements } from './movement.ts'
import { hasMoved, type ProgressCheck } from './progress-facts.ts'
import { spanOf, type DeclaredReading } from './readings.ts'
import { briefSpanMs, usualProgress } from './usual-progress.ts'

/** What an app is assumed to need to find its peers. */
const findPeersMs = 15 * SECOND

interface RiseRecord {
  readonly movements?: Movements
  readonly history: History
  readonly attempt: { readonly release: string; readonly analysis: Analysis } | null
}

/** The pace of the running release's slowest reading that shows progress; null without one. */
export function slowestRises(
  readings: readonly DeclaredReading[],
  { movements, history, attempt }: RiseRecord,
  running: string
): RisePace | null {
  const isJudged = attempt?.release === running && attempt.analysis.state === 'measuring'
  const checks = (isJudged && attempt.analysis.declared?.progress) || []
  const paces = readings.flatMap(({ name, bad, source, progress, intervalMs, maxGapMs }) => {
    const movement = movements?.get(name)
    if (movement === undefined || bad === 'up' || source === 'ratio' || progress === false)
      return []
    const subject = { name, isGauge: source === 'gauge', isDeclared: progress === true, maxGapMs }
    const check = checks.find((one) => one.name === name)
    const usual = check?.usual ?? usualProgress(subject, movement, samplesOf(history, running))
    if (usual === null || usual.kind === 'constant') return []
    const gaps = usual.kind === 'rising' ? usual.gaps : 0
    return { name, gapMs: Math.round(usual.gapMs), gaps, intervalMs, ...awaitedRises(check) }
  })
  const slowest = paces.toSorted((a, b) => b.gapMs - a.gapMs)
  return slowest.find(({ awaited }) => awaited > 0) ?? slowest[0] ?? null
}

function awaitedRises(check: ProgressCheck | undefined): Pick<RisePace, 'awaited' | 'fromMs'> {
  if (check?.state !== 'pending') return { awaited: 0, fromMs: 0 }
  if (!hasMoved(check)) return { awaited: 2, fromMs: 0 }
  return { awaited: 1, fromMs: Math.round(check.catchUpMs ?? 0) }
}

/**
 * The mean time until a version that has run for `ageMs` has shown its progress. It needs one rise, the
 * time that counts as catching up, and a second rise. The time since the last rise says nothing about the next.
 */
export function riseWaitMs(
  rises: RisePace & { readonly isBrief: boolean },
  ageMs: number,
  settings: AnalysisSettings
): number {
  const { gapMs, awaited, fromMs } = rises
  const spanMs = spanOf(rises, settings)
  if (awaited === 0 || spanMs > settings.periodMs) return 0
  if (awaited === 1) return Math.max(0, fromMs - ageMs) + gapMs
  const firstMs = Math.max(ageMs, findPeersMs) + gapMs
  const catchUpMs = rises.isBrief ? briefSpanMs(spanMs, rises) : spanMs
  return firstMs - ageMs + Math.max(catchUpMs, Math.min(firstMs, settings.maxWarmUpMs)) + gapMs
}
