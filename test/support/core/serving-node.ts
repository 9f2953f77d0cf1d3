/** One node that serves drawn traffic and does what its analysis says. */
import { SECOND } from '../../../lib/core/base/units.ts'
import { unmatchedRoute, type RouteCounts } from '../../../lib/core/records/measurement.ts'
import { hasPassed, noPrecedent } from '../../../lib/core/rollout/analysis/analysis.ts'
import * as driver from '../../../lib/core/rollout/analysis/driver.ts'
import { goesBack } from '../../../lib/core/rollout/analysis/blame.ts'
import { keepBaseline } from '../../../lib/core/rollout/analysis/kept-baseline.ts'
import {
  addRouteCounts,
  emptyRoute,
  sampleBetween
} from '../../../lib/core/rollout/analysis/sample.ts'
import { analysisView } from '../../../lib/core/rollout/analysis/view.ts'
import {
  analysisSettings,
  type AnalysisSettings
} from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { RouteTable } from '../../../lib/host/launcher/measure/route-table.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { binomial } from '../../../lib/publisher/sim/traffic-model.ts'
import { defaultContext as context } from './analysis.ts'
import { demandOn, type Build, type FailureKind, type Traffic } from './client-traffic.ts'
import { blockReasonOf } from '../../../lib/core/rollout/analysis/checks/list.ts'

export interface Switch {
  readonly atMs: number
  readonly to: Build
}

const defaultPlan = compilePlan('auto', { nodes: 3 })
const idleWindowMs = 30 * SECOND
/** The time for which the answers are taken to be the same. */
const stepMs = 10 * SECOND

/** What the launcher counts for so many visits. A client follows a loop 20 times, and the first step looks harmless. */
const failureCounts: Record<FailureKind, (visits: number) => Partial<RouteCounts>> = {
  '5xx': (failures) => ({ failures }),
  '4xx': (refusals) => ({ refusals }),
  hang: (unanswered) => ({ unanswered }),
  loop: (visits) => ({
    successes: visits,
    redirects: visits,
    failures: 19 * visits,
    latency: [visits]
  })
}

export class ServingNode {
  canary = driver.emptyCanary
  nowMs: number
  running: Build
  readonly switches: Switch[] = []
  readonly trace: string[] = []
  readonly passedAttempts: number[] = []
  readonly #settings: AnalysisSettings
  readonly #traffic: Traffic
  readonly #random: SeededRandom
  readonly #table = new RouteTable()
  #upgrade: { readonly release: Build; readonly previous: Build } | null = null

  constructor(traffic: Traffic, seed: number, plan = defaultPlan) {
    this.#settings = analysisSettings(plan)
    this.#traffic = traffic
    this.#random = new SeededRandom(seed)
    this.running = traffic.inService
    this.nowMs = -traffic.historyMs
  }

  /** What a person sees of the last release. */
  get result(): 'passed' | 'failed' | 'asks' | 'undecided' {
    const analysis = this.canary.attempt?.analysis
    if (analysis === undefined) return 'undecided'
    if (blockReasonOf(analysis) !== null) return 'asks'
    return hasPassed(analysis) ? 'passed' : analysis.state === 'failed' ? 'failed' : 'undecided'
  }

  /** Whether the analysis has a result, and watches no longer. */
  get isFinished(): boolean {
    const { analysis } = this.canary.attempt!
    return analysis.state !== 'retrying' && driver.nextWindowMs(analysis, this.#settings) === null
  }

  get askedMs(): number {
    return this.canary.attempt?.analysis.question?.ageMs ?? 0
  }

  install(release: Build): this {
    this.#upgrade = { release, previous: this.running }
    this.canary = keepBaseline(this.canary, { release: release.name, previous: this.running.name })
    this.#switchTo(release)
    return this
  }

  serveUntil(untilMs: number, isDone = (): boolean => false): void {
    while (this.nowMs < untilMs && !isDone()) {
      const { attempt } = this.canary
      const windowMs =
        (attempt && driver.nextWindowMs(attempt.analysis, this.#settings)) ?? idleWindowMs
      const durationMs = Math.min(windowMs, untilMs - this.nowMs)
      const samples = new Map([[this.running.name, this.serve(durationMs)]])
      const window = { durationMs, samples, context }
      const next = attempt && driver.observeTraffic(attempt, window, this.#settings)
      this.canary = { ...driver.recordWindow(this.canary, window, this.nowMs), attempt: next }
      if (next === null || this.#upgrade === null) continue
      const { state, question } = next.analysis
      if (state !== attempt?.analysis.state || !question !== !attempt.analysis.question)
        this.trace.push(`${this.nowMs / SECOND} s: ${analysisView('', next.analysis).text}`)
      if (state !== attempt?.analysis.state && hasPassed(next.analysis))
        this.passedAttempts.push(next.analysis.attempt)
      if (goesBack(next.analysis, context)) this.#switchTo(this.#upgrade.previous)
      else if (state === 'retrying') this.#switchTo(this.#upgrade.release)
    }
  }

  #switchTo(to: Build): void {
    const { release, previous } = this.#upgrade!
    const id = this.switches.push({ atMs: this.nowMs, to })
    const upgrade = { release: release.name, previous: previous.name, id, settings: this.#settings }
    const attempt = driver.followInstallation(this.canary, {
      running: to.name,
      upgrade: to === release ? upgrade : null,
      precedent: () => noPrecedent,
      context: () => context
    })
    this.canary = { ...this.canary, attempt }
    this.running = to
  }

  /** Names the routes as the launcher does, from one request for each path and outcome. */
  serve(durationMs: number) {
    const routes: Record<string, RouteCounts> = {}
    const add = (name: string, counts: RouteCounts): void =>
      void (routes[name] = addRouteCounts(routes[name] ?? emptyRoute, counts))
    const endMs = this.nowMs + durationMs
    const startedMs = this.switches.at(-1)?.atMs ?? -this.#traffic.historyMs
    for (; this.nowMs < endMs; this.nowMs = Math.min(endMs, this.nowMs + stepMs)) {
      const seconds = Math.min(stepMs, endMs - this.nowMs) / SECOND
      for (const demand of demandOn(this.#traffic, this.running, this.nowMs, startedMs)) {
        const key = `GET ${demand.path.replace('ID', `${Math.abs(this.nowMs)}`)}`
        const requests = Math.floor(demand.perSecond * seconds + this.#random.next())
        const failed = binomial(requests, demand.failing, this.#random)
        const rest = requests - failed
        if (rest > 0 && demand.exists)
          add(this.#table.learn(key, 0)!.name, { ...emptyRoute, successes: rest, latency: [rest] })
        else if (rest > 0) add(unmatchedRoute, { ...emptyRoute, refusals: rest })
        const counts = { ...emptyRoute, ...failureCounts[demand.failsBy](failed) }
        if (failed === 0) continue
        const name = `GET ${demand.path.replace('ID', ':id')}`
        const { failures, unanswered } = counts
        const paths = failures + unanswered ? { [name]: { failures, refusals: 0, unanswered } } : {}
        const route = this.#table.find(key)
        add(route?.name ?? unmatchedRoute, route ? counts : { ...counts, paths })
      }
    }
    return sampleBetween(null, { http: null, metrics: {}, routes }, durationMs)
  }
}
