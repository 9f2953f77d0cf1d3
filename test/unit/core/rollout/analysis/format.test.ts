import test from 'brittle'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import * as json from '../../../../../lib/core/records/json-format.ts'
import { AnalysedNode, daemonFormat, newRelease, route } from '../../../../support/core/analysis.ts'

const sample = (requests: number, errors: number) => {
  return { requests, errors, latency: route(requests).latency, metrics: {} }
}

/** As 0.2.0+b684761 stores an attempt in progress. */
const stored = {
  v: 1,
  history: [{ release: 'old', fromMs: 0, sample: sample(9_000, 9) }],
  record: {
    release: newRelease,
    previous: 'old',
    handovers: 1,
    analysis: {
      state: 'measuring',
      method: 'baseline',
      attempt: 2,
      confirmations: 1,
      elapsedMs: 6 * MINUTE,
      windows: 36,
      baseline: sample(9_000, 9),
      control: sample(0, 0),
      canary: sample(3_600, 4),
      recent: sample(0, 0),
      evidence: { errors: 0.01, 'p50 latency': 0 },
      signal: null
    }
  }
}

function contains(actual: unknown, expected: unknown): boolean {
  if (typeof expected !== 'object' || expected === null) return actual === expected
  const fields = new Map(Object.entries(actual ?? {}))
  return Object.entries(expected).every(([key, value]) => contains(fields.get(key), value))
}

test('an attempt stored by 0.2.0 continues, and keeps every field that 0.2.0 reads', (t) => {
  const node = new AnalysedNode()
  node.canary = json.parse(daemonFormat, JSON.stringify(stored), 'the file')
  t.ok(contains(daemonFormat.toJson(node.canary), stored))
  node.upgrade().serve({ routes: { 'GET /': route(80, 40, { failures: 20 }) } })
  t.alike([node.view.state, node.view.attempt], ['regressed', 2])
  t.is(node.rollBack().serve({ routes: { 'GET /': route(100) } }).view.state, 'failed')
})
