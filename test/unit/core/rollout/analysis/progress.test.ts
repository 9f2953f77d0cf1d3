import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { recordSample, type History } from '../../../../../lib/core/rollout/analysis/baseline.ts'
import {
  awaitedEvidence,
  recentRequestRate,
  describeComparison
} from '../../../../../lib/core/rollout/analysis/view.ts'
import { failingRoutes } from '../../../../../lib/core/rollout/analysis/checks/requests/words.ts'
import { sampleBetween } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { AnalysedNode, route } from '../../../../support/core/analysis.ts'

const settings = analysisSettings(compilePlan('auto', { nodes: 3 }))
const traffic = (successes: number, failures = 0) => ({
  routes: { 'GET /': route(successes, 40, { failures }) }
})

const awaits = (node: AnalysedNode, rate: number) => awaitedEvidence(node.analysis, settings, rate)

function upgraded(perWindow: number, isFirstStage = true): AnalysedNode {
  const node = new AnalysedNode({ isPaced: true }).serve(traffic(perWindow), HOUR, false)
  return node.upgrade({ isFirstStage })
}

test('the time that a node announces is the time that it takes, at any steady traffic', (t) => {
  const random = new SeededRandom(1)
  const errors = Array.from({ length: 40 }, () => {
    const perWindow = Math.ceil(300 ** random.next())
    const node = upgraded(perWindow, random.next() < 0.5)
    node.serve(traffic(perWindow), 90 * SECOND * random.next(), false)
    const dueMs = node.nowMs + awaitedEvidence(node.analysis, settings, perWindow / 10)!.leftMs!
    node.serve(traffic(perWindow), HOUR, false)
    return Math.abs(node.nowMs - dueMs)
  })
  t.ok(Math.max(...errors) <= settings.windowMs, `off by up to ${Math.max(...errors)} ms`)
})

test('a node says whether it lacks requests, time or traffic, or has doubts', (t) => {
  t.alike(awaits(upgraded(80).serve(traffic(80), 80 * SECOND), 8), {
    kind: 'requests',
    requests: 640,
    needed: 1_000,
    leftMs: 45 * SECOND
  })
  t.is(awaits(upgraded(500).serve(traffic(500), MINUTE), 50)?.kind, 'time')
  t.is(awaits(upgraded(0), 0)?.kind, 'idle')
  t.is(awaits(upgraded(100).serve(traffic(100)), 10), null)
  const worse = upgraded(10).serve(traffic(10), 2 * MINUTE)
  for (let i = 0; i < 14; i++)
    worse.serve(traffic(9, 1), 10 * SECOND).serve(traffic(10), 50 * SECOND)
  t.is(awaits(worse, 1)?.kind, 'doubt')
})

const shop = (productsMs: number) => ({
  routes: { 'GET /cart': route(150, 5), 'GET /products': route(50, productsMs) }
})

function upgradedShop(): AnalysedNode {
  return new AnalysedNode({ isPaced: true }).serve(shop(5), HOUR, false).upgrade()
}

const comparison = (node: AnalysedNode) => describeComparison(node.canary.attempt!, settings)

test('a slow route is never called fine, and is named once the usual warm-up is over', (t) => {
  const node = upgradedShop().serve(shop(400), 20 * SECOND, false)
  const seen = new Set<string>()
  while (node.view.state === 'measuring') {
    seen.add(`${awaits(node, 20)?.kind} ${comparison(node)?.route?.name}`)
    node.serve(shop(400), 10 * SECOND, false)
  }
  seen.delete('requests undefined')
  t.alike([...seen], ['warm-up undefined', 'doubt GET /products'])
  const { isInDoubt, route: worst } = comparison(node)!
  t.alike([isInDoubt, worst?.name, worst?.others], [false, 'GET /products', 0])
  t.ok(worst!.old! < 7_000 && worst!.new >= 400_000)
  t.alike(
    failingRoutes(node.analysis).map(({ name }) => name),
    ['GET /products']
  )
})

test('a good release that is slow in its first minute is not doubted', (t) => {
  const node = upgradedShop().serve(shop(400), MINUTE, false)
  while (node.view.state === 'measuring') {
    t.alike([awaits(node, 20)?.kind === 'doubt', comparison(node)], [false, null])
    node.serve(shop(5), 10 * SECOND, false)
  }
  t.is(node.view.state, 'passed')
})

test('the request rate is that of the last minutes, without health checks', (t) => {
  const routes = { 'GET /': route(300), 'GET /healthz': route(900) }
  const sample = sampleBetween(null, { http: null, metrics: {}, routes }, 30 * SECOND)
  let history: History = []
  const rates = Array.from({ length: 60 }, (_, i) => {
    history = recordSample(history, i < 30 ? 'old' : 'new', sample, i * 30 * SECOND)
    return recentRequestRate(history, (i + 0.5) * 30 * SECOND)
  })
  t.ok(
    rates.every((rate) => rate > 9.5 && rate < 10.5),
    rates.join()
  )
  t.is(recentRequestRate(history, HOUR), 0)
  const few = sampleBetween(
    null,
    { http: null, metrics: {}, routes: { 'GET /': route(6) } },
    SECOND
  )
  t.is(recentRequestRate(recordSample([], 'old', few, 0), MINUTE), 0.01, 'a few are no steady rate')
})
