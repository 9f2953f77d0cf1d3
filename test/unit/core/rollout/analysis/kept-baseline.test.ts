/** A release is compared with the old version as it was before the release changed anything. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { AnalysedNode, route, type Behaviour } from '../../../../support/core/analysis.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'

const site = (failures: number, ms = 40): Behaviour => ({
  routes: { 'GET /': route(100 - failures, ms, { failures }) },
  usage: {}
})
const printing: Behaviour = { ...site(0), usage: { errorLines: 50, processErrorLines: 50 } }
const faults = { requests: site(30), output: printing, latency: site(0, 400) }
const laterNode = { isFirstStage: false }

/** A node whose old version was healthy when the release began, and has been `since` afterwards. */
function begun(since: Behaviour, forMs: number, context = {}): AnalysedNode {
  const node = Object.assign(new AnalysedNode({ isPaced: true }), { context })
  return node
    .serve(site(0), 10 * MINUTE)
    .begin()
    .serve(since, forMs)
}

/** Both versions behave alike. Gives the state in which the attempts end, or are after `steps`. */
function playAlike(node: AnalysedNode, behaviour: Behaviour, steps: number): string {
  for (let left = steps; left > 0; left--) {
    const { state } = node.serve(behaviour, 2 * HOUR, left % 9 === 0).analysis
    if (state === 'passed' || state === 'not-measured' || state === 'failed') break
    if (state === 'regressed') node.rollBack()
    if (state === 'retrying' || state === 'inconclusive') node.upgrade()
  }
  return node.analysis.state
}

test('a release that shares a fault which began with it neither passes nor fails', (t) => {
  const random = new SeededRandom(seedFor(1))
  for (const [name, fault] of Object.entries(faults))
    for (const hasReleaseCommand of [false, true]) {
      const forMs = Math.round(random.next() * 90) * MINUTE
      const node = begun(fault, forMs, { hasReleaseCommand }).upgrade()
      const state = playAlike(node, fault, hasReleaseCommand ? 110 : 26)
      t.absent(['passed', 'not-measured', 'failed'].includes(state), `${name}: ${state}`)
      t.ok(node.analysis.attempt > (hasReleaseCommand ? 24 : 5))
    }
})

test('without the kept baseline, the same release would pass', (t) => {
  for (const fault of Object.values(faults)) {
    const node = new AnalysedNode({ isPaced: true }).serve(site(0), 10 * MINUTE)
    t.is(playAlike(node.serve(fault, HOUR).upgrade(), fault, 1), 'passed')
  }
})

/** The node hears of the release half an hour after it began. */
function cutOff(since: Behaviour, isDated = true): AnalysedNode {
  const node = new AnalysedNode({ isPaced: true }).serve(site(0), 11 * MINUTE)
  return node.serve(since, 30 * MINUTE).begin(isDated ? 11 * MINUTE : Infinity)
}

test('a node that was cut off leaves out what it measured after the release had begun', (t) => {
  for (const [name, fault] of Object.entries(faults)) {
    const state = playAlike(cutOff(fault).upgrade(), fault, 10)
    t.absent(['passed', 'not-measured', 'failed'].includes(state), `${name}: ${state}`)
    t.is(playAlike(cutOff(fault, false).upgrade(), fault, 10), 'passed', 'without the date')
    t.is(cutOff(fault).upgrade().serve(site(0)).analysis.state, 'passed', 'a good release')
  }
  const joined = new AnalysedNode({ isPaced: true }).serve(site(0), 10 * MINUTE).begin(-HOUR)
  t.is(joined.canary.kept?.history.length, 5, 'a node without earlier blocks keeps all')
})

test('a good release passes at once, although it has broken the old version', (t) => {
  for (const fault of Object.values(faults))
    for (const precedent of [{}, laterNode])
      t.is(begun(fault, HOUR).upgrade(precedent).serve(site(0)).analysis.state, 'passed')
})

test('a later node follows a drift in latency, but not an old version that has begun to fail', (t) => {
  const states = Object.values(faults).map(
    (fault) => begun(fault, HOUR).upgrade(laterNode).serve(fault).analysis.state
  )
  t.alike(states, ['regressed', 'regressed', 'passed'])
})

test('after a success without a measurement, only a small drift in latency is followed', (t) => {
  const states = [400, 70].map((ms) => {
    const node = begun(site(0, ms), HOUR).upgrade({ isFirstStage: true, isFirstNode: false })
    return node.serve(site(0, ms)).analysis.state
  })
  t.alike(states, ['regressed', 'passed'])
})

test('a lasting change counts as normal if it is older than the release, or the rollout is widened', (t) => {
  for (const [name, fault] of Object.entries(faults)) {
    const earlier = new AnalysedNode({ isPaced: true }).serve(site(0), 20 * MINUTE)
    t.is(
      playAlike(
        earlier
          .serve(fault, 2 * MINUTE)
          .begin()
          .upgrade(),
        fault,
        6
      ),
      'passed',
      name
    )
    t.is(playAlike(begun(fault, MINUTE, { isWidened: true }).upgrade(), fault, 6), 'passed', name)
  }
})

test('a node that had no measurements when the release began uses those that it has', (t) => {
  const node = new AnalysedNode({ isPaced: true }).begin().serve(site(0), 5 * MINUTE)
  t.is(node.upgrade().serve(site(30)).analysis.state, 'regressed')
})

test('after a regression, a release without traffic waits for its measurement', (t) => {
  const node = begun(site(0), MINUTE).upgrade().serve(site(30)).rollBack()
  node.serve(site(30)).serve(site(0)).upgrade()
  t.is(node.serve({ usage: {} }, 3 * HOUR).analysis.state, 'measuring')
  t.is(node.serve(site(0)).analysis.state, 'passed')
})
