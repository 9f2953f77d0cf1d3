import { MINUTE, PPM, SECOND } from '../../base/units.ts'
import {
  analysisTermsOf,
  defaultAnalysisTerms,
  type AnalysisTerms
} from '../../records/authority/analysis-extension.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { metricsOf, type MetricSpec } from './gate-extensions.ts'
import { planRules } from '../../evidence/modes.ts'

/** A version that does not look worse gets its result after this time and this many successes. */
export interface EarlyResult {
  readonly afterMs: number
  readonly requests: number
  /** The windows that must have followed the warm-up. */
  readonly warmWindows: number
}

/** With fewer requests, a version is not measured. */
export const minRequests = 50

/** The period of the default plan. The times below are for it, and scale with another period. */
const usualPeriodMs = 15 * MINUTE

const earlyResults = {
  first: [
    { afterMs: 2 * MINUTE, requests: 1_000, warmWindows: 2 },
    { afterMs: 4 * MINUTE, requests: 500, warmWindows: 8 },
    { afterMs: 7 * MINUTE, requests: 0, warmWindows: 8 }
  ],
  later: [
    { afterMs: 100 * SECOND, requests: 800, warmWindows: 1 },
    { afterMs: 3 * MINUTE, requests: 0, warmWindows: 8 }
  ],
  retry: [
    { afterMs: 4 * MINUTE, requests: 2_000, warmWindows: 8 },
    { afterMs: 8 * MINUTE, requests: 1_000, warmWindows: 8 },
    { afterMs: 11 * MINUTE, requests: 500, warmWindows: 8 }
  ]
} as const

/** What the canary analysis takes from a release's plan. */
export interface AnalysisSettings extends AnalysisTerms {
  /** A plan that requires data does not wait for an optional metric. */
  readonly metrics: readonly (MetricSpec & { readonly isOptional?: boolean })[]
  /** The kinds of request signals that are not tested, because a finding would not count. */
  readonly ignoredKinds?: readonly string[]
  /** The permitted probability of a false alarm in one attempt. */
  readonly alpha: number
  /** How long a version is measured, normally and while it looks worse without proof. */
  readonly periodMs: number
  readonly extendedMs: number
  /** The time between samples. */
  readonly windowMs: number
  /** A warm-up lasts the shorter time, and up to the longer one while the version looks worse. */
  readonly minWarmUpMs: number
  readonly maxWarmUpMs: number
  /**
   * The ways to end before the period, earliest first: before any node has a measured pass, after
   * that, and in an attempt that is to confirm a regression.
   */
  readonly firstResults: readonly EarlyResult[]
  readonly laterResults: readonly EarlyResult[]
  readonly retryResults: readonly EarlyResult[]
  /** How long a node without a measurement is observed if no other has succeeded. */
  readonly idleMs: number
  /**
   * How long a node without a measurement is observed once another has succeeded: the warm-up, and
   * the two comparisons of resource use that a block needs.
   */
  readonly followMs: number
  /** The same once another has a measured pass. */
  readonly followMeasuredMs: number
  /** How long a version is still watched after its result, and the time between those samples. */
  readonly watchMs: number
  readonly watchWindowMs: number
}

const cache = new WeakMap<Policy, AnalysisSettings>()

/** The analysis lasts until the second checkpoint, or the first if a bake ends before that. */
export function analysisSettings(policy: Policy): AnalysisSettings {
  const cached = cache.get(policy)
  if (cached !== undefined) return cached
  const { plan, gate } = policy
  const [firstMs = 0, secondMs = 0] = gate.checkpointsMs
  const { hasStages, isPaced, isWatched } = planRules(policy)
  const hasShortBake = hasStages && plan.stages.some(({ bakeMs }) => bakeMs < secondMs)
  const periodMs = Math.max(15 * SECOND, hasShortBake ? firstMs : secondMs)
  const windowMs = Math.min(10 * SECOND, Math.max(SECOND, Math.round(periodMs / 30)))
  const minWarmUpMs = Math.max(periodMs / 10, 9 * windowMs)
  const scaled = (results: readonly EarlyResult[]): readonly EarlyResult[] =>
    (isPaced ? results : []).map((result) => ({
      ...result,
      afterMs: (result.afterMs * periodMs) / usualPeriodMs
    }))
  const firstResults = scaled(earlyResults.first)
  const watchWindowMs = 6 * windowMs
  const followMs = isPaced ? Math.min(periodMs, minWarmUpMs + 2.5 * watchWindowMs) : periodMs
  const settings = {
    ...(analysisTermsOf(policy.ext) ?? defaultAnalysisTerms),
    metrics: metricsOf(policy) ?? [],
    alpha: gate.alphaPpm / PPM,
    periodMs,
    extendedMs: 4 * periodMs,
    windowMs,
    minWarmUpMs,
    maxWarmUpMs: Math.max(periodMs / 3, minWarmUpMs),
    firstResults,
    laterResults: scaled(earlyResults.later),
    retryResults: scaled(earlyResults.retry),
    idleMs: firstResults.at(-1)?.afterMs ?? periodMs,
    followMs,
    followMeasuredMs: Math.min(followMs, firstResults[0]?.afterMs ?? followMs),
    watchMs: isWatched ? 4 * Math.max(periodMs, secondMs) : 0,
    watchWindowMs
  }
  cache.set(policy, settings)
  return settings
}

/** Whether a node with `rate` successful requests a second gets enough of them for a measurement. */
export function isMeasuredAt(rate: number, { periodMs }: AnalysisSettings): boolean {
  return rate * periodMs >= minRequests * SECOND
}

interface Progress {
  readonly rate: number
  readonly requests?: number
  readonly elapsedMs?: number
  readonly warmedUpMs?: number | null
}

interface NextResult {
  readonly leftMs: number
  readonly needed: number
}

/** The earliest of `results`, or the end of the period, for a node that gets measured. */
export function nextResult(
  settings: AnalysisSettings,
  results: readonly EarlyResult[],
  { rate, requests = 0, elapsedMs = 0, warmedUpMs = null }: Progress
): NextResult {
  const { periodMs, minWarmUpMs, windowMs } = settings
  const warmMs = warmedUpMs ?? Math.max(minWarmUpMs, elapsedMs)
  const atPeriod = { leftMs: periodMs - elapsedMs, needed: minRequests }
  return results
    .map((result): NextResult => {
      const needed = Math.max(minRequests, result.requests)
      const dueMs = Math.max(result.afterMs, warmMs + result.warmWindows * windowMs)
      const collectMs = needed > requests ? (SECOND * (needed - requests)) / rate : 0
      return { leftMs: Math.max(dueMs - elapsedMs, collectMs), needed }
    })
    .reduce((best, next) => (next.leftMs < best.leftMs ? next : best), atPeriod)
}
