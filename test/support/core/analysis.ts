/** Drives one node's canary analysis with chosen windows. */
import { assert } from '../../../lib/core/base/assert.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import { withPace } from '../../../lib/core/records/authority/pace-extension.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import {
  latencyBucket,
  type RouteCounts,
  type JobRun
} from '../../../lib/core/records/measurement.ts'
import {
  noPrecedent,
  type Analysis,
  type Precedent
} from '../../../lib/core/rollout/analysis/analysis.ts'
import type { Activity } from '../../../lib/core/rollout/analysis/checks/processes/idle-workers.ts'
import * as driver from '../../../lib/core/rollout/analysis/driver.ts'
import { isCheckingWorkers } from '../../../lib/core/rollout/analysis/checks/requests/measuring.ts'
import { keepBaseline } from '../../../lib/core/rollout/analysis/kept-baseline.ts'
import type { AnalysisContext } from '../../../lib/core/rollout/analysis/blame.ts'
import { canaryFormat } from '../../../lib/core/rollout/analysis/format.ts'
import {
  emptyRoute,
  emptySample,
  sampleBetween,
  type Sample
} from '../../../lib/core/rollout/analysis/sample.ts'
import {
  analysisSettings,
  type AnalysisSettings
} from '../../../lib/core/rollout/plan/analysis-settings.ts'
import type { AnalysisView } from '../../../lib/core/rollout/analysis/types.ts'
import { analysisView } from '../../../lib/core/rollout/analysis/view.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { blockReasonOf } from '../../../lib/core/rollout/analysis/checks/list.ts'
import { type Usage, noUsage } from '../../../lib/core/rollout/analysis/usage.ts'

export const daemonFormat = canaryFormat({ attempt: 'record', id: 'handovers' })
export const newRelease = 'n'.repeat(51) + 'y'

/** An ordinary release in an open rollout. */
export const defaultContext: AnalysisContext = {
  canRollBack: true,
  isCompleted: false,
  isWidened: false,
  isOutageFix: false,
  widenAgeMs: Infinity,
  failsOnOldNodes: false,
  accepted: [],
  isHotfix: false,
  isRollback: false,
  hasReleaseCommand: false
}

/** `successes` that take `ms` each, and other outcomes. */
export function route(successes: number, ms = 40, others: Partial<RouteCounts> = {}): RouteCounts {
  const latency = [...Array.from({ length: latencyBucket(ms) }, () => 0), successes]
  return { ...emptyRoute, successes, latency, ...others }
}

/** What a version does in each ten seconds. */
export interface Behaviour {
  readonly routes?: Readonly<Record<string, RouteCounts>>
  readonly sample?: Sample
  readonly usage?: Partial<Usage>
  /** By name, for a window of any length. */
  readonly workers?: (durationMs: number) => Readonly<Record<string, Activity>>
  readonly hasOldWorkers?: boolean
  readonly jobRuns?: readonly JobRun[]
}

export class AnalysedNode {
  canary = driver.emptyCanary
  nowMs = 0
  context: Partial<AnalysisContext> | null = null
  /** For a rollback, the earlier releases with its files. */
  returnsTo: readonly string[] = []
  workingJobs: readonly string[] = []
  readonly #settings: AnalysisSettings
  #running = 'old'
  #upgrades = 0

  constructor({ isPaced = false, plan = {} } = {}) {
    const { policy } = readPolicyFile({ plan: 'small', ...plan }, { nodes: 3 })
    this.#settings = analysisSettings(isPaced ? { ...policy, ext: withPace(policy.ext) } : policy)
  }

  get analysis(): Analysis {
    assert(this.canary.attempt !== null, 'an attempt has begun')
    return this.canary.attempt.analysis
  }

  get isCheckingWorkers(): boolean {
    return isCheckingWorkers(this.analysis, this.#settings)
  }

  get windowMs(): number {
    const { attempt } = this.canary
    return (attempt && driver.nextWindowMs(attempt.analysis, this.#settings)) ?? 10_000
  }

  get view(): AnalysisView {
    return analysisView(newRelease, this.analysis)
  }

  upgrade({ isFirstStage = true, isFirstNode = isFirstStage }: Partial<Precedent> = {}): this {
    const id = ++this.#upgrades
    const upgrade = { release: newRelease, previous: 'old', id, settings: this.#settings }
    return this.#follow({
      running: newRelease,
      upgrade,
      returnsTo: this.returnsTo,
      workingJobs: this.workingJobs,
      isWidened: this.context?.isWidened === true,
      precedent: () => ({ isFirstStage, isFirstNode })
    })
  }

  /** The release begins, here or on another node. A node that was cut off hears that it began at `beganMs`. */
  begin(beganMs?: number): this {
    this.canary = keepBaseline(this.canary, { release: newRelease, previous: 'old' }, beganMs)
    return this
  }

  rollBack(running = 'old'): this {
    return this.#follow({ running, upgrade: null, precedent: () => noPrecedent })
  }

  /** Serves until the state or the hold changes, or for `forMs`, and then restarts the daemon. */
  serve(behaviour: Behaviour, forMs = 2 * 3_600 * SECOND, restarts = true): this {
    const milestone = (): string => {
      const analysis = this.canary.attempt?.analysis
      return `${analysis?.state} ${typeof (analysis && blockReasonOf(analysis))}`
    }
    const [first, untilMs] = [milestone(), this.nowMs + forMs]
    while (this.nowMs < untilMs && milestone() === first) this.#step(behaviour)
    if (restarts)
      this.canary = json.parse(daemonFormat, json.stringify(daemonFormat, this.canary), 'the file')
    return this
  }

  #step({ routes = {}, sample, usage, workers, hasOldWorkers, jobRuns = [] }: Behaviour): void {
    const { attempt } = this.canary
    const durationMs = this.windowMs
    const times = durationMs / 10_000
    const scaled = Object.entries(routes).map(
      ([name, counts]) => [name, scale(counts, times)] as const
    )
    const counters = { http: null, metrics: {}, routes: Object.fromEntries(scaled) }
    const served =
      sample ?? (scaled.length > 0 ? sampleBetween(null, counters, durationMs) : emptySample)
    const used = usage && {
      ...noUsage,
      ...usage,
      durationMs,
      requests: served.requests,
      cpuMs: times * (usage.cpuMs ?? 0),
      errorLines: times * (usage.errorLines ?? 0),
      processErrorLines: times * (usage.processErrorLines ?? 0),
      wordLines: times * (usage.wordLines ?? 0),
      processWordLines: times * (usage.processWordLines ?? 0),
      stackTraces: times * (usage.stackTraces ?? 0),
      droppedStreams: times * (usage.droppedStreams ?? 0),

      memoryBytes: usage.memoryBytes ?? 5e7
    }
    const window = {
      durationMs,
      samples: new Map([[this.#running, served]]),
      usage: new Map(used ? [[this.#running, used]] : []),
      activities: new Map(
        workers ? [[this.#running, new Map(Object.entries(workers(durationMs)))]] : []
      ),
      hasOldWorkers: hasOldWorkers === true,
      jobRuns,
      context: this.#context()
    }
    this.nowMs += durationMs
    this.canary = {
      ...driver.recordWindow(this.canary, window, this.nowMs),
      attempt: attempt && driver.observeTraffic(attempt, window, this.#settings)
    }
  }

  #context(): AnalysisContext {
    return this.context ? { ...defaultContext, ...this.context } : defaultContext
  }

  #follow(facts: Omit<driver.Installation, 'context'>): this {
    const installation = { ...facts, context: () => this.#context() }
    this.#running = installation.running ?? ''
    this.canary = { ...this.canary, attempt: driver.followInstallation(this.canary, installation) }
    this.nowMs = 0
    return this
  }
}

export function scale(counts: RouteCounts, times: number): RouteCounts {
  return {
    successes: times * counts.successes,
    failures: times * counts.failures,
    refusals: times * counts.refusals,
    unanswered: times * counts.unanswered,
    late: times * counts.late,
    ...(counts.redirects && { redirects: times * counts.redirects }),
    latency: counts.latency.map((count) => times * count)
  }
}
