import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  describeRise,
  emptyErrorWatch,
  followRecovery,
  followRise,
  noRiseDetails,
  watchErrors
} from '../../../../lib/core/problems/observation.ts'
import { describeRoute } from '../../../../lib/core/problems/wording.ts'
import type { RouteCounts } from '../../../../lib/core/records/measurement.ts'
import { sampleBetween } from '../../../../lib/core/rollout/analysis/sample.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { route } from '../../../support/core/analysis.ts'

type Routes = Readonly<Record<string, RouteCounts>>

const windowMs = 10 * SECOND
const failing = (requests: number) => route(0, 40, { failures: requests })
const well = { 'GET /cart': route(80), 'POST /pay': route(20), 'GET /health': route(5) }
const payFails = { ...well, 'POST /pay': failing(20) }

class Watched {
  watch = emptyErrorWatch
  details = noRiseDetails
  #nowMs = 0

  get view() {
    return describeRise(this.details, this.watch.rise !== null)
  }

  serve(release: string, routes: Routes | (() => Routes), forMs: number): this {
    for (const endMs = this.#nowMs + forMs; this.#nowMs < endMs; this.#nowMs += windowMs) {
      const counted = typeof routes === 'function' ? routes() : routes
      const sample = sampleBetween(null, { http: null, metrics: {}, routes: counted }, windowMs)
      const span = { release, fromMs: this.#nowMs, toMs: this.#nowMs + windowMs }
      const before = this.watch
      this.watch = watchErrors(before, sample, span)
      this.details = followRise(this.details, { before, after: this.watch }, span)
      this.details = followRecovery(this.details, { ...span, sample })
    }
    return this
  }
}

const usual = (routes: Routes = well) => new Watched().serve('one', routes, 10 * MINUTE)

test('a rise names its route, with figures that neither its start nor its length dilutes', (t) => {
  const node = usual()
  for (const forMs of [20 * SECOND, 20 * MINUTE]) {
    node.serve('one', payFails, forMs)
    t.is(describeRoute(node.view.risenRoute), 'errors on POST /pay (0 → 100 %)')
  }
  const all = { 'GET /cart': failing(80), 'POST /pay': failing(20), 'GET /health': failing(5) }
  const { risenRoute } = usual().serve('one', all, MINUTE).view
  t.is(describeRoute(risenRoute), 'errors on GET /cart (0 → 100 %) and 1 other route')
})

test('a route that has always failed is not taken for the cause', (t) => {
  const flaky = { 'GET /cart': route(72, 40, { failures: 8 }) }
  const node = usual({ ...well, ...flaky }).serve('one', { ...payFails, ...flaky }, MINUTE)
  t.is(describeRoute(node.view.risenRoute), 'errors on POST /pay (0 → 100 %)')
})

test('a route that has failed ever since it appeared does not become usual within the hour', (t) => {
  const broken = { ...well, 'GET /new': failing(10) }
  const { view } = usual().serve('two', broken, 40 * MINUTE)
  t.alike([view.lastRise, view.risenRoute?.name], ['failing', 'GET /new'])
  t.is(usual(broken).serve('two', broken, 40 * MINUTE).watch.rise, null, 'it has always been there')
})

test('the end of a rise shows in its next window, and its return too', (t) => {
  const node = usual().serve('one', payFails, MINUTE)
  const seen = [well, well, payFails].map((routes) => {
    node.serve('one', routes, windowMs)
    return [node.watch.rise !== null, node.view.lastRise]
  })
  t.alike(seen, [
    [true, 'ended'],
    [true, 'ended'],
    [true, 'failing']
  ])
})

test('failures that have become usual after an hour are not called over', (t) => {
  const node = usual().serve('one', payFails, 70 * MINUTE)
  t.alike([node.watch.rise, node.view.lastRise], [null, 'failing'])
})

test('a rise that goes on is hardly ever called over, even with little traffic', (t) => {
  const random = new SeededRandom(1)
  const draw = (): Routes => {
    const failures = [0, 1, 2].filter(() => random.next() < 0.3).length
    return { 'GET /': route(3 - failures, 40, { failures }) }
  }
  const node = usual({ 'GET /': route(3) }).serve('one', draw, 5 * MINUTE)
  const windows = Array.from({ length: 2_000 }, () => node.serve('one', draw, windowMs).view)
  t.ok(windows.filter(({ lastRise }) => lastRise === 'ended').length < 20)
})

test('a rise is shared by two versions only if the same route fails across the switch', (t) => {
  const earlier = (between: Routes, after: Routes) =>
    usual()
      .serve('one', payFails, MINUTE)
      .serve('one', between, 20 * SECOND)
      .serve('two', after, MINUTE).view.earlierFailingRelease
  t.is(earlier(payFails, payFails), 'one')
  t.is(earlier(well, payFails), null, 'the old version had recovered')
  t.is(earlier(payFails, { ...well, 'GET /cart': failing(80) }), null, 'another route')
  const fixed = usual().serve('one', payFails, MINUTE).serve('two', well, MINUTE)
  t.is(fixed.serve('two', payFails, MINUTE).view.earlierFailingRelease, null, 'it had worked')
})
