/** The analysis of a rollback, and of a release whose migration may have broken the old version. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, route, type Behaviour } from '../../../../support/core/analysis.ts'

const cart = { 'GET /cart': route(100) }
const working: Behaviour = { routes: cart }
const failing: Behaviour = { routes: { 'GET /cart': route(0, 40, { failures: 100 }) } }
const hanging: Behaviour = { routes: { 'GET /cart': route(0, 40, { unanswered: 100 }) } }
const withWishlist = (counts = route(30)): Behaviour => ({
  routes: { ...cart, 'GET /wishlist': counts }
})

/** The state after the files of `first` have replaced a version that has a further route. */
function afterRollback(behaviour: Behaviour, isRollback = true): string {
  const node = new AnalysedNode({ isPaced: true })
  node.rollBack('first').serve(working, 4 * MINUTE)
  node.rollBack('old').serve(withWishlist(), 4 * MINUTE)
  Object.assign(node, { context: { isRollback }, returnsTo: isRollback ? ['first'] : [] })
  node.upgrade().serve(behaviour, 10 * MINUTE)
  return node.serve(behaviour, isRollback ? 20 * MINUTE : 0).analysis.state
}

test('a route or a speed that only the rejected version had is no finding', (t) => {
  for (const behaviour of [
    withWishlist(route(0, 40, { refusals: 30 })),
    withWishlist(route(0, 40, { failures: 30 })),
    { routes: { 'GET /cart': route(100, 900) } }
  ])
    t.alike([afterRollback(behaviour), afterRollback(behaviour, false)], ['passed', 'regressed'])
})

test('old files that fail on a route of their own are a finding, and never a verdict', (t) => {
  t.is(afterRollback(failing), 'regressed')
})

/** Follows the analysis, and returns the longest time for which the old version served in a row. */
function play(node: AnalysedNode, versions: { old: Behaviour; new: Behaviour }, forMs: number) {
  let [oldMs, longestMs] = [0, 0]
  for (let leftMs = forMs; leftMs > 0 && node.analysis.state !== 'failed';) {
    if (node.analysis.state === 'retrying') node.upgrade()
    if (node.analysis.state === 'regressed') node.rollBack()
    const isOld = ['verifying', 'outage'].includes(node.analysis.state)
    const fromMs = node.nowMs
    const servedMs = node.serve(isOld ? versions.old : versions.new, leftMs, false).nowMs - fromMs
    oldMs = isOld ? oldMs + servedMs : 0
    longestMs = Math.max(longestMs, oldMs)
    leftMs -= servedMs
  }
  return longestMs
}

function upgraded(hasReleaseCommand: boolean): AnalysedNode {
  const node = Object.assign(new AnalysedNode({ isPaced: true }), {
    context: { hasReleaseCommand }
  })
  return node.serve(working, 4 * MINUTE).upgrade()
}

test('after a migration, the release gets its turn every two minutes of an outage', (t) => {
  for (const outage of [failing, hanging]) {
    const node = upgraded(true)
    t.ok(play(node, { old: failing, new: outage }, 40 * MINUTE) <= 2 * MINUTE)
    t.ok(play(node, { old: failing, new: working }, 20 * MINUTE) <= 2 * MINUTE)
    t.is(node.analysis.state, 'passed')
  }
})

test('without a release command, the node leaves the old version running in an outage', (t) => {
  t.ok(play(upgraded(false), { old: failing, new: failing }, 40 * MINUTE) > 35 * MINUTE)
})

test('a bad release with a release command fails after the outage', (t) => {
  const node = upgraded(true)
  play(node, { old: failing, new: failing }, 30 * MINUTE)
  play(node, { old: working, new: failing }, 15 * MINUTE)
  t.is(node.analysis.state, 'failed')
})

test('an outage becomes the normal state only once the rollout is widened', (t) => {
  const node = upgraded(true)
  const worse: Behaviour = { routes: { 'GET /cart': route(70, 40, { failures: 30 }) } }
  play(node, { old: worse, new: worse }, 4 * HOUR)
  t.not(node.analysis.state, 'passed')
  node.context = { ...node.context, isWidened: true }
  play(node, { old: worse, new: worse }, 4 * HOUR)
  t.is(node.analysis.state, 'passed')
})
