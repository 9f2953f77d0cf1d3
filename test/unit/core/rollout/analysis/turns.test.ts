/** How long a member waits for others that have the same symptom, whatever they claim. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import {
  awaitSecondAttempt,
  stepOf,
  type Members,
  type OtherMember
} from '../../../../../lib/core/rollout/analysis/turns.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { AnalysedNode, route, type Behaviour } from '../../../../support/core/analysis.ts'

const settings = analysisSettings(compilePlan('auto', { nodes: 3 }))
const site = (failures: number) => ({
  routes: { 'GET /': route(100 - failures, 40, { failures }) }
})

function membersOf(others: readonly Partial<OtherMember>[], isOpenNetwork = false): Members {
  const usual = { step: '', stepMs: 0, ageMs: 0, runsRelease: true, isAhead: false }
  return { others: others.map((one) => ({ ...usual, ...one })), isOpenNetwork }
}

function passedNode(members: Members): AnalysedNode {
  const node = new AnalysedNode({ isPaced: true }).serve(site(0), 20 * MINUTE, false)
  node.context = { members: () => members }
  return node.upgrade().serve(site(0))
}

/** The seconds from a total failure in the watch until the node rolls back, or null after half an hour. */
function secondsUntilTest(...args: Parameters<typeof membersOf>): number | null {
  const node = passedNode(membersOf(...args))
  const fromMs = node.nowMs
  node.serve(site(100), 30 * MINUTE)
  return node.analysis.state === 'regressed' ? (node.nowMs - fromMs) / SECOND : null
}

test('a node tests the old version at once, in its turn, or after a bounded wait', (t) => {
  t.is(secondsUntilTest([]), 80)
  t.is(secondsUntilTest([{ step: 'works' }]), 80)
  t.is(secondsUntilTest([{ step: 'waiting' }]), 90, 'it announces its wish first')
  t.is(secondsUntilTest([{ step: 'testing', ageMs: 2 * MINUTE }]), 80, 'a silent tester')
  t.is(secondsUntilTest([{ step: 'outage', stepMs: HOUR }]), 90, 'an earlier outage')
  t.is(secondsUntilTest([{ step: 'outage' }]), 80 + 600, 'one member may be wrong')
  t.is(secondsUntilTest([{ step: 'outage' }, { step: 'outage' }]), null)
  t.is(secondsUntilTest([{ step: 'waiting', isAhead: true }]), 80 + 900, 'a member that lies')
  t.is(secondsUntilTest([{ step: 'outage' }, { step: 'testing' }], true), 80 + 60, 'open network')
})

test('a node whose failure ends while it waits neither rolls back nor starts again', (t) => {
  const node = passedNode(membersOf([{ step: 'outage' }])).serve(site(100), 8 * MINUTE)
  t.is(node.view.decidedBy, 'outage-elsewhere')
  const { state, attempt, waitedMs } = node.serve(site(0), 10 * MINUTE).analysis
  t.alike([state, attempt, waitedMs], ['passed', 1, null])
})

/** A canary that has warmed up, and is still measuring when every request fails for `outageMs`. */
function canaryAfter(outageMs: number, members: Members): AnalysedNode {
  const node = new AnalysedNode({ isPaced: true }).serve(site(0), 20 * MINUTE, false)
  node.context = { members: () => members }
  return node
    .upgrade()
    .serve(site(0), 110 * SECOND)
    .serve(site(100), outageMs)
}

test('a canary measures afresh after an outage that another member has tested', (t) => {
  for (const step of ['outage', 'testing']) {
    const waited = () => canaryAfter(100 * SECOND, membersOf([{ step }]))
    t.not(waited().analysis.waitedMs, null)
    const { state, attempt } = waited().serve(site(0), 5 * MINUTE).analysis
    t.alike([state, attempt], ['passed', 1], step)
    t.is(waited().serve(site(10), 10 * MINUTE).analysis.state, 'regressed', 'a bad release')
  }
})

test('a canary keeps the failures that no trusted member tests', (t) => {
  for (const [ms, members] of [
    [80 * SECOND, membersOf([{ step: 'waiting' }])],
    [100 * SECOND, membersOf([{ step: 'testing' }], true)]
  ] as const) {
    const node = canaryAfter(ms, members)
    t.not(node.analysis.waitedMs, null)
    t.not(node.serve(site(0), 5 * MINUTE).analysis.state, 'passed')
  }
})

test("one member makes the second attempt, and only a member's failure is adopted", (t) => {
  const { analysis } = passedNode(membersOf([])).serve(site(100)).rollBack().serve(site(0))
  const action = (members: Members, waitedMs = MINUTE): string =>
    awaitSecondAttempt(analysis, waitedMs, members, settings).action
  t.is(action(membersOf([{ step: 'works' }])), 'retry')
  t.is(action(membersOf([{ step: 'works', isAhead: true }])), 'wait')
  t.is(action(membersOf([{ step: 'retrying' }])), 'wait')
  t.is(action(membersOf([{ step: 'retrying' }]), 2 * HOUR), 'retry')
  t.is(action(membersOf([{ step: 'retrying', runsRelease: false, stepMs: HOUR }])), 'retry')
  t.is(action(membersOf([{ step: 'retrying' }, { step: 'passed' }])), 'retry')
  t.is(action(membersOf([{ step: 'failed' }])), 'roll-back')
  t.is(action(membersOf([{ step: 'failed' }], true)), 'wait')
})

test('a node that cannot roll back asks, whatever share fails, and never blames the release', (t) => {
  for (const failures of [4, 20, 40, 60, 100]) {
    const node = passedNode(membersOf([{ step: 'testing' }]))
    node.context = { ...node.context, canRollBack: false }
    t.ok(node.serve(site(failures), failures < 50 ? 10 * MINUTE : 2 * MINUTE).view.hold)
    t.is(node.serve(site(failures), HOUR).view.decidedBy, 'gross-without-rollback')
    t.is(stepOf(node.analysis, settings, false), 'failing', 'no follower starts')
  }
})

/** The seconds until a node in its watch rolls back, or null after ten minutes. */
function secondsUntilRollback(node: AnalysedNode, behaviour: Behaviour): number | null {
  const fromMs = node.nowMs
  node.serve(behaviour, 10 * MINUTE)
  return node.analysis.state === 'regressed' ? (node.nowMs - fromMs) / SECOND : null
}

const twoWentBack = [{ step: 'retrying' }, { step: 'works', runsRelease: false }]

test('a node needs no proof of its own once more members than chance explains have gone back', (t) => {
  const slow = { routes: { 'GET /': route(100, 400) } }
  const missing = { routes: { 'GET /': route(0, 40, { refusals: 100 }) } }
  for (const symptom of [site(3), site(10), site(45), slow, missing]) {
    const seconds = (...args: Parameters<typeof membersOf>) =>
      secondsUntilRollback(passedNode(membersOf(...args)), symptom) ?? Infinity
    const alone = seconds([{}])
    t.ok(seconds(twoWentBack) <= Math.min(90, alone - 30), `${alone} s alone`)
    // Only the window in which it announces its test is saved.
    const waits = (...args: Parameters<typeof membersOf>) => seconds(...args) >= alone - 10
    t.ok(waits(twoWentBack.slice(1)), 'one member may be chance')
    t.ok(waits(twoWentBack, true), 'anyone can say so in an open network')
    t.ok(waits([...twoWentBack, { step: 'passed' }]), 'a second attempt has passed')
    t.ok(waits([...twoWentBack, ...Array.from({ length: 20 }, () => ({}))]), '2 of 23')
  }
})

test('a node that sees nothing, or failures that come and go, does not follow the others', (t) => {
  t.is(secondsUntilRollback(passedNode(membersOf(twoWentBack)), site(0)), null)
  const node = passedNode(membersOf([{ step: 'outage' }]))
  node.serve(site(100), 2 * MINUTE).serve(site(0), 3 * MINUTE)
  node.context = { members: () => membersOf(twoWentBack) }
  t.ok(secondsUntilRollback(node, site(45))! >= 90)
})

function stateBeside(other: Partial<OtherMember>): string {
  const node = passedNode(membersOf([])).serve(site(100)).rollBack().serve(site(0))
  node.context = { members: () => membersOf([other]) }
  return node.upgrade().serve(site(100), 8 * MINUTE).analysis.state
}

test('a second attempt waits while the old version fails on another member', (t) => {
  t.is(stateBeside({ step: 'outage', runsRelease: false }), 'measuring')
  t.is(stateBeside({ step: 'outage' }), 'regressed', 'that member fails with the release')
})
