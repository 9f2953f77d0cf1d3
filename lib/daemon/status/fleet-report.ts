/** Reduces a node's status to what may be gossiped. App output and probe responses stay local. */
import { describeFailureReason } from '../../core/cutover/failure-descriptions.ts'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import type { StatusView, WhyView } from '../node/status/views.ts'
import {
  analysisCodes,
  type StatusReason,
  type StatusReport
} from '../../core/records/status-report.ts'
import { reportedRates } from '../../net/replica/reported-rates.ts'
import { plainReason, waitingState, type ReportedState } from '../../net/replica/wait-reason.ts'
import { fromZ32 } from '../../core/trust/z32.ts'

export interface FleetReportInput {
  readonly status: StatusView
  readonly why: Pick<WhyView, 'release' | 'conditions'>
  readonly failures: readonly Pick<Failure, 'release' | 'exitCode' | 'signal'>[]
  /** A service that has its own manager, and so is not `status.app`, fails its probe. */
  readonly isServiceFailing?: boolean
  /** Null withholds the labels too. */
  readonly name: string | null
}

const upgradeStates = new Set(['snapshot', 'migrated', 'shadow', 'checked', 'cutover'])

export function buildFleetReport(input: FleetReportInput): StatusReport {
  const { status, why } = input
  const { rollout, analysis = null } = status
  const target = why.release ?? rollout?.release ?? null
  const labels = input.name === null ? [] : Object.entries(status.labels)
  const { state, reason } =
    activeState(status) ?? faultState(input, target) ?? idleState(input, target)
  return {
    name: input.name ?? '',
    labels: labels.map(([name, value]) => ({ name, value })),
    kind: 'daemon',
    version: status.daemon,
    channel: status.channel,
    running: status.running && fromZ32(status.running.release),
    target: target === null ? null : fromZ32(target),
    state,
    reason: reason ?? analysisNote(status, state),
    rollout: rollout && { release: fromZ32(rollout.release), phase: rollout.phase },
    // A queued release is the target, while the rollout before it is still being measured.
    rates:
      reportedRates(analysis, target) ??
      reportedRates(analysis, state === 'failed' ? null : (rollout?.release ?? null))
  }
}

function activeState({ state, undo }: StatusView): ReportedState | null {
  if (state === 'stuck') {
    return { state: 'failed', reason: plainReason('TAKE_BACK_FAILED', 'the rollback failed') }
  }
  if (undo) {
    const text = describeFailureReason(undo.why)
    return undo.atMs === null
      ? { state: 'failed', reason: plainReason('NOTHING_PERMITTED', `${text}; cannot roll back`) }
      : { state: 'rolling-back', reason: plainReason(undo.why, text) }
  }
  if (state === 'back') return { state: 'rolling-back', reason: null }
  if (state === 'trial') return { state: 'trial', reason: null }
  return upgradeStates.has(state) ? { state: 'upgrading', reason: null } : null
}

function faultState(
  { status, failures, isServiceFailing = false }: FleetReportInput,
  target: string | null
): ReportedState | null {
  const reason = (release: string, code: string, text: string): StatusReason => {
    const failure = failures.findLast((entry) => entry.release === release)
    return { code, text, exitCode: failure?.exitCode ?? null, signal: failure?.signal ?? null }
  }
  const { running, app, worst } = status
  if (running !== null && app?.health === 'failing') {
    return { state: 'down', reason: reason(running.release, 'CRASH_LOOP', 'the app is crashing') }
  }
  if (running !== null && (worst === 'APP_DOWN' || worst === 'ERA_UNSUPPORTED')) {
    return { state: 'down', reason: reason(running.release, worst, 'the app is not running') }
  }
  if (app?.health === 'unwell' || (running !== null && isServiceFailing)) {
    return { state: 'unhealthy', reason: plainReason('HEALTH_FAILED', 'its probes are failing') }
  }
  const entry = status.quarantine.find(({ release, why }) => release === target && why !== 'fleet')
  if (entry === undefined) return analysisState(status, target)
  const { analysis } = status
  const isRegression = entry.reason === 'regression' && analysis?.release === entry.release
  const finding = isRegression && analysis.finding ? `: ${analysis.finding}` : ''
  const text = describeFailureReason(entry.reason ?? entry.why) + finding
  if (entry.reason === 'operator') return { state: 'held', reason: plainReason('operator', text) }
  const cause = entry.why === 'host' ? `host fault: ${text}` : text
  return { state: 'failed', reason: reason(entry.release, entry.code, cause) }
}

/** The comparison with the old version can outlast the trial, and cannot always roll back. */
function analysisState(
  { analysis, running }: StatusView,
  target: string | null
): ReportedState | null {
  if (analysis?.release !== target || target !== running?.release) return null
  if (analysis.state === 'measuring') return { state: 'trial', reason: null }
  const reason = plainReason('HEALTH_FAILED', analysis.finding ?? 'regression in traffic')
  if (analysis.state === 'regressed') return { state: 'unhealthy', reason }
  return analysis.state === 'failed' ? { state: 'failed', reason } : null
}

/** Keeps a node that serves without a clean measurement from looking like one that has passed. */
function analysisNote({ analysis, running }: StatusView, state: string): StatusReason | null {
  if (!analysis || analysis.release !== running?.release) return null
  if (state !== 'running' && state !== 'trial') return null
  if (analysis.hold) return plainReason(analysisCodes.hold, analysis.hold)
  const { unmeasured } = analysis
  return unmeasured ? plainReason(analysisCodes.unmeasured, `not measured: ${unmeasured}`) : null
}

function idleState({ status, why }: FleetReportInput, target: string | null): ReportedState {
  if (status.fetch) return { state: 'downloading', reason: null }
  if (status.held) return waitingState([{ id: 'hold', ok: false, text: '' }], true)
  if (why.release === null || target === status.running?.release) {
    return status.running === null
      ? { state: 'waiting', reason: plainReason('release', 'there is no release to install') }
      : { state: 'running', reason: null }
  }
  return waitingState(why.conditions, status.running !== null)
}
