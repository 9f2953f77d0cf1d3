/** A server with long connections, such as a message broker, which has no requests to compare. */
import test from 'brittle'
import * as fc from 'fast-check'
import { MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, route, type Behaviour } from '../../../../support/core/analysis.ts'

/** `droppedStreams` are those of ten seconds. */
const broker = (openStreams: number, droppedStreams = 0): Behaviour => ({
  usage: { cpuMs: 200, openStreams, droppedStreams }
})
const site = (open: number, dropped: number): Behaviour => ({
  ...broker(open, dropped),
  routes: { 'GET /': route(100) }
})

function upgraded(old: Behaviour): AnalysedNode {
  return new AnalysedNode({ isPaced: true }).serve(old, 30 * MINUTE).upgrade()
}

test('a version that refuses all clients is rolled back, and fails if it does so again', (t) => {
  const node = upgraded(broker(18)).serve(broker(0, 18))
  t.alike([node.view.state, node.nowMs], ['regressed', 150 * SECOND])
  node.rollBack().serve(broker(18)).upgrade().serve(broker(0, 18))
  t.is(
    node.rollBack().serve(broker(18)).view.text,
    'failed: repeated regression in error output (from 0 to 108 dropped connections a minute)'
  )
})

test('WebSockets are judged beside measured requests too', (t) => {
  t.is(upgraded(site(200, 1)).serve(site(1, 100)).view.state, 'regressed')
})

test('if the old version drops them too, the release is tried again after the outage', (t) => {
  const node = upgraded(broker(18)).serve(broker(0, 18)).rollBack().serve(broker(0, 18))
  t.is(node.view.state, 'outage')
  t.is(node.serve(broker(18)).view.state, 'retrying')
})

test('good releases that resemble it stay', (t) => {
  const cases: Record<string, [Behaviour, Behaviour]> = {
    'the clients have moved to other servers': [broker(500), broker(0)],
    'one client keeps trying a wrong password': [broker(18), broker(18, 500)],
    'short sessions go on after the long ones have moved': [broker(18, 40), broker(0, 120)],
    'the protocol has only short connections, and traffic begins': [broker(1), broker(0, 500)]
  }
  for (const [name, [old, next]] of Object.entries(cases))
    t.is(upgraded(old).serve(next, 80 * MINUTE).view.state, 'not-measured', name)
})

test('a version stays if it holds a quarter of the connections, or drops no more than before', async (t) => {
  const count = fc.nat(2_000)
  await fc.assert(
    fc.property(
      fc.tuple(count, count, count, count),
      fc.boolean(),
      ([open, dropped, a, b], isHolding) => {
        const next = isHolding
          ? broker(Math.ceil(open / 4) + a, b)
          : broker(a, Math.min(b, dropped))
        return (
          upgraded(broker(open, dropped)).serve(next, 10 * MINUTE).view.state === 'not-measured'
        )
      }
    )
  )
  t.pass()
})
