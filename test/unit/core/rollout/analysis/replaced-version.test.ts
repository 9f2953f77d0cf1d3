/** When a node keeps a release that has regressed, because the old version failed more requests. */
import test from 'brittle'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, route, type Behaviour } from '../../../../support/core/analysis.ts'

/** Of 1,000 requests for the cart. */
const failing = (failures: number, ms = 40): Behaviour => ({
  routes: { 'GET /cart': route(1_000 - failures, ms, { failures }), 'GET /help': route(100, ms) }
})

function answerTo(justBefore: Behaviour, release: Behaviour): string {
  const node = new AnalysedNode({ isPaced: true })
  node.serve(failing(10), 20 * MINUTE).serve(justBefore, 3 * MINUTE)
  const { state, question } = node.upgrade().serve(release, 15 * MINUTE).analysis
  return state !== 'regressed' ? state : question === null ? 'goes back' : 'stays and asks'
}

test('a slow release stays only if it has ended a real incident', (t) => {
  const slow = failing(10, 900)
  t.is(answerTo(failing(30), slow), 'goes back', 'three times the usual errors are common')
  t.is(answerTo(failing(60), slow), 'stays and asks')
  t.is(answerTo(failing(400), slow), 'stays and asks')
})

test('a release that answers 404 is not better for having no server errors', (t) => {
  const help = { 'GET /help': route(0, 40, { refusals: 100 }) }
  const without = (cart: ReturnType<typeof route>): Behaviour => ({
    routes: { 'GET /cart': cart, ...help }
  })
  t.is(answerTo(failing(400), without(route(0, 40, { refusals: 1_000 }))), 'goes back')
  t.is(answerTo(failing(400), without(route(1_000))), 'stays and asks', 'unless it loses fewer')
})
