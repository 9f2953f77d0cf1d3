/** A rollback passes over a previous version that the fleet has halted, or has not proven. */
import test from 'brittle'
import { equal, toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import { decide } from '../../../../lib/core/rollout/decide/decide.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { SimulatedFleet, type Behaviour } from '../../../support/core/rollout/simulated-fleet.ts'

/** The first canary of a release is off for the rest of its rollout, which a successor then ends. */
function missRollout(
  onOtherNodes: Behaviour,
  phase: 'ended' | 'pending-halt',
  fields: Partial<Release> = {}
) {
  let behaviour: Behaviour = 'good'
  const fleet = new SimulatedFleet({ nodes: 3, behaves: () => behaviour })
  const { policy } = readPolicyFile({ plan: 'fast', undoSpread: '1s' }, { nodes: 3 })
  fleet.installFirst(policy, MINUTE)
  const inService = fleet.release(2, policy)
  fleet.run(10 * MINUTE)
  const missed = fleet.release(3, policy)
  fleet.run(HOUR, () => fleet.running(missed) === 1)
  behaviour = onOtherNodes
  fleet.run(HOUR, () => fleet.nodes.some(({ goingTo }) => goingTo !== null))
  const node = fleet.nodes.find(({ attempts, goingTo }) => attempts.length === 2 && !goingTo)!
  node.off = true
  fleet.run(10 * MINUTE)
  const successor = fleet.release(4, policy, { supersedes: missed, ...fields })
  const runs = Object.entries(node.memory.runs).map(
    ([hex, run]) => [hex, run.phase === 'filling' ? { ...run, phase } : run] as const
  )
  const memory = { ...node.memory, runs: Object.fromEntries(runs) }
  Object.assign(node, { memory, off: false, self: { canRestore: true } })
  return { fleet, node, inService, missed, successor }
}

function abortSuccessor(onOtherNodes: Behaviour) {
  const { fleet, node, inService, missed, successor } = missRollout(onOtherNodes, 'ended')
  Object.assign(node, { running: successor, previous: missed, ownUpgrade: null })
  fleet.control(successor, { action: 'abort' })
  fleet.run(MINUTE, () => fleet.running(successor) === 0)
  return { running: node.running, inService, missed }
}

test('a node that missed the halt of its previous version installs the release in service', (t) => {
  const { running, inService } = abortSuccessor('crash')
  t.alike(running, inService)
})

test('a node that missed the completion of its previous version returns to it', (t) => {
  const { running, missed } = abortSuccessor('good')
  t.alike(running, missed)
})

test('a node that was confirming a halt leaves that release before it takes the successor', (t) => {
  const { fleet, node, inService, missed } = missRollout('crash', 'pending-halt')
  fleet.run(MINUTE, () => fleet.running(missed) === 0)
  t.alike(node.running, inService)
})

function restores(fields: Partial<Release>, hasReturned: boolean) {
  const { fleet, node, inService, missed, successor } = missRollout('crash', 'ended', fields)
  Object.assign(node, { running: successor, previous: missed, ownUpgrade: null })
  const input = fleet.inputOf(node)
  const { act } = decide({ ...input, node: { ...input.node, hasReturned, staged: inService } })
  return 'release' in act && equal(act.release, inService)
}

test('a failed return to a halted version ends in a restore, unless the state was migrated', (t) => {
  t.ok(restores({}, true))
  t.absent(restores({}, false), 'a node that has not tried to return stays')
  t.absent(restores({ kind: 'stateful' }, true))
})

/** Whether a node that is back on a superseded release leaves it, given these reports on it. */
function leavesSuperseded(open: boolean, passed: number, failed: number, held: number) {
  const fleet = new SimulatedFleet({ nodes: 3, open })
  const { policy } = readPolicyFile({ plan: 'fast', undoSpread: '1s' }, { nodes: 3 })
  const first = fleet.installFirst(policy, MINUTE)
  const superseded = fleet.release(2, policy)
  fleet.run(HOUR, () => fleet.running(superseded) === 1)
  const node = fleet.nodes.find(({ attempts }) => attempts.length === 1)!
  fleet.control(fleet.release(3, policy, { supersedes: superseded }), { action: 'abort' })
  const aggregate = fleet.pool.aggregate.bind(fleet.pool)
  const reports = { n: 9, done: passed + failed, failed, held }
  fleet.pool.aggregate = (hex) => ({ ...aggregate(hex), ...(hex === toHex(superseded) && reports) })
  node.self = { canRestore: true, isInstallation: true }
  const { act } = fleet.step(node)
  return 'release' in act && equal(act.release, first)
}

test('a node stays on a superseded release only if passes outnumber the faults of members', (t) => {
  for (const [passed, failed, held, leaves] of [
    [0, 0, 0, true],
    [1, 0, 0, false],
    [1, 1, 0, true],
    [1, 0, 2, true],
    [2, 1, 1, true],
    [2, 1, 0, false],
    [3, 1, 1, false]
  ] as const) {
    const reports = `${passed} passed, ${failed} failed, ${held} in doubt`
    t.is(leavesSuperseded(false, passed, failed, held), leaves, reports)
    t.is(leavesSuperseded(true, passed, failed, held), passed === 0, `open network: ${reports}`)
  }
})
