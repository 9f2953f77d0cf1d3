import type { StatusReport, VersionRates } from '../../core/records/status-report.ts'
import type { AnalysisView } from '../../core/rollout/analysis/types.ts'
import { fromZ32 } from '../../core/trust/z32.ts'

/** The rates that a node publishes for `target`, or null if it served no requests with it. */
export function reportedRates(
  analysis: AnalysisView | null,
  target: string | null
): StatusReport['rates'] {
  if (analysis === null || analysis.release !== target || analysis.new.requests === 0) return null
  return {
    release: fromZ32(analysis.release),
    old: toCounts(analysis.old),
    new: toCounts(analysis.new)
  }
}

function toCounts({ requests, errorRate, p50Ms, p95Ms }: AnalysisView['old']): VersionRates {
  return {
    requests: Math.round(requests),
    errors: Math.round(requests * (errorRate ?? 0)),
    p50Us: toMicroseconds(p50Ms),
    p95Us: toMicroseconds(p95Ms)
  }
}

function toMicroseconds(ms: number | null): number | null {
  return ms === null || !Number.isFinite(ms) ? null : Math.round(ms * 1_000)
}
