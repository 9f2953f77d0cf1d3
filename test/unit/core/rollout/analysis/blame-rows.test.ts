/** Each row of the table of blame decides a situation of the analysis, and a fault in it shows. */
import test from 'brittle'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import { analysisRows } from '../../../../../lib/core/blame/analysis-rows.ts'
import { attemptRows } from '../../../../../lib/core/blame/attempts.ts'
import { unmatchedRoute } from '../../../../../lib/core/records/measurement.ts'
import { isUndecided } from '../../../../../lib/core/rollout/analysis/analysis.ts'
import { afterRollback } from '../../../../../lib/core/rollout/analysis/attribution.ts'
import {
  beginDeclared,
  declarationOf,
  noAnswers
} from '../../../../../lib/core/rollout/analysis/checks/declared/checks.ts'
import { noMovements } from '../../../../../lib/core/rollout/analysis/checks/declared/usual-progress.ts'
import { checkDeclared } from '../../../../../lib/core/rollout/analysis/checks/declared/observe.ts'
import { beginAnalysis, observeTraffic } from '../../../../../lib/core/rollout/analysis/driver.ts'
import type { AnalysisContext } from '../../../../../lib/core/rollout/analysis/blame.ts'
import { emptySample, type Sample } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { readPolicyFile } from '../../../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  AnalysedNode,
  defaultContext,
  route,
  type Behaviour
} from '../../../../support/core/analysis.ts'
import { playMeasuredOutage } from '../../../../support/core/measured-outages.ts'
import { activityAt, queues } from '../../../../support/core/queues.ts'
import { metric } from '../../../../support/daemon/peer-fleet.ts'
import { runVerifyHistory } from '../../../../support/histories/verify-history.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'

const app = (jobs: number, usage: Behaviour['usage'] = {}): Behaviour => ({
  usage,
  workers: (ms) => ({ worker: activityAt(queues.sidekiq, jobs, ms) })
})
const [busy, idle, failing] = [app(2), app(0), app(2, { errorLines: 20 })]
const site = (failures: number): Behaviour => ({
  routes: { 'GET /': route(100 - failures, 40, { failures }) }
})

const slowSite: Behaviour = { routes: { 'GET /': route(100, 400) } }

/** The node after each behaviour in turn. It switches versions whenever the analysis says so. */
function after(
  [old, ...steps]: readonly Behaviour[],
  context: Partial<AnalysisContext> = {}
): AnalysedNode {
  const node = Object.assign(new AnalysedNode({ isPaced: true }), { context })
  node.serve(old!, 2 * MINUTE, false).upgrade()
  for (const step of steps) {
    if (node.analysis.state === 'retrying') node.upgrade()
    if (node.analysis.state === 'regressed' && context.canRollBack !== false) node.rollBack()
    node.serve(step, 16 * MINUTE, false)
  }
  return node
}

function stateAfter(...args: Parameters<typeof after>): string {
  const { state, hold } = after(...args).view
  return hold ? 'blocked' : state
}

/** The result of the second attempt, if both versions have been slow for an hour. */
function afterLastingChange(isEarlier: boolean, context: Partial<AnalysisContext> = {}): string {
  const node = Object.assign(new AnalysedNode({ isPaced: true }), { context })
  node.serve(site(0), 20 * MINUTE, false).serve(isEarlier ? slowSite : site(0), MINUTE, false)
  node.begin().upgrade().serve(slowSite).rollBack().serve(slowSite).serve(slowSite)
  return node.analysis.state === 'retrying' ? node.upgrade().serve(slowSite).analysis.state : ''
}

const redirected: Behaviour = { routes: { 'GET /': route(100, 40, { redirects: 100 }) } }

/** A tenth of the requests fail on a path that has never worked. */
const crawled: Behaviour = {
  routes: { 'GET /': route(90), [unmatchedRoute]: route(0, 0, { failures: 10 }) }
}

/** A page that only the release has works now and then. */
const unsteady: Behaviour = {
  routes: { 'GET /': route(80), 'GET /export': route(5, 40, { failures: 15 }) }
}

/** An incident fails `before` in a hundred requests just before the release, and then `failures`. */
function inIncident(before: number, failures: number): AnalysedNode {
  const node = new AnalysedNode({ isPaced: true }).serve(site(0), 20 * MINUTE, false)
  return node.serve(site(before), MINUTE, false).begin().upgrade().serve(site(failures))
}

const shop = (cart: number, pay: number): Behaviour => ({
  routes: {
    'GET /cart': route(80 - cart, 40, { failures: cart }),
    'POST /pay': route(20 - pay, 40, { failures: pay })
  }
})

/** The release repairs the page that fails in an incident, and breaks a smaller one. */
function partialFix(): string {
  const node = new AnalysedNode({ isPaced: true }).serve(shop(0, 0), 4 * MINUTE, false)
  const { state, hold } = node.serve(shop(80, 0), MINUTE).upgrade().serve(shop(0, 20)).view
  return hold ? 'blocked' : state
}

const outage = [failing, failing, busy]
const noRollback = { canRollBack: false }
const neverPassed = {
  release: 'broken',
  old: 'no route',
  outageMs: 0,
  requestsPerWindow: 0,
  runMs: 0,
  canRollBack: true
} as const

const work = (value: number): Sample => ({
  ...emptySample,
  metrics: new Map([['work', { count: 3, sum: 3 * value, sumOfSquares: 3 * value ** 2 }]])
})

/** A follower has installed a completed release, with which a declared reading falls to zero. */
function followerWithoutWork(): string {
  const settings = analysisSettings(readPolicyFile({}, { nodes: 4 }).policy)
  const old = { blocks: [work(50)], movements: noMovements, checks: null }
  const declared = beginDeclared(declarationOf(metric(), null, [])!, old, null, settings)
  const context = { ...defaultContext, isCompleted: true }
  const window = { ...noAnswers, isFollower: true, durationMs: MINUTE, sample: work(0) }
  let analysis = beginAnalysis(null, emptySample, settings, { states: { declared } })
  for (let minute = 0; minute < 10; minute++)
    analysis = checkDeclared(
      { ...analysis, declared: analysis.declared! },
      { ...window, settings, context }
    )
  return analysis.state
}

/** A declared reading falls from 50 to 0.5 on both versions. Returns what the next attempt is held to. */
function usualAfterOutage(): string {
  const settings = analysisSettings(readPolicyFile({}, { nodes: 4 }).policy)
  const old = { blocks: [work(50)], movements: noMovements, checks: null }
  const declared = beginDeclared(declarationOf(metric(), null, [])!, old, null, settings)
  const sample = work(0.5)
  const samples = new Map(Object.entries({ new: sample, old: sample }))
  const window = { durationMs: settings.windowMs, samples, context: defaultContext }
  let analysis = beginAnalysis(null, emptySample, settings, { states: { declared } })
  for (let left = 1_000; left > 0 && isUndecided(analysis); left--) {
    if (analysis.state === 'regressed') analysis = afterRollback(analysis, defaultContext)
    const attempt = { release: 'new', previous: 'old', id: 1, analysis }
    analysis = observeTraffic(attempt, window, settings).analysis
  }
  return String(analysis.declared?.readings[0]?.usual)
}

/** For each row: the right result, and the situation. */
const situations: Readonly<Record<string, readonly [string, () => string]>> = {
  accepted: ['not-measured', () => stateAfter([busy, idle], { accepted: ['idle'] })],
  'lost-with-rollback': ['not-measured', () => stateAfter([busy, idle], { isRollback: true })],
  'regression-returned': ['failed', () => stateAfter([busy, failing, busy, failing, busy])],
  'second-attempt': ['retrying', () => stateAfter([busy, failing, busy])],
  'empty-queue': ['retrying', () => stateAfter([busy, idle, idle, idle])],
  'migration-or-outage': [
    'retrying',
    () => stateAfter([busy, failing, failing, failing], { hasReleaseCommand: true })
  ],
  'finding-in-rollback': ['blocked', () => stateAfter([busy, failing], { isRollback: true })],
  'old-bug': ['retrying', () => stateAfter([site(0), crawled, crawled])],
  'incident-before-release': [
    'retrying',
    () => inIncident(20, 100).rollBack().serve(site(100)).analysis.state
  ],
  'old-version-no-better': ['blocked', partialFix],
  'new-paths-returned': ['blocked', () => stateAfter([site(0), crawled, site(0), crawled])],
  'new-routes-returned': ['blocked', () => stateAfter([site(0), unsteady, site(0), unsteady])],
  'errors-in-hotfix': ['blocked', () => stateAfter([{}, site(40)], { isHotfix: true })],
  'usual-errors': ['retrying', () => stateAfter([{}, site(15), site(15)])],
  'only-blocks': ['blocked', () => stateAfter([site(0), redirected])],
  'no-block-of-hotfix': ['passed', () => stateAfter([site(0), redirected], { isHotfix: true })],
  'both-fail': ['outage', () => stateAfter([busy, failing, failing])],
  'change-before-release': ['passed', () => afterLastingChange(true)],
  'change-after-widening': ['passed', () => afterLastingChange(false, { isWidened: true })],
  'readings-changed': ['0.5', usualAfterOutage],
  'verify-never-passed': ['failed', () => runVerifyHistory(neverPassed).analysis.state],
  'never-attributed': [
    'inconclusive',
    () => stateAfter([busy, ...Array.from({ length: 5 }, () => outage).flat()])
  ],
  'attempt-after-outage': ['retrying', () => stateAfter([busy, ...outage])],
  'both-measure-worse': [
    'regressed',
    () => stateAfter([site(0), slowSite, slowSite], { ...noRollback, failsOnOldNodes: true })
  ],
  'symptom-ended': ['measuring', () => stateAfter([site(0), site(100), site(0)], noRollback)],
  'follower-readings': ['measuring', followerWithoutWork],
  'old-worker-running': [
    'not-measured',
    () => stateAfter([busy, { ...idle, hasOldWorkers: true }])
  ],
  'resource-use': ['blocked', () => stateAfter([busy, app(2, { memoryBytes: 1e9 })])],
  'guess-in-hotfix': ['blocked', () => stateAfter([busy, idle, idle], { isHotfix: true })],
  guess: ['blocked', () => stateAfter([busy, idle])],
  'gross-without-rollback': ['blocked', () => stateAfter([site(0), site(40)], noRollback)],
  'new-paths-without-rollback': ['blocked', () => stateAfter([site(0), crawled], noRollback)],
  'output-without-rollback': ['blocked', () => stateAfter([busy, failing], noRollback)],
  'lasting-without-rollback': [
    'failed',
    () => stateAfter([site(0), slowSite, slowSite], noRollback)
  ],
  regression: ['regressed', () => stateAfter([busy, failing])],
  undecided: [
    'regressed',
    () => after([site(0), slowSite], noRollback).serve(slowSite, MINUTE, false).analysis.state
  ]
}

const wrongActions: Readonly<Record<string, string>> = {
  'test-previous': 'continue',
  continue: 'ask',
  'roll-back': 'retry'
}

test('each row decides its situation, and a fault planted in it changes the result', (t) => {
  for (const row of [...analysisRows, ...attemptRows.filter(({ name }) => name in situations)]) {
    const { name, action, fault } = row
    const [expected, play] = situations[name]!
    const isOfTest = attemptRows.some((one) => one === row)
    t.is(play(), expected, name)
    Object.assign(row, {
      action: wrongActions[action] ?? (isOfTest ? 'roll-back' : 'test-previous'),
      fault: fault === 'release' ? 'unknown' : 'release'
    })
    try {
      t.not(play(), expected, `${name}, with a fault`)
    } finally {
      Object.assign(row, { action, fault })
    }
  }
})

test('the analysis names the row that answers a regression in requests', (t) => {
  const contexts = [{}, noRollback, { isRollback: true }]
  t.alike(
    contexts.map((context) => after([site(0), site(40)], context).view.decidedBy),
    ['regression', 'gross-without-rollback', 'finding-in-rollback']
  )
})

test('a node that cannot roll back waits while nodes with the old version fail too', (t) => {
  const steps = [site(0), site(100), site(100), site(100), site(0), site(0)]
  t.is(stateAfter(steps, { ...noRollback, failsOnOldNodes: true }), 'passed')
})

test('an outage in requests, output or activity never fails a good release', (t) => {
  const seeds = Array.from({ length: 15 }, (_, i) => seedFor(1) + i)
  t.alike(
    seeds.flatMap((seed) => playMeasuredOutage(seed) ?? []),
    []
  )
})
