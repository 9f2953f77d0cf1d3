import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { emptyErrorWatch, watchErrors } from '../../../../lib/core/problems/observation.ts'
import type { RouteCounts } from '../../../../lib/core/records/measurement.ts'
import { emptyRoute, emptySample } from '../../../../lib/core/rollout/analysis/sample.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'

const windowMs = 30 * SECOND

class Server {
  release = 'one'
  #watch = emptyErrorWatch
  #nowMs = 0

  get rise() {
    return this.#watch.rise
  }

  /** Serves the same in every window. Returns after how many of them a rise was reported. */
  serve(minutes: number, routes: Readonly<Record<string, Partial<RouteCounts>>>): number {
    const entries = Object.entries(routes).map(
      ([name, counts]) => [name, { ...emptyRoute, ...counts }] as const
    )
    const sample = { ...emptySample, routes: new Map(entries) }
    let risen = 0
    for (let i = 0; i < (minutes * MINUTE) / windowMs; i++) {
      const span = { release: this.release, fromMs: this.#nowMs, toMs: (this.#nowMs += windowMs) }
      this.#watch = watchErrors(this.#watch, sample, span)
      if (this.rise !== null) risen++
    }
    return risen
  }
}

const page = (successes: number, failures: number) => ({ 'GET /cart': { successes, failures } })

test('a rise is reported at once, for as long as it lasts, and with its figures', (t) => {
  const server = new Server()
  t.is(server.serve(60, page(299, 1)), 0)
  t.is(server.serve(45, page(270, 30)), 90, 'it does not become its own baseline')
  const figures = { count: 60, requests: 600, spanMs: MINUTE, usualPpm: 3_333 }
  t.alike(server.rise, { outcome: 'failed', ...figures })
  t.is(server.serve(10, page(299, 1)), 1, 'it ends within a minute')
})

test('a steady share of errors is usual, unless it is an outage', (t) => {
  t.is(new Server().serve(120, page(270, 30)), 0)
  t.is(new Server().serve(180, page(200, 100)), 360)
})

test('chance alone reports no rise', (t) => {
  const random = new SeededRandom(1)
  for (const [requests, share] of [
    [10, 0.03],
    [100, 0.005],
    [300, 0.02],
    [300, 0.12]
  ] as const) {
    const server = new Server()
    let risen = 0
    for (let i = 0; i < 1_000; i++) {
      const failures = Array.from({ length: requests }).filter(() => random.next() < share).length
      risen += server.serve(0.5, page(requests - failures, failures))
    }
    t.is(risen, 0, `${requests} requests, of which ${share} fail`)
  }
})

test('health checks do not hide the failures of a quiet service', (t) => {
  const server = new Server()
  const probes = { 'GET /healthz': { successes: 300 } }
  server.serve(3, { ...probes, ...page(0, 1) })
  t.alike([server.rise?.count, server.rise?.requests], [6, 6])
  server.serve(16, probes)
  t.is(server.rise, null)
})

test('requests that hang are a rise, but steady long polling is not', (t) => {
  const polling = { 'GET /events': { unanswered: 50, successes: 50, late: 50 }, ...page(50, 0) }
  t.is(new Server().serve(30, polling), 0)
  const server = new Server()
  server.serve(10, page(100, 0))
  server.serve(1, { 'GET /cart': { unanswered: 100 } })
  t.is(server.rise?.outcome, 'unanswered')
})

test('each version is compared with the hour before, and has only its own errors', (t) => {
  const server = new Server()
  server.serve(10, page(300, 0))
  server.release = 'two'
  t.is(server.serve(1, page(270, 30)), 2)
  server.release = 'one'
  t.is(server.serve(1, page(300, 0)), 0)
})
