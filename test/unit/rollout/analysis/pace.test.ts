import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/base/units.ts'
import { AnalysedNode, route } from '../../../support/analysis.ts'

const traffic = (successes: number, failures = 0) => ({
  routes: { 'GET /': route(successes, 40, { failures }) }
})
const [clean, failing] = [traffic(100), traffic(70, 30)]

function upgraded({ old = clean, isFirstStage = false, isPaced = true } = {}): AnalysedNode {
  return new AnalysedNode({ isPaced }).serve(old, 20 * MINUTE).upgrade({ isFirstStage })
}

const minutes = (node: AnalysedNode, behaviour = clean) => node.serve(behaviour).nowMs / MINUTE

test('enough clean traffic passes a paced plan early, and later in the first stage', (t) => {
  t.is(minutes(upgraded()), 3)
  t.is(minutes(upgraded({ isFirstStage: true })), 8)
  t.is(minutes(upgraded({ isPaced: false })), 15)
  t.is(minutes(upgraded(), traffic(20)), 50 / 6)
  t.is(minutes(upgraded(), traffic(2)), 15)
  const probed = { routes: { ...traffic(2).routes, 'GET /healthz': route(100) } }
  t.is(minutes(upgraded({ old: probed }), probed), 15, 'health checks do not count')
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
  node.serve(traffic(0, 100), 4 * MINUTE).serve(clean, 10 * MINUTE)
  node.serve({ routes: { 'GET /': route(100, 70) } }, 45 * MINUTE)
  t.alike([node.view.state, node.view.watching], ['passed', true])
  t.absent(node.serve(clean, MINUTE).view.watching)
  t.is(node.serve(failing, HOUR).view.state, 'passed')
  t.is(upgraded({ isPaced: false }).serve(clean).serve(failing, HOUR).view.state, 'passed')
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
