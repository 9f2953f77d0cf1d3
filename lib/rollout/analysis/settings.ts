import { PPM, SECOND } from '../../base/units.ts'
import {
  analysisTermsOf,
  defaultAnalysisTerms,
  type AnalysisTerms
} from '../../records/authority/analysis-extension.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { metricsOf, type MetricSpec } from '../plan/gate-extensions.ts'

/** What the canary analysis takes from a release's plan. */
export interface AnalysisSettings extends AnalysisTerms {
  readonly metrics: readonly MetricSpec[]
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
  /** When enough clean traffic passes a version, in the first stage and in later ones. */
  readonly firstPassMs: number
  readonly laterPassMs: number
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
  const hasShortBake = !plan.small && plan.stages.some(({ bakeMs }) => bakeMs < secondMs)
  const periodMs = Math.max(15 * SECOND, hasShortBake ? firstMs : secondMs)
  const windowMs = Math.min(10 * SECOND, Math.max(SECOND, Math.round(periodMs / 30)))
  const minWarmUpMs = Math.max(periodMs / 10, 9 * windowMs)
  const paced = isPaced(policy)
  const settings = {
    ...(analysisTermsOf(policy.ext) ?? defaultAnalysisTerms),
    metrics: metricsOf(policy) ?? [],
    alpha: gate.alphaPpm / PPM,
    periodMs,
    extendedMs: 4 * periodMs,
    windowMs,
    minWarmUpMs,
    maxWarmUpMs: Math.max(periodMs / 3, minWarmUpMs),
    firstPassMs: paced ? (periodMs * 8) / 15 : periodMs,
    laterPassMs: paced ? periodMs / 5 : periodMs,
    watchMs: paced ? 4 * Math.max(periodMs, secondMs) : 0,
    watchWindowMs: 6 * windowMs
  }
  cache.set(policy, settings)
  return settings
}
