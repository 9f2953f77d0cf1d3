/**
 * Derives the faults in a node's status that need a memory: how long the app has been down, how long the node
 * has lacked a completed release, and whether the old and the new version both fail ("shared"), as in an
 * outage.
 */

import type { Clock } from '../../../core/base/ports.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { Authority } from '../../../core/authority/authority.ts'
import { isOldFailureExpected } from '../../../core/cutover/edges/failed-conversion.ts'
import { isBackOnRelease } from '../../../core/cutover/edges/failed-rollback.ts'
import { firstInstallFailure } from '../../../core/cutover/quarantine.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { alternatingRow } from '../../../core/rollout/analysis/attribution.ts'
import {
  bothFailing,
  emptyFailureTrail,
  followFailures,
  observe
} from '../../../core/problems/observation.ts'
import { graceMs } from '../../../core/problems/facts.ts'
import type { Diagnosis } from '../../../core/records/diagnosis.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import type { Observation } from '../../../core/records/observation.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import type { FindingKind } from '../../../core/records/status-reason.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { compareToInstalled } from '../../../core/trust/state/release-order.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import { isRegressionOpen } from '../../../core/rollout/analysis/types.ts'
import type { StatusView } from './views.ts'
import type { NodeDeps } from '../dependencies.ts'
import { releaseFailingLikeOld, unexplainedFault } from '../app-health.ts'
import { awaitsVerdict, diagnose, type Measured } from './diagnosis.ts'
import { appHealth } from './status.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import { isFailureExcused } from '../../../core/cutover/failure-blame.ts'

interface FaultMonitorDeps {
  readonly clock: Clock
  readonly authority: Pick<Authority, 'trustState'>
  readonly channel: string
  readonly state: () => CutoverState
}

/** Durations are rounded down to this, so that a status does not change with every reading. */
const stepMs = 5 * SECOND

/** A shared failure stays listed this long after it was last seen, since the next version may fail too. */
const sharedAfterMs = MINUTE

/**
 * For this long after a daemon's start, a finding of the analysis may be a stored one, not yet measured
 * again.
 */
const recomparedMs = 150 * SECOND

export class FaultMonitor {
  failedWorker: StatusView['failedWorker']
  readonly #deps: FaultMonitorDeps
  readonly #startedMs: number
  #unservedMs: number | null = null
  #servedMs: number | null = null
  /** The installed release, and when it came if this daemon saw that. */
  #installed: { readonly release: string | undefined; readonly sinceMs: number | null } | null =
    null
  /** The release that has failed here like its predecessor, until it has a verdict. */
  #sharedRelease: string | null = null
  #sharedMs = -Infinity
  #finding: { readonly release: string; readonly kind: FindingKind } | null = null
  #compared: Diagnosis['compared'] = null
  #failures = emptyFailureTrail
  #hasAnalysed = false
  /** When this process learned that each release had completed, or last left it or a later one. */
  readonly #completedMs = new Map<string, number>()

  constructor(deps: FaultMonitorDeps) {
    this.#deps = deps
    this.#startedMs = deps.clock.steadyMs()
  }

  /** Call it when the app or the known releases may have changed. */
  update(): void {
    const { clock, authority, channel } = this.#deps
    const state = this.#deps.state()
    const { pointer, live, routed } = state
    const isUnserved =
      pointer === null
        ? authority.trustState.releases.some(({ body }) => body.channel === channel)
        : !versionHealth(state, routed ?? live).isServing
    this.#unservedMs = isUnserved ? (this.#unservedMs ?? clock.steadyMs()) : null
    if (this.#installed === null || this.#installed.release !== pointer?.release) {
      if (this.#installed?.release !== undefined) this.#leave(this.#installed.release)
      this.#installed = { release: pointer?.release, sinceMs: this.#installed && clock.steadyMs() }
    }
    this.#servedMs = isUnserved ? null : (this.#servedMs ?? clock.steadyMs())
    this.#failures = followFailures(this.#failures, state, clock.steadyMs())
    this.#followRollback(state)
    this.#sharedRelease =
      releaseFailingLikeOld(state) ??
      this.#newerOf(bothFailing(this.#failures, state)) ??
      this.#sharedRelease
  }

  #followRollback({ op, slots }: CutoverState): void {
    const slot =
      op?.state === 'back' && [slots.a, slots.b].find((one) => one?.release === op.release)
    if (!slot) return
    const { release, finding } = slot
    const isWorker = finding && finding.status !== 'starting' && finding.process !== mainProcess
    this.failedWorker = isWorker ? { release, process: finding.process } : undefined
  }

  onEvent(event: string, { release, state }: Readonly<Record<string, unknown>>): void {
    if (typeof release !== 'string') return
    // A retry may follow from a stored finding alone.
    this.#hasAnalysed ||= event === 'analysis' && state !== 'retrying'
    if (event === 'analysis' && state === 'outage') this.#sharedRelease = release
    if (event === 'analysis' && state === 'passed') this.#sharedRelease = null
    if (event === 'halted') this.#completedMs.delete(release)
    if (event !== 'completed') return
    for (const name of this.#completedMs.keys())
      if (this.#bodyOf(name) === undefined) this.#completedMs.delete(name)
    if (!this.#completedMs.has(release)) this.#completedMs.set(release, this.#deps.clock.steadyMs())
  }

  read(
    nowMs: number
  ): Pick<NodeFaults, 'app' | 'behind' | 'hasReturned' | 'staysRolledBack' | 'unexplained'> {
    this.update()
    const state = this.#deps.state()
    const health = state.pointer === null ? 'none' : appHealth(state, nowMs)
    // Without this, a node that has yet to receive the releases would seem to be ignoring them.
    const isJoining = state.pointer === null && this.#since(this.#startedMs) < graceMs
    const isUnserved = this.#unservedMs !== null || health === 'failing' || isJoining
    const behindMs = state.pointer && this.#behindSinceMs(state.pointer.release)
    const forMs = this.#since(this.#unservedMs ?? Infinity)
    const excuse = isFailureExcused(state) && ({ isExcused: true } as const)
    const failed = firstInstallFailure(state)?.release
    const isSame = failed === (state.op?.release ?? failed)
    const retry =
      failed !== undefined &&
      ({ isRetry: true, ...(!isSame && { isOtherRelease: true as const }) } as const)
    return {
      ...(isUnserved && { app: { health, forMs, ...retry, ...excuse } }),
      ...(isBackOnRelease(state) && { hasReturned: true }),
      ...(staysRolledBack(state) && { staysRolledBack: true }),
      ...unexplainedFault(state),
      ...(behindMs !== null && { behind: { forMs: this.#since(behindMs) } })
    }
  }

  /** The app's output is searched only while `faults` show that it fails. */
  async readOutage(
    { app, errors, processes, regression, unexplained }: NodeFaults,
    findServiceError: NodeDeps['findServiceError']
  ): Promise<Pick<NodeFaults, 'outage'>> {
    const state = this.#deps.state()
    const release = releaseFailingLikeOld(state) ?? ''
    const isFailing = [app, errors, processes, regression, unexplained].some(Boolean)
    // Members that have crashed refuse connections, which is no sign of an outage.
    const mayBeOutage = isFailing && state.pointer !== null && state.group?.sharesCrash !== true
    const found = mayBeOutage ? await findServiceError?.() : null
    return release === '' && !found ? {} : { outage: { release, error: '', ...found } }
  }

  /** `faults` are the node's other faults. */
  diagnose(
    status: StatusView,
    faults: NodeFaults,
    measured: Measured
  ): Pick<NodeFaults, 'diagnosis'> {
    const state = this.#deps.state()
    const earlier = isOldFailureExpected(state) ? null : measured.earlierFailingRelease
    const running = status.running?.release
    const ongoing = this.#newerOf(
      running !== undefined && earlier !== null
        ? [earlier, running]
        : (bothFailing(this.#failures, state) ?? this.#followFindings(status, faults))
    )
    const shared = this.#followShared(ongoing, status)
    // A further attempt begins without figures, and its cause is still the route of the last one.
    const isRetry = this.#compared?.release === status.analysis?.release.slice(0, 8)
    const last = faults.regression && isRetry && this.#compared
    this.#compared = measured.compared ?? (last ? { ...last, isInDoubt: false } : null)
    return diagnose(state, { ...status, faults }, { ...measured, compared: this.#compared, shared })
  }

  /** Only a fault or an open rollout needs it. `ages` also knows of an upgrade before this daemon. */
  observe(
    { faults = {}, analysis, rollout, running }: StatusView,
    measured: Measured,
    ages: () => Pick<Observation, 'runningMs' | 'variablesMs'>
  ): Pick<StatusView, 'observation'> {
    const { app, errors, processes, diagnosis, behind } = faults
    const isCanary = rollout?.release === running?.release && rollout?.phase !== 'completed'
    if (
      running === null ||
      !(isCanary || [app, errors, processes, diagnosis, behind].some(Boolean))
    )
      return {}
    const isFindingStored =
      ['outage', 'verifying', 'retrying'].includes(analysis?.state ?? '') &&
      !this.#hasAnalysed &&
      this.#since(this.#startedMs) < recomparedMs
    const seen = {
      ...measured,
      trail: this.#failures,
      servingSinceMs: this.#servedMs,
      faults,
      isFindingStored
    }
    const nowMs = this.#deps.clock.steadyMs()
    const sinceMs = this.#installed?.sinceMs ?? null
    const switched = sinceMs !== null && { runningMs: Math.round(nowMs - sinceMs) }
    return { observation: { ...observe(seen, nowMs), ...ages(), ...switched } }
  }

  /** Both releases, if a rollback fails the same test or prints errors as the release that it has replaced. */
  #followFindings({ analysis }: StatusView, { finding }: NodeFaults): [string, string] | null {
    if (analysis === undefined) return null
    const { release, findingKind, hold, state } = analysis
    const kind = findingKind === 'ambiguous-test' ? 'test' : findingKind
    const last = this.#finding
    if (last !== null && last.release !== release && finding?.state === 'regressed')
      return (kind ?? (hold ? 'output' : null)) === last.kind ? [last.release, release] : null
    const isOpen = state !== 'failed' && (kind === 'test' || kind === 'output')
    if (isOpen || last?.release === release) this.#finding = isOpen ? { release, kind } : null
    return null
  }

  #followShared(ongoing: string | null, status: StatusView): Diagnosis['shared'] {
    const release = (this.#sharedRelease = ongoing ?? this.#sharedRelease)
    if (release === null) return null
    const nowMs = this.#deps.clock.steadyMs()
    const isAwaited = awaitsVerdict(this.#deps.state(), status, release)
    if (ongoing !== null || isAwaited) this.#sharedMs = nowMs
    if (nowMs - this.#sharedMs < sharedAfterMs)
      return { release, isOngoing: ongoing !== null, awaitsVerdict: isAwaited }
    this.#sharedRelease = null
    return null
  }

  #newerOf(releases: readonly [string, string] | null): string | null {
    if (releases === null) return null
    const [first, second] = releases.map((release) => this.#bodyOf(release))
    return releases[first && second && compareToInstalled(first, second) > 0 ? 0 : 1]
  }

  /** Resets how long the node has been behind the release that it leaves, and any earlier one. */
  #leave(release: string): void {
    const left = this.#bodyOf(release)
    for (const name of this.#completedMs.keys()) {
      const body = this.#bodyOf(name)
      if (body && left && compareToInstalled(body, left) <= 0)
        this.#completedMs.set(name, this.#deps.clock.steadyMs())
    }
  }

  #behindSinceMs(release: string): number | null {
    const running = this.#bodyOf(release)
    const times = [...this.#completedMs].flatMap(([name, atMs]) => {
      const body = this.#bodyOf(name)
      return body && (running === undefined || compareToInstalled(body, running) > 0) ? [atMs] : []
    })
    return times.length === 0 ? null : Math.min(...times)
  }

  #bodyOf(release: string) {
    return findStoredRelease(this.#deps.authority.trustState, fromZ32(release))?.body
  }

  #since(steadyMs: number): number {
    return Math.floor(Math.max(0, this.#deps.clock.steadyMs() - steadyMs) / stepMs) * stepMs
  }
}

function staysRolledBack({ op, pointer }: CutoverState): boolean {
  return op?.state === 'stuck' && op.reason === 'operator' && op.release !== pointer?.release
}

/** The regression of the release that the node follows, until its analysis has a result. */
export function regressionFault(
  { analysis, rollout }: Pick<StatusView, 'analysis' | 'rollout'>,
  target: string | null
): Pick<NodeFaults, 'regression'> {
  if (analysis?.release !== (rollout?.release ?? target)) return {}
  const { state, attempt, finding, findingKind } = analysis
  // While the versions take turns in an outage, each switch would otherwise be a new problem.
  const isSwitching =
    analysis.followsOutage === true && (state === 'regressed' || state === 'verifying')
  const shown = isSwitching || analysis.decidedBy === alternatingRow ? 'outage' : state
  return isRegressionOpen(analysis)
    ? {
        regression: {
          state: shown,
          attempt,
          finding: finding ?? '',
          ...(findingKind && { findingKind })
        }
      }
    : {}
}

/** A node's state and reason are about its target, so they omit a finding on an older release. */
export function findingFault(
  { analysis, rollout, running }: Pick<StatusView, 'analysis' | 'rollout' | 'running'>,
  target: string | null
): Pick<NodeFaults, 'finding'> {
  if (!analysis || analysis.release !== running?.release) return {}
  const { release, state, finding, hold } = analysis
  if ((target ?? release) === release && (rollout?.release ?? release) === release) return {}
  if (state === 'regressed' || state === 'failed')
    return { finding: { state: 'regressed', text: finding ?? 'regression in traffic' } }
  return hold ? { finding: { state: 'hold', text: hold } } : {}
}
