/** Says what has judged each process of a release. No decision depends on it. */
import { mainProcess } from '../../records/ota-json/process-names.ts'
import { checkNames, type CheckName, type ProcessChecks } from '../../records/process-checks.ts'
import { minRequests, type AnalysisSettings } from '../plan/analysis-settings.ts'
import type { Activities } from './checks/processes/activity.ts'
import { noCoverage, type Analysis } from './analysis.ts'
import { comparesReadings } from './checks/declared/checks.ts'
import { userOutcomes } from './routes.ts'
import type { AnalysisView } from './types.ts'

/** Call it when an attempt begins, since the comparisons leave no trace once they are over. */
export function withCoverage(
  analysis: Analysis,
  old: readonly Activities[],
  settings: AnalysisSettings
): Analysis {
  const busy = analysis.activity?.watched.map(({ name }) => name) ?? []
  const silent = [...new Set(old.flatMap((block) => [...block.keys()]))].filter(
    (name) => !busy.includes(name) && old.every((block) => (block.get(name)?.lines ?? 0) === 0)
  )
  const metrics =
    comparesReadings(analysis.declared) ||
    settings.metrics.some(({ name }) => analysis.baseline.metrics.has(name))
  return { ...analysis, coverage: { metrics, output: analysis.outputs.length > 0, busy, silent } }
}

/** Whether both versions have had enough requests of users to be compared. */
export function comparesRequests({ baseline, control, canary }: Analysis): boolean {
  const [before, beside, after] = [baseline, control, canary].map((sample) => {
    const { good, bad } = userOutcomes(sample)
    return good + bad >= minRequests
  })
  return after === true && (before === true || beside === true)
}

/** A process that this node runs. */
export interface LocalProcess {
  readonly name: string
  readonly hasProbe: boolean
  readonly isScheduled: boolean
}

/** The latest analysis counts only if it is that of the `running` release. */
export function checksOf(
  processes: readonly LocalProcess[],
  running: string | undefined,
  latest: AnalysisView | null | undefined
): readonly ProcessChecks[] {
  const analysis = latest?.release === running ? latest : null
  const { output, busy, silent } = analysis?.coverage ?? noCoverage
  const isMeasuring = analysis?.state === 'measuring'
  const hasResult = !isMeasuring && analysis?.state !== 'not-measured'
  return processes.map(({ name, hasProbe, isScheduled }): ProcessChecks => {
    if (isScheduled) return { name, checks: ['schedule'] }
    const main = name === mainProcess ? analysis?.coverage : undefined
    const applies: Partial<Record<CheckName, boolean>> = {
      requests: main?.requests === true && hasResult,
      measuring: main?.requests === true && isMeasuring,
      metrics: main?.metrics === true && (hasResult || isMeasuring),
      errors: output && !silent.includes(name),
      activity: busy.includes(name),
      verify: main !== undefined && (analysis?.verify ?? 'pending') !== 'pending',
      peers: main !== undefined && ['passed', 'failed'].includes(analysis?.peerTest ?? ''),
      probe: hasProbe
    }
    return { name, checks: checkNames.filter((check) => applies[check]) }
  })
}
