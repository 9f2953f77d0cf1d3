/** Whether a rollback breaks a server that worked, over the share of failures and the routes that have them. */
import test from 'brittle'
import { SECOND } from '../../../../../lib/core/base/units.ts'
import type { RouteCounts } from '../../../../../lib/core/records/measurement.ts'
import {
  checkRollback,
  isFleetFailing
} from '../../../../../lib/core/rollout/analysis/checks/requests/failure-scopes.ts'
import { sampleBetween } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { route } from '../../../../support/core/analysis.ts'

const sampleOf = (routes: Record<string, RouteCounts>) =>
  sampleBetween(null, { http: null, metrics: {}, routes }, 10 * SECOND)
const failing = (requests: number, share: number) =>
  route(requests - Math.round(share * requests), 40, { failures: Math.round(share * requests) })
const shop = (orders: RouteCounts, home = route(700)) =>
  sampleOf({ 'GET /': home, 'POST /orders': orders })
const baseline = shop(route(300))
const resultOf = (...windows: ReturnType<typeof shop>[]) =>
  checkRollback({ baseline }, windows, windows.length * 10 * SECOND).kind

test('a rollback that fails one route, or a part of all requests, blocks', (t) => {
  for (const share of [0.3, 0.4, 0.6, 1])
    t.is(resultOf(shop(failing(30, share))), 'breaks', `${share} of the orders`)
  for (const share of [0.1, 0.4, 0.6, 1])
    t.is(resultOf(shop(failing(30, share), failing(70, share))), 'breaks', `${share} of all`)
})

test('a cold start, a few errors, a 404 and long polls do not', (t) => {
  t.is(resultOf(shop(failing(30, 1)), shop(route(30))), 'works')
  t.is(resultOf(shop(failing(30, 0.1))), 'works')
  t.is(resultOf(shop(route(0, 40, { refusals: 30 }))), 'works')
  const polled = shop(route(300, 40, { unanswered: 300, late: 300 }))
  const waiting = shop(route(0, 40, { unanswered: 10 }))
  t.is(checkRollback({ baseline: polled }, [waiting], 10 * SECOND).kind, 'works')
})

test('other nodes fail as well if they have over half of the share', (t) => {
  const nodes = [{ faults: { errors: { count: 30, requests: 100 } } }] as unknown as Parameters<
    typeof isFleetFailing
  >[0]
  t.alike(
    [0.3, 0.5, 0.7, 1].map((share) => isFleetFailing(nodes, share)),
    [true, true, false, false]
  )
})

test('a single failure of a rare route delays the result by one window', (t) => {
  t.is(resultOf(shop(failing(1, 1))), 'pending')
  t.is(resultOf(shop(failing(1, 1)), shop(route(0))), 'works')
})
