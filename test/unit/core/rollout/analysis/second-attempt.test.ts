import test from 'brittle'
import { DAY, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { noPrecedent } from '../../../../../lib/core/rollout/analysis/analysis.ts'
import { sampleBetween } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { SimulatedAnalysis } from '../../../../../lib/publisher/sim/simulated-analysis.ts'
import type { RouteModel, Workload } from '../../../../../lib/publisher/sim/workloads.ts'
import { AnalysedNode, route } from '../../../../support/core/analysis.ts'
import { runRouteFault, runRouteFaults } from '../../../../support/core/slow-starts.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'

const serving = (ms: number, failures = 0) => ({
  routes: { 'GET /': route(100 - failures, ms, { failures }) }
})
const [clean, slow, failing] = [serving(40), serving(80), serving(40, 20)]
const upgraded = () => new AnalysedNode({ isPaced: true }).serve(clean, 20 * MINUTE).upgrade()
const retried = (first: typeof clean) => upgraded().serve(first).rollBack().serve(clean).upgrade()

test('a regression that outlasts the warm-up is confirmed by a short second attempt', (t) => {
  t.is(upgraded().serve(slow).nowMs, 6 * MINUTE)
  const node = retried(slow).serve(slow)
  t.is(node.nowMs, 150 * SECOND)
  t.is(node.rollBack().serve(clean).view.state, 'failed')
  t.ok(retried(serving(40, 8)).serve(serving(40, 8)).nowMs <= 3 * MINUTE)
  t.is(retried(slow).serve(clean).view.state, 'passed')
})

function servedMs(failures: number): number {
  const bad = serving(40, failures)
  return upgraded().serve(bad).nowMs + retried(bad).serve(bad).nowMs
}

test('a release that fails more requests does not serve for longer until its verdict', (t) => {
  // Each attempt may need the longest warm-up, and a window to end it.
  const limitMs = Math.max(servedMs(8), 2 * (5 * MINUTE + 10 * SECOND))
  for (const failures of [10, 11, 12, 13, 14, 16, 20, 40, 80])
    t.ok(servedMs(failures) <= limitMs, `${failures} %`)
})

test('after the second attempt has passed, only the same signal fails the release at once', (t) => {
  const later = (fault: typeof clean) =>
    retried(failing)
      .serve(clean)
      .serve(fault, 30 * MINUTE)
      .rollBack()
      .serve(clean)
  t.is(later(failing).view.state, 'failed')
  const node = later(serving(400))
  t.is(node.view.state, 'retrying')
  t.is(node.upgrade().serve(serving(400)).rollBack().serve(clean).view.state, 'failed')
})

test('otherwise the second attempt may take as long to warm up as the first', (t) => {
  const slowOld = upgraded()
    .serve(slow)
    .rollBack()
    .serve(slow, 2 * MINUTE)
  const nodes = {
    'a regression of another kind': retried(failing),
    'an early regression': upgraded()
      .serve(clean, 100 * SECOND)
      .serve(slow)
      .rollBack()
      .serve(clean)
      .upgrade(),
    'a late regression': upgraded()
      .serve(clean)
      .serve(serving(400))
      .rollBack()
      .serve(clean)
      .upgrade(),
    'an old version that starts slowly too': slowOld.serve(clean).upgrade(),
    'a recovery without a rollback': upgraded().serve(slow).serve(clean)
  }
  for (const [name, node] of Object.entries(nodes)) {
    t.is(node.analysis.attempt, 2, name)
    t.is(node.serve(slow, 280 * SECOND).serve(clean).view.state, 'passed', name)
  }
})

const few = (count: number) => ({ routes: { 'GET /': route(count, 200) } })

test('windows with one or two requests do not end a slow start', (t) => {
  const node = upgraded()
    .serve(few(4), 90 * SECOND)
    .serve(few(2), 10 * SECOND)
  t.is(node.serve(few(10), 3 * MINUTE).serve(clean).view.state, 'passed')
})

/** Traffic without chance, so that only the workload matters. */
const exactTraffic = {
  sample(_: number, durationMs: number, [model]: readonly RouteModel[]) {
    const count = durationMs / 100
    const failures = Math.round(count * (model?.failing ?? 0))
    const routes = { 'GET /': route(count - failures, 40 * (model?.latency ?? 1), { failures }) }
    return sampleBetween(null, { http: null, metrics: {}, routes }, durationMs)
  }
}

test('a slow start and one outage never fail a good release', (t) => {
  const settings = { ...analysisSettings(compilePlan('auto', { nodes: 3 })), watchMs: 0 }
  const random = new SeededRandom(seedFor(1))
  const troubles = [{ latency: 5 }, { failing: 0.3 }] as const
  let retries = 0
  for (let i = 0; i < 200; i++) {
    const [cold, outage] = [troubles[i % 2], troubles[(i >> 1) % 2]]
    // If only the new version starts slowly, an outage of the same kind can look like its sequel.
    const isOldCold = cold === outage || random.next() < 0.5
    const coldMs = 290 * SECOND * Math.sqrt(random.next())
    // The outages that can mislead are those that end near a rollback.
    const [fromMs, untilMs] = [5 * MINUTE * random.next(), (5 + 3 * random.next()) * MINUTE]
    const workload: Workload = ({ isNew, ageMs, sinceUpgradeMs }) => [
      {
        name: 'GET /',
        share: 1,
        latency: 1,
        errors: 0,
        ...(ageMs < coldMs && (isNew || isOldCold) && cold),
        ...(sinceUpgradeMs >= fromMs && sinceUpgradeMs < untilMs && outage)
      }
    ]
    const node = new SimulatedAnalysis(exactTraffic, workload, settings)
    let last = node.attempt(DAY, noPrecedent).at(-1)
    for (; last?.state === 'retrying'; retries++) last = node.attempt(last.atMs, noPrecedent).at(-1)
    if (last?.state !== 'passed') t.fail(`case ${i}: ${last?.state}`)
  }
  t.ok(retries > 50, `${retries} second attempts`)
})

const seeds = Array.from({ length: 10 }, (_, i) => i + 1)

test('a route that always fails is halted after two attempts, within ten minutes', (t) => {
  for (const rate of [5, 20]) {
    const runs = runRouteFaults('bad: always fails', rate, seeds)
    const late = runs.filter(
      ({ state, failed, tookMs }) => state !== 'failed' || failed.length > 2 || tookMs > 10 * MINUTE
    )
    t.alike(late, [], `${rate} requests a second`)
  }
})

test('the second attempt outlasts a start in which a route fails as that of a bad release does', (t) => {
  const cases = [
    { rate: 5, share: 1, startMs: 170 * SECOND },
    { rate: 20, share: 0.8, startMs: 4 * MINUTE }
  ]
  for (const { rate, share, startMs } of cases) {
    const play = (seed: number, untilMs: number) =>
      runRouteFault(({ isNew, ageMs }) => (isNew && ageMs < untilMs ? share : 0), rate, seed)
    const runs = seeds.map((seed) => [play(seed, startMs), play(seed, Infinity)] as const)
    t.alike(
      runs.map(([good, bad]) => [good.state, bad.state, good.failed[0] === bad.failed[0]]),
      seeds.map(() => ['passed', 'failed', true]),
      `${rate} requests a second`
    )
  }
})

test('a release passes if a route of either version fails for minutes after a start', (t) => {
  const runs = seeds.map((seed) =>
    runRouteFault(({ ageMs }) => Number(ageMs < 150 * SECOND), 5, seed)
  )
  t.alike(new Set(runs.map(({ state }) => state)), new Set(['passed']))
})
