import test from 'brittle'
import { MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { migrateAnalysis } from '../../../../../lib/core/migrations/stored-json.ts'
import * as json from '../../../../../lib/core/records/json-format.ts'
import {
  AnalysedNode,
  daemonFormat,
  route,
  type Behaviour
} from '../../../../support/core/analysis.ts'
import { runWorker, workers } from '../../../../support/core/workers.ts'

const worker = (errorLines = 0): Behaviour => ({ usage: { cpuMs: 200, errorLines } })
const web = (errorLines = 0, processErrorLines = 0): Behaviour => ({
  routes: { 'GET /': route(100) },
  usage: { cpuMs: 200, errorLines: errorLines + processErrorLines, processErrorLines }
})

function upgraded(old: Behaviour, isFirstStage = true): AnalysedNode {
  return new AnalysedNode({ isPaced: true }).serve(old, 30 * MINUTE).upgrade({ isFirstStage })
}

test('failing and idle workers are stopped within three minutes, and good workers are never halted', (t) => {
  for (const [name, model] of Object.entries(workers)) {
    const runs = (model.isBad ? [1, 2, 5, 6] : [1, 6]).map((seed) => runWorker(model, seed))
    t.is(runs.filter(({ isHalted }) => isHalted).length, model.isBad ? runs.length : 0, name)
    if (name === 'every job fails') t.ok(runs.every(({ stoppedMs }) => stoppedMs! < 3 * MINUTE))
    if (name === 'warnings at the start') t.ok(runs.every(({ stoppedMs }) => stoppedMs === null))
  }
})

test('errors roll back at once, and fail the release if they return at a second attempt', (t) => {
  const retried = (): AnalysedNode => {
    const node = upgraded(worker()).serve(worker(10))
    t.alike([node.view.state, node.nowMs], ['regressed', 150 * SECOND])
    t.is(node.rollBack().serve(worker()).view.state, 'retrying')
    return node.upgrade()
  }
  t.is(
    retried().serve(worker(10)).rollBack().serve(worker()).view.text,
    'failed: repeated regression in error output (from 0 to 60 errors a minute)'
  )
  t.is(retried().serve(worker()).view.state, 'not-measured')
})

test('a burst across two comparisons does not roll back, but a burst in every minute does', (t) => {
  const burst = (node: AnalysedNode) =>
    node.serve(worker(50), 20 * SECOND).serve(worker(), 40 * SECOND)
  const once = burst(upgraded(worker()).serve(worker(), 80 * SECOND)).serve(worker())
  t.alike([once.view.state, once.view.attempt], ['not-measured', 1])
  const node = upgraded(worker()).serve(worker(), 40 * SECOND)
  t.is(burst(burst(burst(node))).view.state, 'regressed')
})

const words = (lines: number): Behaviour => ({ usage: { errorLines: lines, wordLines: lines } })

test('words block the rollout, and roll back only if nobody answers for a period', (t) => {
  const asked = (): AnalysedNode => upgraded(worker()).serve(words(10))
  const node = asked()
  t.alike(
    [node.view.state, node.view.hold, node.nowMs],
    ['not-measured', 'error output rose from 0 to 60 lines about failures a minute', 150 * SECOND]
  )
  t.alike([node.serve(words(10)).view.state, node.nowMs], ['regressed', 17.5 * MINUTE])
  node.rollBack().serve(worker()).upgrade().serve(words(10))
  t.is(node.rollBack().serve(worker()).view.state, 'failed', 'the second attempt does not ask')
  t.is(asked().serve(worker()).view.hold, null, 'it ends by itself')
  t.is(asked().serve(worker(10), 3 * MINUTE).view.state, 'regressed', 'a fact does not wait')
  const afterOutage = upgraded(worker()).serve(worker(10)).rollBack().serve(worker()).upgrade()
  t.is(afterOutage.serve(words(10)).view.state, 'not-measured', 'an earlier fact is no question')
})

test('accepting words does not accept errors', (t) => {
  const node = upgraded(worker())
  node.context = { accepted: ['failure-words'] }
  t.is(node.serve(words(10), 5 * MINUTE).view.hold, null)
  t.is(node.serve(worker(10)).serve(worker(10)).view.state, 'regressed')
})

const throwing = (count: number, requests = 100, stackTraces = count): Behaviour => ({
  routes: { 'GET /': route(requests) },
  usage: { errorLines: count, stackTraces }
})

test('exceptions in the web process roll back, although every request succeeds', (t) => {
  const { state, finding } = upgraded(web()).serve(throwing(10)).view
  t.alike(
    [state, finding],
    ['regressed', 'regression in error output (from 0 to 60 exceptions a minute)']
  )
})

test('good releases that resemble a rise in errors pass', (t) => {
  const releases: Readonly<Record<string, readonly [Behaviour, Behaviour]>> = {
    'ten times the requests': [throwing(2), throwing(20, 1_000)],
    'the same errors, now with a stack trace': [throwing(10, 100, 0), throwing(10)],
    'the same failures, now at the level ERROR': [words(10), worker(10)]
  }
  for (const [name, [old, next]] of Object.entries(releases)) {
    const { signal, hold } = upgraded(old).serve(next).serve(next).view
    t.alike([signal, hold], [null, null], name)
  }
})

test('an outage does not hide a broken worker from the next attempt', (t) => {
  const node = upgraded(worker()).serve(worker(10)).rollBack().serve(worker(10))
  t.is(node.view.state, 'outage')
  t.is(node.serve(worker(10), 10 * MINUTE).serve(worker()).view.state, 'retrying')
  t.is(node.upgrade().serve(worker(10)).view.state, 'regressed')
})

const retried = (minutes: number): AnalysedNode => {
  const node = upgraded(worker()).serve(worker(5)).rollBack()
  for (let minute = 0; minute < minutes; minute++) node.serve(worker(5), MINUTE)
  return node.serve(worker()).upgrade()
}

test("the second attempt may repeat the errors of the old version's own restart", (t) => {
  for (const minutes of [3, 10, 20]) {
    const node = retried(minutes)
    for (let minute = 0; minute < 1.2 * minutes; minute++) node.serve(worker(5), MINUTE)
    const { state, attempt, hold } = node.serve(worker()).serve(worker()).view
    t.alike([state, attempt, hold], ['not-measured', 2, null], `${minutes} minutes`)
  }
  const minutesUntilRollback = [5, 50].map((lines) => {
    const node = retried(3)
    const startMs = node.nowMs
    return (node.serve(worker(lines)).nowMs - startMs) / MINUTE
  })
  t.alike(minutesUntilRollback, [7.5, 2.5], 'longer, or louder')
})

test('beside measured requests, ERROR lines roll back only for a worker', (t) => {
  t.is(upgraded(web()).serve(web(0, 10)).view.state, 'regressed')
  const { state, hold } = upgraded(web()).serve(web(10)).view
  t.alike([state, hold], ['passed', 'error output rose from 0 to 60 errors a minute'], 'not before')
})

test('error output that the signers have accepted neither rolls back nor holds', (t) => {
  const node = upgraded(worker()).serve(worker(10)).rollBack()
  node.context = { accepted: ['error-lines', 'failure-words'] }
  t.is(node.serve(worker()).view.state, 'retrying')
  const { state, hold } = node.upgrade().serve(worker(10), 30 * MINUTE).view
  t.alike([state, hold], ['not-measured', null])
})

test('after the period, a rise must last six minutes', (t) => {
  const node = upgraded(worker()).serve(worker(), 20 * MINUTE)
  node.serve(worker(10), 2 * MINUTE).serve(worker(10), 2 * MINUTE)
  t.is(node.serve(worker(), MINUTE).serve(worker(), MINUTE).view.state, 'not-measured')
  t.is(node.serve(worker(10)).serve(worker(10)).view.state, 'regressed')
})

test('an analysis that 0.25.0 began still counts the lines that mention failures', (t) => {
  const node = upgraded(worker())
  const stored: unknown = JSON.parse(json.stringify(daemonFormat, node.canary))
  const older = JSON.stringify(stored, (key, value: unknown) =>
    ['otherOutputs', 'kind'].includes(key) ? undefined : value
  )
  node.canary = json.parse(daemonFormat, migrateAnalysis(older, 'record'), 'the file')
  node.serve({ usage: { cpuMs: 200, errorLines: 40, wordLines: 40 } })
  t.ok(node.analysis.question?.text.includes('lines about failures'))
})

test('the copy of the limits for dropped connections that 0.33.0 stored is left out', (t) => {
  const node = upgraded({ usage: { cpuMs: 200, openStreams: 20 } })
  const { outputs } = node.analysis
  const [first, ...others] = outputs
  const held = others.find((check) => check.held !== null)!.held
  const attempt = node.canary.attempt!
  const analysis = { ...attempt.analysis, outputs: [{ ...first!, held }, ...others] }
  const stored = json.stringify(daemonFormat, { ...node.canary, attempt: { ...attempt, analysis } })
  const migrated = migrateAnalysis(stored, 'record')
  t.not(migrated, stored)
  t.alike(json.parse(daemonFormat, migrated, 'the file').attempt?.analysis.outputs, outputs)
})

test('the end of a long outage during the check of the old version confirms nothing', (t) => {
  const model = workers['database down for 30 minutes, old version silent']!
  t.absent(runWorker(model, 100_041).isHalted)
})
