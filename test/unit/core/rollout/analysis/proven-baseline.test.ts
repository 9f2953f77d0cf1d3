/** What a release is compared with in an incident, and after a release that has not been proven. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { watchErrors, emptyErrorWatch } from '../../../../../lib/core/problems/observation.ts'
import * as json from '../../../../../lib/core/records/json-format.ts'
import { unmatchedRoute } from '../../../../../lib/core/records/measurement.ts'
import { noPrecedent } from '../../../../../lib/core/rollout/analysis/analysis.ts'
import { afterRollback } from '../../../../../lib/core/rollout/analysis/attribution.ts'
import * as driver from '../../../../../lib/core/rollout/analysis/driver.ts'
import { keepBaseline, withProof } from '../../../../../lib/core/rollout/analysis/kept-baseline.ts'
import { emptySample, sampleBetween } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { survey } from '../../../../../lib/core/rollout/analysis/baseline.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import {
  beginTrialAnalysis,
  trialOutcome,
  trialSettings,
  variablesContext
} from '../../../../../lib/core/variables/trial-analysis.ts'
import {
  daemonFormat,
  defaultContext as context,
  route
} from '../../../../support/core/analysis.ts'
import { blockReasonOf } from '../../../../../lib/core/rollout/analysis/checks/list.ts'
import { type Usage, noUsage } from '../../../../../lib/core/rollout/analysis/usage.ts'
import { observeWindow } from '../../../../../lib/core/rollout/analysis/checks/requests/check.ts'

const windowMs = 10 * SECOND
const usualSettings = analysisSettings(compilePlan('auto', { nodes: 3 }))
const [one, two, three, four] = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(51) + 'y') as [
  string,
  string,
  string,
  string
]

/** The failures among a route's requests of a window: 120, 50 and 30. */
interface Shop {
  readonly home?: number
  readonly cart?: number
  readonly pay?: number
  readonly unmatched?: number
  readonly errorLines?: number
}

function sampleOf({ home = 0, cart = 0, pay = 0, unmatched = 0 }: Shop) {
  const routes = {
    'GET /': route(120 - home, 40, { failures: home }),
    'GET /cart': route(50 - cart, 40, { failures: cart }),
    'POST /pay': route(30 - pay, 40, { failures: pay }),
    [unmatchedRoute]: route(0, 0, { failures: unmatched })
  }
  return sampleBetween(null, { http: null, metrics: {}, routes }, windowMs)
}

function usageOf({ errorLines = 0 }: Shop): Usage {
  const lines = { errorLines, processErrorLines: errorLines }
  return { ...noUsage, durationMs: windowMs, requests: 200, memoryBytes: 5e7, ...lines }
}

class Server {
  canary = driver.emptyCanary
  watch = emptyErrorWatch
  settings = usualSettings
  readonly completed: string[] = []
  #running = one
  #nowMs = 0

  /** The state of the analysis, unless it blocks the rollout. */
  get result(): string {
    const { analysis } = this.canary.attempt!
    return blockReasonOf(analysis) === null ? analysis.state : 'asks'
  }

  begin(release: string): this {
    const kept = keepBaseline(this.canary, { release, previous: this.#running })
    this.canary = withProof(kept, this.#running, (id) => this.completed.includes(id))
    return this
  }

  install(release: string): this {
    const upgrade = { release, previous: this.#running, id: 1, settings: this.settings }
    const facts = {
      running: release,
      upgrade,
      precedent: () => noPrecedent,
      context: () => context
    }
    const attempt = driver.followInstallation(this.begin(release).canary, facts)
    this.canary = { ...this.canary, attempt }
    this.#running = release
    return this
  }

  /** Stops where the node would roll back, and then restarts the daemon. */
  serve(shop: Shop, forMs = 10 * MINUTE): this {
    const release = this.#running
    const sample = sampleOf(shop)
    const samples = new Map([[release, sample]])
    const window = {
      durationMs: windowMs,
      samples,
      usage: new Map([[release, usageOf(shop)]]),
      context
    }
    for (const endMs = this.#nowMs + forMs; this.#nowMs < endMs;) {
      const { attempt } = this.canary
      if (attempt !== null && this.result === 'regressed') break
      const span = { release, fromMs: this.#nowMs, toMs: (this.#nowMs += windowMs) }
      this.watch = watchErrors(this.watch, sample, span)
      this.canary = {
        ...driver.recordWindow(this.canary, window, this.#nowMs),
        attempt: attempt && driver.observeTraffic(attempt, window, this.settings)
      }
    }
    this.canary = json.parse(daemonFormat, json.stringify(daemonFormat, this.canary), 'the file')
    return this
  }

  tryVariables(shop: Shop): string {
    const settings = trialSettings(this.settings)
    let analysis = beginTrialAnalysis({ ...this.canary, usage: [] }, [this.#running], settings)
    const window = {
      durationMs: settings.windowMs,
      old: sampleBetween(null, { http: null, metrics: {} }, 0),
      new: sampleOf(shop)
    }
    for (let left = 200; left > 0 && trialOutcome(analysis, settings) === 'pending'; left--)
      analysis = observeWindow(analysis, { ...window, settings, context: variablesContext })
    return trialOutcome(analysis, settings)
  }
}

const healthy = (): Server => new Server().serve({})
const third = { home: 40, cart: 17, pay: 10 }

test('status and the verdict agree on what is usual after an incident', (t) => {
  const node = new Server()
    .serve({}, MINUTE)
    .serve({ pay: 30 }, 2 * MINUTE)
    .serve({}, 40 * SECOND)
  const { baseline, state } = node.install(two).serve({ pay: 30 }).canary.attempt!.analysis
  t.is(state, 'regressed')
  t.alike(
    [baseline, node.watch.usual].map(({ routes }) => routes.get('POST /pay')?.failures),
    [0, 0]
  )
})

test('an incident that has outlasted the history is no usual fault', (t) => {
  const results = [healthy(), new Server()].map(
    (node) =>
      node
        .serve({ cart: 45 }, 2 * HOUR)
        .install(two)
        .serve({ pay: 15 }).result
  )
  t.alike(results, ['asks', 'regressed'])
})

test('a release that stays goes back once it has become the worse version', (t) => {
  const node = healthy().serve({ cart: 50 }, MINUTE).install(two).serve({ pay: 15 })
  t.alike([node.result, node.serve({ pay: 30, home: 120 }).result], ['asks', 'regressed'])
})

test('a release that stays passes once its own fault has ended', (t) => {
  const node = healthy().serve({ cart: 50 }, MINUTE).install(two).serve({ pay: 15 })
  t.is(node.serve({}).result, 'passed')
})

test('an incident that has ended since the rollout began excuses nothing', (t) => {
  const node = healthy().serve({ pay: 30 }).begin(two).serve({}, MINUTE)
  t.is(node.install(two).serve({ pay: 30 }).result, 'regressed')
})

test('an incident whose end the release has seen excuses nothing', (t) => {
  const results = [{}, { pay: 30 }].map((after) => {
    const node = healthy().serve(third, MINUTE).install(two)
    return node.serve(third, 30 * SECOND).serve(after).result
  })
  t.alike(results, ['passed', 'regressed'])
  const node = healthy()
    .serve(third, MINUTE)
    .install(two)
    .serve(third, 30 * SECOND)
  t.is(
    node.serve({ home: 6, cart: 3, pay: 2 }).result,
    'regressed',
    'fewer errors than in the incident'
  )
})

test('a release is compared with the last proven version, after any number of others', (t) => {
  const superseded = (): Server => healthy().install(two).serve(third, MINUTE)
  t.is(superseded().install(three).serve({}).result, 'passed')
  t.is(superseded().install(three).serve(third).result, 'regressed', 'the same fault')
  const [sixth, twelfth] = [
    { home: 20, cart: 8, pay: 5 },
    { home: 10, cart: 4, pay: 2 }
  ]
  t.is(superseded().install(three).serve(sixth).result, 'asks', 'a partial fix')
  t.is(
    superseded()
      .install(three)
      .serve(sixth, 90 * MINUTE)
      .install(four)
      .serve(twelfth).result,
    'asks'
  )
  t.is(superseded().install(three).serve({ home: 120, cart: 50 }).result, 'regressed')
  const split = Object.assign(superseded(), { settings: { ...usualSettings, splitPpm: 250_000 } })
  t.is(split.install(three).canary.attempt?.analysis.method, 'baseline', 'nor is it a control')
})

test('an unproven version that fails as before shows an outage only if other nodes do', (t) => {
  const node = healthy().install(two).serve(third, MINUTE).install(three).serve(third)
  const afterTest = (shop: Shop, failsOnOldNodes: boolean): string => {
    const seen = { ...context, failsOnOldNodes }
    const window = { durationMs: windowMs, old: sampleOf(shop), new: emptySample }
    let analysis = afterRollback(node.canary.attempt!.analysis, seen)
    for (let left = 30; left > 0 && analysis.state === 'verifying'; left--)
      analysis = observeWindow(analysis, { ...window, settings: usualSettings, context: seen })
    return analysis.state
  }
  const [slightlyMore, farMore] = [
    { home: 42, cart: 18, pay: 11 },
    { home: 110, cart: 45, pay: 27 }
  ]
  t.alike(
    [afterTest(slightlyMore, false), afterTest(slightlyMore, true), afterTest(farMore, false)],
    ['retrying', 'outage', 'outage']
  )
})

test('a version that has passed here or completed is the baseline', (t) => {
  const passed = healthy().serve({ pay: 10 }).install(two).serve({ pay: 10 })
  t.is(passed.install(three).canary.proven, undefined)
  const completed = healthy().install(two).serve(third, MINUTE)
  completed.completed.push(two)
  t.is(completed.install(three).serve(third).result, 'passed')
})

test('jobs that also failed on an unproven release do not send the node back to it', (t) => {
  const results = [50, 0].map(
    (errorLines) =>
      healthy().install(two).serve({ errorLines }, MINUTE).install(three).serve({ errorLines: 20 })
        .result
  )
  t.alike(results, ['asks', 'regressed'])
})

test("failures that began with another node's unproven release are no incident", (t) => {
  const results = [0, 30 * MINUTE].map(
    (afterMs) =>
      healthy()
        .begin(two)
        .serve({}, afterMs)
        .serve(third, 5 * MINUTE)
        .install(three)
        .serve(third).result
  )
  t.alike(results, ['regressed', 'passed'])
})

test('variables are not refused for a crawler, or for a route that was already failing', (t) => {
  t.is(healthy().tryVariables({ unmatched: 100 }), 'passed')
  t.is(healthy().serve({ pay: 30 }).tryVariables({ pay: 30 }), 'passed')
  t.is(healthy().serve({ pay: 30 }).serve({}, MINUTE).tryVariables({ pay: 30 }), 'failed')
  t.is(healthy().serve({ home: 120, pay: 30 }).tryVariables({ home: 120, pay: 30 }), 'failed')
})

test('a pause in the failures ends an incident, unless that comes and goes', (t) => {
  // Payments fail in every second window, and the cart only at the end.
  const { present, lasting } = survey(
    Array.from({ length: 16 }, (_, at) =>
      sampleOf({ pay: at % 2 ? 30 : 0, cart: at > 12 ? 25 : 0 })
    )
  )
  const failures = [present, lasting].map(({ routes }) =>
    ['POST /pay', 'GET /cart'].map((name) => routes.get(name)?.failures)
  )
  t.alike(failures, [
    [240, 75],
    [240, 0]
  ])
})
