/**
 * Feeds the check for a release that cuts its node off from all peers: collects the state of the links for
 * each window of the analysis, and redials at once while a decision depends on them.
 */
import { SECOND } from '../../../core/base/units.ts'
import { followCutOff, needsContact } from '../../../core/rollout/analysis/checks/cut-off.ts'
import type { Attempt, TrafficWindow } from '../../../core/rollout/analysis/driver.ts'
import type { AnalysisContext } from '../../../core/rollout/analysis/blame.ts'
import { userOutcomes } from '../../../core/rollout/analysis/sample.ts'
import type { AnalysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import type { StopController } from '../stop-guard/stop-controller.ts'

interface ContactDeps {
  readonly ports: Pick<NodePorts, 'clock'>
  readonly services: Pick<NodeDeps, 'gossip'>
  readonly options: Pick<NodeOptions, 'hasMirror'>
  readonly executor: Pick<CutoverExecutor, 'state' | 'persisted' | 'handoverMs'>
  readonly stops?: Pick<StopController, 'canary'> | null
}

/** A seeder may pause just before the handover, and then cannot be reached again. */
const marginMs = 30 * SECOND

export async function followContact(
  attempt: Attempt,
  window: TrafficWindow & { readonly context: () => Promise<AnalysisContext> },
  settings: AnalysisSettings,
  { ports, services: { gossip }, options, executor, stops }: ContactDeps
): Promise<Attempt> {
  const { release, previous, analysis: before } = attempt
  const contact = gossip.contact?.()
  if (contact === undefined || previous === '') return attempt
  if (contact.lostForMs === null && before.cutOff === undefined) return attempt
  const { ownUpgrade } = executor.persisted
  const startedMs = ownUpgrade?.release === release ? ownUpgrade.startedMs : -Infinity
  const sample = window.samples.get(release)
  const standing = stops?.canary.verdict === undefined ? ('settled' as const) : ('canary' as const)
  const seen = {
    ...contact,
    // A stalled daemon has not tried to reach anybody.
    durationMs: Math.min(window.durationMs, 90 * SECOND),
    ageMs: ports.clock.wallMs() - startedMs + (executor.handoverMs ?? 0) + marginMs,
    hasMirror: options.hasMirror === true,
    member: executor.state.group === null ? ('no' as const) : standing,
    isServing: sample !== undefined && userOutcomes(sample).good > 0 && window.isLocalOnly !== true
  }
  const isRunning = executor.state.pointer?.release === release
  if (!isRunning && before.finding === null) return attempt
  const analysis = followCutOff(before, { ...seen, settings, context: await window.context() })
  if (needsContact(analysis)) gossip.reconnect?.()
  return analysis === before ? attempt : { ...attempt, analysis }
}
