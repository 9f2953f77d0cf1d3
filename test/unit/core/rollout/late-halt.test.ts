/** Tests which failures halt a rollout, before and after its completion. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'
import { hasPassed, type Reporter } from '../../../../lib/core/evidence/reports/reporter.ts'

test('a regression confirmed after completion rolls a small fleet back', (t) => {
  const fleet = new MeasuringFleet({ nodes: 5 })
  fleet.until('completed')
  fleet.advance(40 * MINUTE)
  fleet.fail(fleet.nodes[3], 2)
  fleet.advance(15 * MINUTE)
  t.is(fleet.phases, 'halted')
  t.is(fleet.running(fleet.first), 5)
  t.is(fleet.pool.verdicts(toHex(fleet.id)).tag, 'halted', 'the verdicts are replaced')
  const joiner = fleet.addNode()
  fleet.advance(MINUTE)
  t.alike(joiner.running, fleet.first, 'a new node does not install it')
  const fix = fleet.release(3, compilePlan('auto', { nodes: 6 }))
  fleet.advance(30 * MINUTE)
  t.is(fleet.running(fix), 6, 'the next release is not blocked')
})

test('a release that supersedes a halted one does not lift the halt', (t) => {
  const fleet = new MeasuringFleet({ nodes: 5 })
  fleet.until('completed')
  fleet.fail(fleet.nodes[3], 2)
  fleet.until('halted')
  fleet.release(3, compilePlan('auto', { nodes: 5 }), { supersedes: fleet.id })
  fleet.advance(MINUTE)
  for (const node of fleet.nodes) t.alike(node.decision?.halted, [fleet.id])
})

test('a node keeps its last report for a late regression, even with short checkpoints', (t) => {
  const gate = { checkpoints: ['1m', '5m', '6m', '7m', '8m'] }
  const fleet = new MeasuringFleet({ nodes: 1 }, readPolicyFile({ gate }, { nodes: 1 }).policy)
  fleet.until('completed')
  fleet.advance(20 * MINUTE)
  fleet.fail(fleet.nodes[0], 2)
  fleet.advance(5 * MINUTE)
  t.is(fleet.phases, 'halted')
})

test('in stages it takes two confirmed regressions, and then all nodes roll back', (t) => {
  const fleet = new MeasuringFleet({ nodes: 60 })
  fleet.until('completed')
  const [one, two] = fleet.upgraded
  fleet.fail(one, 2)
  fleet.advance(5 * MINUTE)
  t.is(fleet.phases, 'completed')
  fleet.fail(two, 2)
  fleet.advance(15 * MINUTE)
  t.is(fleet.phases, 'halted')
  t.is(fleet.running(fleet.first), 60)
})

test('single failures halt a completed rollout only if chance does not explain them', (t) => {
  const fleet = new MeasuringFleet({ nodes: 20 })
  fleet.until('completed')
  fleet.fail(fleet.nodes[0], 1)
  fleet.fail(fleet.nodes[1], 1)
  fleet.advance(5 * MINUTE)
  t.is(fleet.phases, 'completed')
  fleet.fail(fleet.nodes[2], 1)
  fleet.advance(5 * MINUTE)
  t.is(fleet.phases, 'halted')
})

test('a completion is final after four hours', (t) => {
  for (const plan of ['auto', 'small'] as const) {
    const fleet = new MeasuringFleet({ nodes: 3 }, compilePlan(plan, { nodes: 3 }))
    fleet.until('completed')
    fleet.run(4 * HOUR)
    fleet.fail(fleet.nodes[0], 2)
    fleet.advance(15 * MINUTE)
    t.is(fleet.phases, 'completed')
    t.is(fleet.running(fleet.id), 2)
  }
})

test('every plan halts after its completion', (t) => {
  const stages = [
    { share: 50, bake: '20m' },
    { share: 100, bake: '20m' }
  ]
  // Beyond `undoUpTo`, a halt in stages leaves each node to its own watch.
  for (const [file, nodes, back] of [
    [{ plan: 'small' }, 3, 3],
    [{ stages }, 6, 2]
  ] as const) {
    const fleet = new MeasuringFleet({ nodes }, readPolicyFile(file, { nodes }).policy)
    fleet.until('completed')
    fleet.advance(10 * MINUTE)
    for (const node of fleet.upgraded.slice(-2)) fleet.fail(node, 2)
    fleet.advance(30 * MINUTE)
    t.alike([fleet.phases, fleet.running(fleet.first)], ['halted', back], JSON.stringify(file))
    const joiner = fleet.addNode()
    fleet.advance(MINUTE)
    t.alike(joiner.running, fleet.first, 'a new node does not install it')
  }
})

test('two unrelated crashes among twenty nodes are retried and do not halt', (t) => {
  const fleet: MeasuringFleet = new MeasuringFleet({
    nodes: 20,
    behaves: (_, __, tries) => {
      const count = fleet.upgraded.length
      const failures = fleet.nodes.filter(({ quarantine }) => quarantine.length > 0).length
      const isDoomed = fleet.nodes.some(({ failsAtMs }) => failsAtMs < Infinity)
      return tries === 0 && count > 6 && failures < 2 && !isDoomed ? 'crash' : 'good'
    }
  })
  fleet.until('completed')
  t.is(fleet.nodes.filter(({ attempts }) => attempts.length === 2).length, 2)
  t.is(fleet.running(fleet.id), 20)
})

test('a release that always crashes reaches one node', (t) => {
  const fleet = new MeasuringFleet({ nodes: 20, behaves: () => 'crash' })
  fleet.until('halted')
  t.is(fleet.upgraded.length, 1)
})

test('a crash after the first success waits for the nodes under way, then goes on', (t) => {
  const fleet = new MeasuringFleet({ nodes: 20 })
  fleet.advance(HOUR, () => fleet.upgraded.length === 1)
  const [first] = fleet.upgraded
  fleet.advance(HOUR, () => fleet.upgraded.length === 5)
  fleet.fail(first, 1)
  fleet.until('hold')
  t.is(fleet.upgraded.length, 5)
  fleet.until('completed')
  t.is(fleet.upgraded.length, 20)
})

test('late failures halt stages only if the old version had fewer', (t) => {
  for (const [before, after, phase] of [
    [0, 8, 'halted'],
    [6, 8, 'completed'],
    [6, 25, 'halted']
  ] as const) {
    const fleet = new MeasuringFleet({ nodes: 60 })
    fleet.advance(HOUR, () => fleet.upgraded.length > 0)
    fleet.advance(MINUTE)
    const nodesOf = (isChosen: (node: Reporter) => boolean) => {
      const chosen = fleet.pool.reporters(toHex(fleet.id)).filter(isChosen)
      return fleet.nodes.filter((node) => chosen.some(({ hex }) => hex === node.hex))
    }
    const flaky = nodesOf(({ ownStage }) => ownStage > 2).slice(0, before)
    for (const node of flaky) node.health = { loopedMs: fleet.nowMs, isBad: false }
    fleet.wake()
    fleet.advance(MINUTE)
    for (const node of flaky) node.health = null
    fleet.until('completed')
    t.is(fleet.pool.aggregate(toHex(fleet.id)).distinctBaseline().failed, before)
    for (const node of nodesOf(hasPassed).slice(0, after)) fleet.fail(node, 1)
    fleet.advance(10 * MINUTE)
    t.is(fleet.phases, phase, `${before} failed before, and ${after} after`)
  }
})

test('a queue halts as soon as its nodes have synced after the deciding report', (t) => {
  for (const phase of ['filling', 'completed']) {
    const fleet = new MeasuringFleet({ nodes: 3 })
    fleet.advance(HOUR, () => fleet.phases === phase && fleet.upgraded.length > 0)
    fleet.advance(MINUTE)
    fleet.fail(fleet.upgraded[0], 2)
    fleet.run(30 * SECOND)
    t.is(fleet.phases, 'halted', phase)
  }
})
