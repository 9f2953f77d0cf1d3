import test from 'brittle'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, route } from '../../../../support/core/analysis.ts'

const traffic = (successes: number, failures = 0) => ({
  routes: { 'GET /': route(successes, 40, { failures }) }
})
const [clean, failing] = [traffic(100), traffic(70, 30)]

function upgraded({
  old = clean,
  isFirstStage = false,
  isFirstNode = false,
  isPaced = true,
  plan = {}
} = {}): AnalysedNode {
  const node = new AnalysedNode({ isPaced, plan }).serve(old, 20 * MINUTE)
  return node.upgrade({ isFirstStage, isFirstNode })
}

const minutes = (node: AnalysedNode, behaviour = clean) => node.serve(behaviour).nowMs / MINUTE

const first = { isFirstStage: true, isFirstNode: true }

test('the first node passes a paced plan sooner the more clean traffic it has', (t) => {
  const times = [100, 30, 10, 2, 0].map((count) => minutes(upgraded(first), traffic(count)))
  t.alike(times, [2, 4, 7, 7, 7])
  t.is(minutes(upgraded({ isPaced: false })), 15)
  const probed = { routes: { ...traffic(5).routes, 'GET /healthz': route(100) } }
  t.is(minutes(upgraded({ ...first, old: probed }), probed), 7, 'health checks do not count')
})

test('after a measured pass, a node needs minutes whatever its traffic', (t) => {
  const results = [100, 10, 1, 0].map((count) => {
    const node = upgraded()
    return [Math.round(minutes(node, traffic(count))), node.view.state, node.view.watching].join()
  })
  t.alike(results, ['2,passed,true', '3,passed,true', '3,not-measured,true', '3,not-measured,true'])
  t.not(upgraded().serve(traffic(8, 2)).view.state, 'passed', 'unless it looks worse')
  const strict = upgraded({ plan: { analysis: { policy: 'require' } } })
  t.is(strict.serve(traffic(0), HOUR).view.state, 'measuring', 'or the plan requires data')
})

test('after successes without traffic, a node that has some is still the first to measure', (t) => {
  const times = [100, 10, 1, 0].map((count) =>
    Math.round(minutes(upgraded({ isFirstStage: true }), traffic(count)))
  )
  t.alike(times, [2, 7, 8, 3])
})

test('a result from little traffic keeps the normal margins for the rest of the period', (t) => {
  const slow = { routes: { 'GET /': route(10, 70) } }
  const passed = () => upgraded().serve(traffic(10))
  t.is(passed().serve(slow, HOUR).view.state, 'regressed')
  t.is(
    passed()
      .serve(traffic(10), 15 * MINUTE)
      .serve(slow, HOUR).view.state,
    'passed'
  )
})

test('a late regression is rolled back, retried and then fails the release', (t) => {
  const node = upgraded()
  for (const last of ['retrying', 'failed']) {
    t.is(node.serve(clean).serve(clean, 40 * MINUTE).view.state, 'passed')
    t.is(node.serve(failing, 8 * MINUTE).view.state, 'regressed')
    t.is(node.view.new.errorRate, 0.3, 'the rates are those of the regression')
    t.is(node.rollBack().serve(clean).view.state, last)
    node.upgrade({ isFirstStage: false })
  }
})

test('the watch lasts an hour, and ignores short outages and mild drift', (t) => {
  const node = upgraded().serve(clean)
  node.serve(traffic(0, 100), MINUTE).serve(traffic(90, 10), MINUTE / 2)
  node.serve(traffic(85, 15), 3 * MINUTE).serve(clean, 11.5 * MINUTE)
  node.serve({ routes: { 'GET /': route(100, 70) } }, 43 * MINUTE)
  t.alike([node.view.state, node.view.watching], ['passed', true])
  t.absent(node.serve(clean, MINUTE).view.watching)
  t.is(node.serve(failing, HOUR).view.state, 'passed')
  t.is(upgraded({ isPaced: false }).serve(clean).serve(failing, HOUR).view.state, 'regressed')
})

test('a long outage during the watch does not blame the release', (t) => {
  const node = upgraded().serve(clean).serve(failing).rollBack()
  t.is(node.serve(failing).view.state, 'outage')
  t.alike([node.serve(clean).view.state, node.analysis.confirmations], ['retrying', 0])
})

test('a rollback or the next release ends the watch', (t) => {
  t.absent(upgraded().serve(clean).rollBack().view.watching)
  t.is(upgraded().serve(clean).rollBack('next').canary.attempt, null)
})
