import type { Code } from '../../base/error-codes.ts'
import { MINUTE, PPM, SECOND } from '../../base/units.ts'
import { canRollBackRegression } from '../../cutover/edges/analysis.ts'
import { isBefore } from '../../cutover/edges/operation.ts'
import type { TrafficPort } from '../../records/measurement.ts'
import { baselineOf } from '../../rollout/analysis/baseline.ts'
import { emptySample } from '../../rollout/analysis/sample.ts'
import { analysisSettings, type AnalysisSettings } from '../../rollout/analysis/settings.ts'
import {
  afterRollback,
  beginAnalysis,
  compareWithBaseline,
  isMeasurable,
  isObserving,
  observeWindow,
  type Analysis,
  type AnalysisWindow
} from '../../rollout/analysis/state-machine.ts'
import type { AnalysisView } from '../../rollout/analysis/types.ts'
import { analysisView } from '../../rollout/analysis/view.ts'
import type { NodeFacts } from '../../rollout/decide/input.ts'
import { findHeldRelease } from '../../trust/state/derive-state.ts'
import { fromZ32 } from '../../trust/z32.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps, NodePorts } from '../dependencies.ts'
import type { EventPublisher } from '../event-publisher.ts'
import type { FailStopQueue } from '../fail-stop-queue.ts'
import { AnalysisStore, type AnalysisRecord } from './analysis-store.ts'
import { TrafficSampler, type TrafficWindow } from './traffic-sampler.ts'

/** How often the baseline is sampled and saved while no analysis runs. */
const idleSampleMs = 30 * SECOND
const idleSaveMs = 5 * MINUTE

const noTraffic: TrafficPort = {
  read: () => Promise.resolve({ apps: [], split: null }),
  split: () => Promise.resolve(false)
}

interface AnalysisControllerDeps {
  readonly ports: NodePorts
  readonly services: Pick<NodeDeps, 'authority' | 'deployer' | 'traffic' | 'canMigrateDown'>
  readonly queue: FailStopQueue
  readonly executor: CutoverExecutor
  readonly events: EventPublisher
  /** Requests a new rollout decision. */
  readonly onChange: () => void
}

/** Feeds measurements to the canary analysis and carries out its results. */
export class AnalysisController {
  readonly #deps: AnalysisControllerDeps
  readonly #traffic: TrafficPort
  readonly #store: AnalysisStore
  readonly #sampler: TrafficSampler
  #isOpen = false
  #cancelTimer: () => void = () => undefined

  constructor(deps: AnalysisControllerDeps) {
    const { ports, services } = deps
    this.#deps = deps
    this.#traffic = services.traffic ?? noTraffic
    this.#store = new AnalysisStore(ports, `${services.deployer.home.path}/daemon/analysis`)
    this.#sampler = new TrafficSampler(ports.clock, this.#traffic, this.#store)
  }

  get view(): AnalysisView | null {
    const { record } = this.#store
    return record && analysisView(record.release, record.analysis, this.#sampler.unmeasured)
  }

  /** An alarm while the node keeps serving a release that regressed. */
  get codes(): readonly Code[] {
    const { record } = this.#store
    const { pointer, op } = this.#deps.executor.state
    if (record === null || record.release !== pointer?.release || op?.state === 'back') return []
    return ['regressed', 'failed'].includes(record.analysis.state) ? ['HEALTH_FAILED'] : []
  }

  get facts(): Pick<NodeFacts, 'analysis' | 'hasBaseline'> {
    const { record, history } = this.#store
    const running = this.#deps.executor.state.pointer?.release ?? ''
    return {
      analysis: record && { release: fromZ32(record.release), state: record.analysis.state },
      hasBaseline: (policy) => isMeasurable(baselineOf(history, running), analysisSettings(policy))
    }
  }

  async open(): Promise<void> {
    if (this.#traffic === noTraffic) return
    await this.#store.load()
    await this.#sampler.read()
    this.#isOpen = true
    this.#armTimer()
  }

  async close(): Promise<void> {
    this.#isOpen = false
    this.#cancelTimer()
    await this.#store.save()
  }

  /** Follows upgrades and rollbacks. Must run on the queue, before each rollout decision. */
  async reconcile(): Promise<void> {
    if (!this.#isOpen) return
    await this.#updateBaseline()
    await this.#beginIfUpgraded()
    const { executor } = this.#deps
    const { record } = this.#store
    const { pointer, op } = executor.state
    if (record === null || op?.state === 'back') return
    const { release, previous, analysis } = record
    if (pointer?.release === release) {
      if (analysis.state === 'regressed' && (await this.#canRollBack())) {
        await executor.step({ tag: 'analysis', release, action: 'roll-back' })
      }
    } else if (pointer?.release !== previous || analysis.state === 'measuring') {
      // A crash, a halt or an operator ended the attempt.
      this.#store.record = null
      await this.#store.save()
    } else if (analysis.state === 'regressed') {
      // Requests that failed during the rollback must not count against the old version.
      await this.#sampler.read()
      await this.#update(record, afterRollback(analysis))
    }
  }

  /** An exclusive handover stops the old version, and its counters are lost with it. */
  async #updateBaseline(): Promise<void> {
    const { op } = this.#deps.executor.state
    const { record } = this.#store
    if (op?.handover !== 'exclusive' || !isBefore(op.state, 'cutover')) return
    const isIdle = record === null || !isObserving(record.analysis)
    if (isIdle && this.#sampler.ageMs >= SECOND) await this.#sampler.read()
  }

  /** A regression never justifies losing writes, even if the release sets `lossOk`. */
  async #canRollBack(): Promise<boolean> {
    const { executor, services } = this.#deps
    const { pointer } = executor.state
    if (pointer === null || !canRollBackRegression(executor.state)) return false
    return pointer.prev?.back === 'code' || (await services.canMigrateDown?.(pointer)) === true
  }

  async #beginIfUpgraded(): Promise<void> {
    const { state, persisted } = this.#deps.executor
    const { treatment } = persisted
    const previous = state.pointer?.prev?.release
    if (treatment?.state !== 'running' || previous === undefined) return
    const { release } = treatment
    const handovers = persisted.attempts[release] ?? 0
    const last = this.#store.record?.release === release ? this.#store.record : null
    if (state.pointer?.release !== release || last?.handovers === handovers) return
    const settings = this.#settings(release)
    if (settings === null || settings.policy === 'off') return
    await this.#sampler.read()
    const baseline = baselineOf(this.#store.history, previous)
    const analysis = beginAnalysis(last?.analysis ?? null, baseline, settings)
    const record = { release, previous, handovers, analysis }
    this.#store.record = null
    await this.#update(record, usesSplit(analysis) ? await this.#split(record, settings) : analysis)
    this.#armTimer()
  }

  /** Splits the traffic, or falls back to the baseline if the versions cannot serve together. */
  async #split(
    { release, analysis }: AnalysisRecord,
    settings: AnalysisSettings
  ): Promise<Analysis> {
    const { executor } = this.#deps
    const { op, live, routed } = executor.state
    const overlaps = op?.state === 'trial' && op.warm && op.handover === 'overlap'
    if (overlaps && routed !== live) return analysis
    const split = { slot: live, share: settings.splitPpm / PPM, sticky: settings.sticky }
    if (!overlaps || !(await this.#traffic.split(split)))
      return compareWithBaseline(analysis, settings)
    const forMs = settings.extendedMs - analysis.elapsedMs + 3 * settings.windowMs
    await executor.step({ tag: 'analysis', release, action: 'keep-warm', forMs })
    return analysis
  }

  async #sample(): Promise<void> {
    await this.reconcile()
    const window = await this.#sampler.read()
    const { record } = this.#store
    if (record !== null && isObserving(record.analysis)) {
      await this.#observe(record, window)
      await this.#store.save(10 * SECOND)
    } else await this.#store.save(idleSaveMs)
    this.#armTimer()
  }

  async #observe(record: AnalysisRecord, window: TrafficWindow): Promise<void> {
    const { release, previous, analysis } = record
    const settings = this.#settings(release)
    if (settings === null || this.#deps.executor.state.op?.state === 'back') return
    if (usesSplit(analysis) && !window.isSplit) {
      await this.#update(record, await this.#split(record, settings))
      return
    }
    const samples = {
      old: window.samples.get(previous) ?? emptySample,
      new: window.samples.get(release) ?? emptySample
    }
    // A stalled daemon must not use up the period in a few windows.
    const limitMs = isDraining(analysis, samples) ? 0 : 1.5 * settings.windowMs
    const durationMs = Math.min(window.durationMs, limitMs)
    const next = observeWindow(analysis, { ...samples, durationMs }, settings)
    // After a regression the rollback ends the split, without sending more traffic to the release.
    if (window.isSplit && !usesSplit(next) && next.state !== 'regressed')
      await this.#traffic.split(null)
    await this.#update(record, next)
  }

  async #update(record: AnalysisRecord, analysis: Analysis): Promise<void> {
    const { executor, events, onChange } = this.#deps
    const { release } = record
    const { state, attempt } = analysis
    const hasChanged = this.#store.record?.analysis.state !== state
    // The journal comes first: after a crash in between, the analysis only repeats its last step.
    const isRolledBack = executor.state.pointer?.release !== release
    if (hasChanged && isRolledBack && (state === 'failed' || state === 'inconclusive')) {
      const reason = state === 'failed' ? 'regression' : 'inconclusive'
      await executor.step({ tag: 'analysis', release, action: 'quarantine', reason })
    }
    this.#store.record = { ...record, analysis }
    if (!hasChanged) return
    await this.#store.save()
    events.publish('analysis', { release, state, attempt, text: this.view?.text ?? '' })
    onChange()
  }

  #armTimer(): void {
    const { ports, queue } = this.#deps
    const { record } = this.#store
    this.#cancelTimer()
    if (!this.#isOpen) return
    const settings =
      record !== null && isObserving(record.analysis) ? this.#settings(record.release) : null
    this.#cancelTimer = ports.clock.after(settings?.windowMs ?? idleSampleMs, () => {
      queue.push(async () => await this.#sample())
    })
  }

  #settings(release: string): AnalysisSettings | null {
    const known = findHeldRelease(this.#deps.services.authority.trustState, fromZ32(release))
    return known && analysisSettings(known.body.policy)
  }
}

function usesSplit({ state, method }: Analysis): boolean {
  return state === 'measuring' && method === 'split'
}

/**
 * Whether most requests still reach the version that was replaced, over keep-alive connections. The
 * few on new connections, such as a load balancer's health checks, must not use up the period.
 */
function isDraining(analysis: Analysis, window: Pick<AnalysisWindow, 'old' | 'new'>): boolean {
  const surplus = window.old.requests - window.new.requests
  if (analysis.state === 'verifying') return surplus < 0
  return analysis.state === 'measuring' && !usesSplit(analysis) && surplus > 0
}
