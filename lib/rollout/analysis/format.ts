/** The stored form of a canary analysis and of the measurement history. */
import * as json from '../../records/json-format.ts'
import type { MetricTotals } from '../../records/measurement.ts'
import type { HistoryBlock } from './baseline.ts'
import type { Sample } from './sample.ts'
import type { Analysis } from './state-machine.ts'

const totals = json.object<MetricTotals>({
  count: ['count', json.count],
  sum: ['sum', json.number],
  sumOfSquares: ['sumOfSquares', json.number]
})

const metrics = json.converted(
  json.record(totals),
  (stored): Sample['metrics'] => new Map(Object.entries(stored)),
  (value) => Object.fromEntries(value)
)

const sample = json.object<Sample>({
  requests: ['requests', json.count],
  errors: ['errors', json.count],
  latency: ['latency', json.array(json.count)],
  metrics: ['metrics', metrics]
})

export const historyFormat = json.array(
  json.object<HistoryBlock>({
    release: ['release', json.string],
    fromMs: ['fromMs', json.number],
    sample: ['sample', sample]
  })
)

const state = json.oneOf(
  'measuring',
  'regressed',
  'verifying',
  'outage',
  'retrying',
  'passed',
  'not-measured',
  'failed',
  'inconclusive'
)

export const analysisFormat = json.object<Analysis>({
  state: ['state', state],
  method: ['method', json.oneOf('baseline', 'split')],
  attempt: ['attempt', json.count],
  confirmations: ['confirmations', json.count],
  elapsedMs: ['elapsedMs', json.number],
  windows: ['windows', json.count],
  baseline: ['baseline', sample],
  control: ['control', sample],
  canary: ['canary', sample],
  recent: ['recent', sample],
  evidence: ['evidence', json.record(json.number)],
  signal: ['signal', json.nullable(json.string)]
})
