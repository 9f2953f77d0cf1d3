import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import type { RouteCounts } from '../../../../../lib/core/records/measurement.ts'
import { noPrecedent, type Analysis } from '../../../../../lib/core/rollout/analysis/analysis.ts'
import { afterRollback } from '../../../../../lib/core/rollout/analysis/attribution.ts'
import { beginAnalysis } from '../../../../../lib/core/rollout/analysis/driver.ts'
import { emptySample, sampleBetween } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { readPolicyFile } from '../../../../../lib/core/rollout/plan/read-policy-file.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import {
  SimulatedAnalysis,
  type AnalysisEvent
} from '../../../../../lib/publisher/sim/simulated-analysis.ts'
import { TrafficModel } from '../../../../../lib/publisher/sim/traffic-model.ts'
import {
  badWorkloads,
  scaledWorkload,
  steadyWorkload,
  type Workload
} from '../../../../../lib/publisher/sim/workloads.ts'
import { defaultContext, route, scale } from '../../../../support/core/analysis.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'
import { observeWindow } from '../../../../../lib/core/rollout/analysis/checks/requests/check.ts'

type Routes = Readonly<Record<string, RouteCounts>>

const shares = [5, 10, 25, 50]
const settingsOf = (split: number) => ({
  ...analysisSettings(readPolicyFile({ policy: 1, analysis: { split } }, { nodes: 3 }).policy),
  watchMs: 0
})

function sampleOf(routes: Routes, windows = 1) {
  const scaled = Object.entries(routes).map(([name, counts]) => [name, scale(counts, windows)])
  const counters = { http: null, metrics: {}, routes: Object.fromEntries(scaled) }
  return scaled.length === 0 ? emptySample : sampleBetween(null, counters, windows * 10_000)
}

/** Repeats one window of a 25 % split until the state or the method changes. */
function serve(baseline: Routes, old: Routes, next: Routes, split = 25): Analysis {
  const settings = settingsOf(split)
  const window = { durationMs: settings.windowMs, old: sampleOf(old), new: sampleOf(next) }
  let analysis = beginAnalysis(null, sampleOf(baseline, 360), settings)
  while (analysis.state === 'measuring' && analysis.method === 'split' && analysis.elapsedMs < HOUR)
    analysis = observeWindow(analysis, { ...window, settings, context: defaultContext })
  return analysis
}

const home = (count: number, ms = 40, failures = 0) => ({
  'GET /': route(count - failures, ms, { failures })
})

function firstResult(workload: Workload, split: number, seed: number): AnalysisEvent {
  const node = new SimulatedAnalysis(new TrafficModel(seed, 0, 10), workload, settingsOf(split))
  return node.attempt(DAY, noPrecedent)[1]!
}

test('at every share, most nodes roll a bad release back before it passes', (t) => {
  const bad = {
    'twice the latency': scaledWorkload(1, 2),
    'five times the errors': scaledWorkload(5, 1),
    'a failing rare route': badWorkloads['route-errors'],
    'a hanging route': badWorkloads['route-hang'],
    'tail latency': badWorkloads['tail-latency']
  }
  for (const [i, [name, workload]] of Object.entries(bad).entries()) {
    const results = shares.map(
      (split, j) => firstResult(workload, split, seedFor(1) + 4 * i + j).state
    )
    const caught = results.filter((state) => state === 'regressed').length
    t.ok(caught >= 3, `${name}: ${results.join(', ')}`)
  }
})

test('what affects both versions alike causes no rollback during the split', (t) => {
  const random = new SeededRandom(seedFor(1))
  for (let i = 0; i < 24; i++) {
    const [fromMs, forMs] = [3 * MINUTE * random.next(), 30 * MINUTE * random.next() ** 2]
    const [latency, failing] = [8 ** random.next(), random.next() ** 3]
    const workload: Workload = (serving) => {
      const isAffected = serving.sinceUpgradeMs >= fromMs && serving.sinceUpgradeMs < fromMs + forMs
      return steadyWorkload(serving).map((model) => {
        if (!isAffected) return model
        return i % 8 < 4 ? { ...model, latency: latency * model.latency } : { ...model, failing }
      })
    }
    const { state, atMs } = firstResult(workload, shares[i % 4]!, seedFor(1) + i)
    t.ok(state === 'passed' || atMs > DAY + 20 * MINUTE, `case ${i}: ${state}`)
  }
})

test('the old version is the measure, whether the last hour was better, worse or idle', (t) => {
  for (const baseline of [home(100, 10), home(100, 200, 20), {}]) {
    t.is(serve(baseline, home(75), home(25)).state, 'passed')
    t.is(serve(baseline, home(75), home(25, 80)).finding?.kind, 'latency')
    t.is(serve(baseline, home(75), home(25, 40, 3)).finding?.kind, 'errors')
  }
})

test('a route whose clients all stick to the new version is judged, with a check for an outage', (t) => {
  const baseline = { ...home(100), 'POST /pay': route(1) }
  const failing = { ...home(25), 'POST /pay': route(0, 0, { failures: 1 }) }
  const alone = serve(baseline, home(75), failing)
  t.alike(
    [alone.finding?.kind, afterRollback(alone, defaultContext).state],
    ['errors', 'verifying']
  )
  const beside = serve(baseline, { ...home(75), 'POST /pay': route(3) }, failing)
  t.alike(
    [beside.finding?.kind, afterRollback(beside, defaultContext).state],
    ['errors', 'retrying']
  )
  t.is(
    afterRollback(serve(baseline, {}, home(100, 80)), defaultContext).state,
    'verifying',
    'a single client'
  )
})

test('a smaller share makes the first node take longer', (t) => {
  const settings = settingsOf(25)
  const minutes = [50, 25, 10, 5].map((count) => {
    const window = { durationMs: 10_000, old: sampleOf(home(75)), new: sampleOf(home(count)) }
    let analysis = beginAnalysis(null, sampleOf(home(100), 360), settings)
    let windows = 0
    for (; analysis.state === 'measuring'; windows++)
      analysis = observeWindow(analysis, { ...window, settings, context: defaultContext })
    return Math.ceil(windows / 6)
  })
  t.alike(minutes, [7, 8, 11, 15])
})

test('a version that looks worse without proof gets all traffic when the split ends', (t) => {
  const analysis = serve(home(1_000, 40, 10), home(750, 40, 7), home(220, 40, 4))
  t.alike([analysis.state, analysis.method, analysis.elapsedMs], ['measuring', 'baseline', 0])
})
