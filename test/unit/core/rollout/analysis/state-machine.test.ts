import { isDeepStrictEqual } from 'node:util'
import test from 'brittle'
import * as json from '../../../../../lib/core/records/json-format.ts'
import { latencyBucket } from '../../../../../lib/core/records/measurement.ts'
import {
  baselineOf,
  blockMs,
  recordBlock,
  recordSample,
  samplesOf,
  surveyOf,
  type History
} from '../../../../../lib/core/rollout/analysis/baseline.ts'
import type { Analysis } from '../../../../../lib/core/rollout/analysis/analysis.ts'
import { analysisFormat, canaryFormat } from '../../../../../lib/core/rollout/analysis/format.ts'
import {
  addSamples,
  emptySample,
  emptyRoute,
  type Sample
} from '../../../../../lib/core/rollout/analysis/sample.ts'
import {
  initialEvidence,
  updateEvidence
} from '../../../../../lib/core/rollout/analysis/sequential-test.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { afterRollback } from '../../../../../lib/core/rollout/analysis/attribution.ts'
import { beginAnalysis, emptyCanary } from '../../../../../lib/core/rollout/analysis/driver.ts'
import { readPolicyFile } from '../../../../../lib/core/rollout/plan/read-policy-file.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { binomial } from '../../../../../lib/publisher/sim/traffic-model.ts'
import { defaultContext } from '../../../../support/core/analysis.ts'
import { observeWindow } from '../../../../../lib/core/rollout/analysis/checks/requests/check.ts'

function http(requests: number, errors: number, ms = 40): Sample {
  const latency = [...Array.from({ length: latencyBucket(ms) }, () => 0), requests]
  const counts = { ...emptyRoute, successes: requests - errors, failures: errors, latency }
  return { ...emptySample, requests, errors, latency, routes: new Map([['GET /', counts]]) }
}

function readings(count: number, value: number): Sample {
  const totals = { count, sum: count * value, sumOfSquares: count * value ** 2 }
  return { ...emptySample, metrics: new Map([['jobs', totals]]) }
}

const normal = http(100, 1)
const failing = http(100, 50)

/** Drives one analysis, which is stored and reloaded after each step. */
function start(baseline = http(30_000, 300), plan: object = {}) {
  const settings = analysisSettings(readPolicyFile({ plan: 'small', ...plan }, { nodes: 3 }).policy)
  let analysis = beginAnalysis(null, baseline, settings)
  const store = (next: Analysis) => {
    analysis = json.parse(analysisFormat, json.stringify(analysisFormat, next), 'the analysis')
    return analysis.state
  }
  /** Repeats a window until the state changes. */
  const serve = (canary: Sample, old = emptySample, windows = 1_000) => {
    let next = analysis
    for (let i = 0; i < windows && next.state === analysis.state; i++) {
      const window = { durationMs: settings.windowMs, old, new: canary }
      next = observeWindow(next, { ...window, settings, context: defaultContext })
    }
    return store(next)
  }
  return {
    serve,
    serveOld: (old: Sample) => serve(emptySample, old),
    rollBack: () => store(afterRollback(analysis, defaultContext)),
    retry: () => store(beginAnalysis(analysis, baseline, settings)),
    attempt: () => analysis.attempt
  }
}

test('at the limit, continuous monitoring raises false alarms in at most α of the runs', (t) => {
  const random = new SeededRandom(1)
  let alarms = 0
  for (let run = 0; run < 2_000; run++) {
    let evidence = initialEvidence
    for (let i = 0; i < 200 && evidence < 20; i++) {
      evidence = updateEvidence(
        evidence,
        { bad: binomial(20, 0.02, random), total: 20, limit: 0.02 },
        2,
        i
      )
    }
    if (evidence >= 20) alarms++
  }
  t.ok(alarms > 0 && alarms <= 100, `${alarms} of 2,000 at α = 5 %`)
})

test('a regression must exceed both margins', (t) => {
  t.is(start(http(1e6, 100)).serve(http(10_000, 30)), 'passed')
  t.is(start(http(1e6, 1e5)).serve(http(10_000, 1_400)), 'passed')
  t.is(start().serve(http(100, 5)), 'regressed')
  t.is(start(http(1e4, 0, 1)).serve(http(100, 0, 8)), 'passed')
  t.is(start(http(1e4, 0, 500)).serve(http(100, 0, 700)), 'passed')
  t.is(start().serve(http(100, 1, 120)), 'regressed')
})

test('a burst or a slow start passes, but a late onset does not', (t) => {
  const cases = [
    [failing, 3, normal, 'passed'],
    [http(100, 1, 900), 9, normal, 'passed'],
    [normal, 88, failing, 'regressed']
  ] as const
  for (const [first, windows, then, expected] of cases) {
    const node = start()
    t.is(node.serve(first, emptySample, windows), 'measuring')
    t.is(node.serve(then), expected)
  }
})

test('the period does not run while connections stay on the old version', (t) => {
  const node = start()
  t.is(node.serveOld(normal), 'measuring')
  t.is(node.serve(failing), 'regressed')
})

test('a release fails when the old version recovers twice', (t) => {
  const node = start()
  for (const expected of ['retrying', 'failed']) {
    node.serve(failing)
    node.rollBack()
    t.is(node.serveOld(normal), expected)
    node.retry()
  }
})

test('an upgrade counts as a retry only after a regression', (t) => {
  const node = start()
  node.serve(failing)
  node.rollBack()
  node.serveOld(normal)
  node.retry()
  t.is(node.attempt(), 2)
  t.is(node.serve(normal), 'passed')
  node.retry()
  t.is(node.attempt(), 1, 'after a pass, as when a halted rollout is resumed')

  const idle = start(emptySample)
  t.is(idle.serve(emptySample), 'not-measured')
  idle.retry()
  t.is(idle.attempt(), 1, 'without traffic')
})

test('outages never blame the release, and retries end', (t) => {
  const node = start()
  for (let attempt = 1; attempt <= 5; attempt++) {
    node.serve(failing)
    node.rollBack()
    t.is(node.serveOld(failing), 'outage')
    t.is(node.serveOld(normal), attempt < 5 ? 'retrying' : 'inconclusive')
    node.retry()
  }
})

test('without a rollback, only a lasting slowness fails', (t) => {
  const [node, slower] = [start(), http(100, 1, 900)]
  const states = [slower, normal, slower, slower].map((sample) => node.serve(sample))
  t.alike(states, ['regressed', 'measuring', 'regressed', 'failed'])
})

test('too little data is not measured, unless the plan requires data', (t) => {
  t.is(start(http(10, 0)).serve(failing), 'not-measured')
  t.is(start().serve(emptySample), 'not-measured')
  const node = start(undefined, { analysis: { policy: 'require' } })
  t.is(node.serve(emptySample), 'measuring')
  t.is(node.serve(normal), 'passed')
})

test('a split needs no baseline, ignores outages, and falls back without a control', (t) => {
  const plan = { analysis: { split: 50 } }
  t.is(start(emptySample, plan).serve(failing, normal), 'regressed')
  t.is(start(emptySample, plan).serve(http(100, 1, 200), normal), 'regressed')
  const node = start(undefined, plan)
  node.serve(normal, normal, 30)
  t.is(node.serve(http(100, 1, 900), http(100, 1, 900)), 'passed')
  const inOutage = start(undefined, plan)
  t.is(inOutage.serve(failing, failing, 100), 'measuring', 'shared failures are no pass')
  t.is(inOutage.serve(normal, normal), 'passed')
  t.is(start(undefined, plan).serve(failing), 'regressed')
})

const result = (spec: object, before: number, after: number, metricMargins = {}) => {
  const plan = { gate: { metrics: [{ name: 'jobs', ...spec }] }, analysis: { metricMargins } }
  return start(readings(5_000, before), plan).serve(readings(20, after))
}

test('named metrics are compared in their direction, with both margins', (t) => {
  t.is(result({}, 10, 20), 'regressed')
  t.is(result({}, 10, 10.5), 'passed')
  t.is(result({}, 10, 20, { jobs: 15 }), 'passed')
  t.is(result({ bad: 'down' }, 10, 20), 'passed')
  t.is(result({ bad: 'down' }, 10, 5), 'regressed')
  t.is(result({ kind: 'rate' }, 0.01, 0.1), 'regressed')
})

test('the baseline is bounded and omits one incident', (t) => {
  let history: History = []
  for (let i = 0; i < 100; i++) {
    history = recordSample(history, 'old', i === 80 || i === 81 ? failing : normal, i * blockMs)
  }
  t.alike(baselineOf(history, 'old').routes, http(2_800, 28).routes)
})

const surveyAfter = (blocks: Sample[]) =>
  surveyOf(
    blocks.map((sample, i) => ({ release: 'old', fromMs: i * blockMs, sample })),
    'old'
  )

test('an outage of any length is not usual, and is the baseline only while it lasts', (t) => {
  for (let length = 1; length < 30; length++) {
    for (let from = 0; from + length <= 30; from++) {
      const blocks = Array<Sample>(30)
        .fill(normal)
        .fill(http(100, 100), from, from + length)
      const { usual, present } = surveyAfter(blocks)
      const expected = [30 - length, from + length === 30 ? 100 * length : 30 - length]
      if (!isDeepStrictEqual([usual.errors, present.errors], expected))
        t.fail(`${length} blocks from ${from}`)
    }
  }
  t.is(
    surveyAfter([http(10, 0), http(100, 100), http(100, 100)]).usual.errors,
    200,
    'too few others'
  )
  const { usual, present } = surveyAfter([normal, http(100, 30), http(100, 30)])
  t.alike([usual.errors, present.errors], [1, 60], 'a mild incident that goes on')
  const ended = [http(1_200, 120), http(1_200, 120), http(600, 0)]
  t.is(surveyAfter(ended).present.errors, 0, 'one that filled most of the history')
  const windows = [http(100, 0), http(100, 100), http(100, 0), http(100, 0)]
  const young = windows.reduce<History>((all, one, i) => recordSample(all, 'old', one, i), [])
  t.alike(
    baselineOf(young, 'old').routes,
    http(300, 0).routes,
    'an outage within the first two minutes'
  )
})

test('an outage that comes and goes is one incident, whenever it begins', (t) => {
  const windowMs = blockMs / 4
  const errorsAfter = (from: number, length: number) => {
    const windows = Array.from({ length: 120 }, (_, i) =>
      http(300, i >= from && i < from + length && (i - from) % 4 < 2 ? 300 : 0)
    )
    const history = windows.reduce<History>(
      (all, one, i) => recordSample(all, 'old', one, i * windowMs),
      []
    )
    return surveyOf(history, 'old').usual.errors
  }
  for (const length of [8, 20, 40]) {
    const starts = Array.from({ length: 70 }, (_, from) => from)
    t.alike(
      starts.filter((from) => errorsAfter(from, length) > 0),
      [],
      `${length} windows`
    )
  }
})

test('a short outage leaves no errors in a history of five minutes, whenever it begins', (t) => {
  const left = Array.from({ length: 12 }, (_, from) => {
    const downIn = (window: number) =>
      [0, 1, 2].filter((i) => 3 * window + i >= from && 3 * window + i < from + 6)
    const history = Array.from({ length: 10 }, (_unused, window) =>
      http(300, 100 * downIn(window).length)
    ).reduce<History>((all, one, i) => recordSample(all, 'old', one, (i * blockMs) / 4), [])
    return baselineOf(history, 'old').errors
  })
  t.alike(left, Array(12).fill(0))
})

const windowsOf = (errors: readonly number[]): History =>
  errors.reduce<History>(
    (all, count, i) => recordSample(all, 'old', http(300, count), (i * blockMs) / 4),
    []
  )

test('errors that go on after an early outage stay in the baseline', (t) => {
  const lost = []
  for (const calm of [0, 2, 3]) {
    for (const later of [2, 3, 6, 20, 56]) {
      const errors = [...Array(calm).fill(0), 300, ...Array(later).fill(9)]
      const baseline = baselineOf(windowsOf(errors), 'old')
      const usualShare = (9 * later) / (300 * (calm + later))
      if (baseline.errors / baseline.requests < usualShare) lost.push({ calm, later })
    }
  }
  t.alike(lost, [])
})

function baselineShare(history: History): number {
  const { errors, requests } = surveyOf(history, 'old').usual
  return (errors + 2) / (requests + 200)
}

test('parts change no block, survive a restart, and keep every outage out of the usual', (t) => {
  const format = canaryFormat({ attempt: 'record', id: 'handovers' })
  const wrong = Array.from({ length: 100 }, (_, seed) => seed).filter((seed) => {
    const random = new SeededRandom(seed)
    const errors = Array.from({ length: 4 + (seed % 20) }, () =>
      random.next() < 0.2 ? 300 : binomial(300, 0.01, random)
    )
    const plain = errors.reduce<History>(
      (all, count, i) =>
        recordBlock(all, { release: 'old', fromMs: (i * blockMs) / 4 }, (earlier) =>
          addSamples(earlier ?? emptySample, http(300, count))
        ),
      []
    )
    const history = windowsOf(errors)
    const stored = json.stringify(format, { ...emptyCanary, history })
    const restored = json.parseOr(format, stored, () => emptyCanary).history
    return (
      !isDeepStrictEqual(samplesOf(history, 'old'), samplesOf(plain, 'old')) ||
      baselineShare(history) > (errors.some((count) => count < 300) ? 0.03 : 1) ||
      baselineShare(restored) !== baselineShare(history)
    )
  })
  t.alike(wrong, [])
})

test('outages that keep recurring stay in the baseline', (t) => {
  for (const length of [13, 19, 23, 40, 100]) {
    const errors = Array.from({ length }, (_, i) => (i >= 5 && (i - 5) % 6 < 2 ? 300 : 0))
    const baseline = baselineOf(windowsOf(errors), 'old')
    t.ok(baseline.errors > 0.15 * baseline.requests, `${length} windows`)
  }
})
