/** Keeps what the analysis has found as a failure record, with the app's output. */
import type { TrafficPort } from '../../../core/records/measurement.ts'
import type { Attempt } from '../../../core/rollout/analysis/driver.ts'
import { failingRoutes } from '../../../core/rollout/analysis/checks/requests/words.ts'
import type { AnalysisView } from '../../../core/rollout/analysis/types.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { NodePorts } from '../dependencies.ts'
import { saveLastRegression } from './last-regression.ts'
import { blockReasonOf } from '../../../core/rollout/analysis/checks/list.ts'
import { quotedErrors } from '../../../core/rollout/analysis/view.ts'

interface Recorder extends Pick<NodePorts, 'clock' | 'disk' | 'log'> {
  readonly traffic: TrafficPort
  readonly home: string
}

/**
 * Runs before the rollback, which discards the output. A retry that passes removes the record, and
 * so does the end of a block.
 */
export async function recordFinding(
  { clock, disk, log, traffic, home }: Recorder,
  { release, analysis }: Attempt,
  view: AnalysisView,
  wasBlocking: boolean
): Promise<void> {
  // The host records a failure of the `verify` command, with that command's output.
  if (analysis.finding?.kind === 'verify') return
  const message =
    analysis.state === 'regressed' ? (view.finding ?? view.text) : blockReasonOf(analysis)
  const isRetracted = wasBlocking || (analysis.state === 'passed' && analysis.attempt > 1)
  if (message === null && !isRetracted) return
  const failure =
    message === null
      ? null
      : {
          release: fromZ32(release),
          atMs: Math.floor(clock.wallMs()),
          source: 'traffic',
          message,
          probe: null,
          fault: null,
          routes: failingRoutes(analysis),
          output: (await traffic.lastOutput?.(release, quotedErrors(analysis))) ?? ''
        }
  const code = await saveLastRegression(disk, home, 'traffic', failure)
  if (code !== null) log('analysis-not-saved', { code })
}
