import { PPM, SECOND } from '../../base/units.ts'
import {
  analysisTermsOf,
  defaultAnalysisTerms,
  type AnalysisTerms
} from '../../records/authority/analysis-extension.ts'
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
  const settings = {
    ...(analysisTermsOf(policy.ext) ?? defaultAnalysisTerms),
    metrics: metricsOf(policy) ?? [],
    alpha: gate.alphaPpm / PPM,
    periodMs,
    extendedMs: Math.round((periodMs * 4) / 3),
    windowMs: Math.min(10 * SECOND, Math.max(SECOND, Math.round(periodMs / 30)))
  }
  cache.set(policy, settings)
  return settings
}
