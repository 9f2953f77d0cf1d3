import test from 'brittle'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import { unmatchedRoute } from '../../../../../lib/core/records/measurement.ts'
import { emptySample } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { AnalysedNode, route, type Behaviour } from '../../../../support/core/analysis.ts'

type Routes = NonNullable<Behaviour['routes']>

const shop: Routes = {
  'GET /': route(96),
  'POST /pay': route(3, 120),
  'GET /report': route(1, 600)
}
const refused = (refusals: number) => route(0, 0, { refusals })

function upgraded(old: Routes = shop): AnalysedNode {
  return new AnalysedNode().serve({ routes: old }, 20 * MINUTE).upgrade()
}

function result(routes: Routes, old = shop): readonly (string | null | undefined)[] {
  const { state, signal, route: where } = upgraded(old).serve({ routes }).view
  return state === 'regressed' ? [signal, where] : [state]
}

test('failures, refusals and hangs count on a route that worked, however rare', (t) => {
  const changes = [
    ['errors', { failures: 1 }],
    ['4xx or empty responses', { refusals: 1 }],
    ['unanswered requests', { unanswered: 1 }]
  ] as const
  const busy = { ...shop, 'GET /': route(500) }
  for (const [signal, outcome] of changes) {
    const routes = { ...busy, 'GET /report': route(0, 0, outcome) }
    t.alike(result(routes, busy), [signal, 'GET /report'])
  }
})

const quiet = (counts: Routes[string]): Routes =>
  Object.fromEntries(Array.from({ length: 60 }, (_, i) => [`GET /page${i}`, counts]))

test('404 everywhere is a regression, also on many quiet routes, and its fix passes', (t) => {
  const node = new AnalysedNode().serve({ routes: quiet(route(1)) }, 10_000).upgrade()
  t.is(node.serve({ routes: quiet(refused(1)) }).view.signal, '4xx or empty responses')
  t.alike(result(shop, { [unmatchedRoute]: refused(100) }), ['passed'])
  t.alike(result(shop, { 'GET /': route(0, 0, { failures: 100 }) }), ['passed'])
  t.alike(result({ 'GET /': refused(100) }, { 'GET /': refused(100) }), ['not-measured'])
})

test('a route that only ever answers empty can still fail', (t) => {
  const hook = { ...shop, 'POST /hook': refused(5) }
  const routes = { ...shop, 'POST /hook': route(0, 0, { failures: 5 }) }
  t.alike(result(routes, hook), ['errors', 'POST /hook'])
})

test('latency is compared by route, from successes, within a bucket', (t) => {
  t.is(result({ ...shop, 'GET /': route(96, 70) })[0], 'p50 latency')
  t.alike(result({ ...shop, 'GET /': route(96, 52) }), ['passed'])
  const tail = route(94).latency.concat(Array.from({ length: 20 }, (_, i) => (i === 19 ? 2 : 0)))
  t.is(result({ ...shop, 'GET /': route(96, 0, { latency: tail }) })[0], 'p99 latency')
  const failingFast = { ...shop, 'GET /api': route(0, 0, { failures: 300 }) }
  t.alike(result({ ...shop, 'GET /api': route(300, 200) }, failingFast), ['passed'])
})

test('a changed mix, long polls and scanners cause no alarm', (t) => {
  const flaky = (times: number) => ({
    ...shop,
    'GET /feed': route(4 * times, 40, { failures: times })
  })
  t.alike(result(flaky(30), flaky(1)), ['passed'])
  t.alike(result({ ...shop, 'GET /report': route(200, 600) }), ['passed'])
  const polls = route(50, 30_000, { unanswered: 50, late: 50 })
  t.alike(result({ ...shop, 'GET /poll': polls }), ['passed'])
  const scanned = { 'GET /': route(96, 40, { refusals: 400 }), [unmatchedRoute]: refused(900) }
  t.alike(result({ ...shop, ...scanned }), ['passed'])
})

test('health checks and scanners hide nothing, and pass nothing', (t) => {
  for (const name of ['GET /healthz', 'GET /are-you-there']) {
    const old = { [name]: route(970, 1), 'GET /': route(30) }
    t.ok(result({ ...old, 'GET /': route(30, 400) }, old)[0]?.endsWith('latency'), name)
    t.is(result({ ...old, 'GET /': route(26, 40, { failures: 4 }) }, old)[0], 'errors', name)
  }
  const routes = {
    ...shop,
    'GET /': route(93, 40, { failures: 3 }),
    [unmatchedRoute]: refused(5_000)
  }
  t.is(result(routes)[0], 'errors')
  const probes = { 'GET /healthz': route(30, 1) }
  const { text } = upgraded(probes).serve({ routes: probes }).view
  t.ok(text.startsWith('not measured: too little traffic besides health checks'), text)
})

test('a bad start is forgiven for up to five minutes, unless most requests fail', (t) => {
  const starts = [
    [{ 'GET /': route(70, 40, { failures: 30 }) }, 2 * MINUTE],
    [{ 'GET /': route(100, 400) }, 4 * MINUTE]
  ] as const
  for (const [routes, forMs] of starts) {
    const node = upgraded().serve({ routes }, forMs).serve({ routes: shop })
    t.alike([node.view.state, node.nowMs], ['passed', 15 * MINUTE])
    t.is(upgraded().serve({ routes }, 7 * MINUTE).view.state, 'regressed')
  }
  const node = upgraded().serve({ routes: { 'GET /': refused(100) } }, 70_000)
  t.is(node.view.state, 'regressed')
})

test('an old version that starts slowly is no outage', (t) => {
  const slow = { routes: { 'GET /': route(100, 400) } }
  const node = upgraded().serve(slow).rollBack()
  t.is(node.serve(slow, 3 * MINUTE).serve({ routes: shop }).analysis.confirmations, 1)
})

test('a version that looks worse without proof is measured for an hour', (t) => {
  const node = upgraded({ 'GET /': route(990, 40, { failures: 10 }) })
  node.serve({ routes: { 'GET /': route(982, 40, { failures: 18 }) } })
  t.alike([node.view.state, node.nowMs], ['passed', 60 * MINUTE])
})

test('a baseline that was stored without routes still limits the share of errors', (t) => {
  const sample = { ...emptySample, requests: 100, latency: route(100).latency }
  const after = (routes: Routes) =>
    new AnalysedNode()
      .serve({ sample }, 20 * MINUTE)
      .upgrade()
      .serve({ routes }).view
  t.is(after({ 'GET /': route(90, 40, { failures: 10 }) }).signal, 'errors')
  t.is(after({ 'GET /': route(100) }).state, 'passed')
})

test('only the local text names the route', (t) => {
  const routes = { ...shop, 'POST /pay': refused(3) }
  const { text, finding } = upgraded().serve({ routes }).view
  t.ok(text.includes('4xx or empty responses on POST /pay (0 → 100 %)'), text)
  t.is(finding, 'regression in 4xx or empty responses on one route (0 → 100 %)')
})

test('the history keeps a bounded number of routes', (t) => {
  const many = Array.from({ length: 500 }, (_, i) => [`GET /p${i}`, route(1 + i)] as const)
  const node = new AnalysedNode().serve({ routes: Object.fromEntries(many) }, MINUTE)
  const { routes } = node.canary.history[0]?.sample ?? emptySample
  t.alike([routes.size, routes.has('GET /p499')], [128, true])
})
