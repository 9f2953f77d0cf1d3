/** An enrolment is no ground for an upgrade, and a ground can be lost before the handover. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { findLostGround } from '../../../../lib/core/rollout/decide/turn.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import type { DecideInput } from '../../../../lib/core/rollout/state/input.ts'
import { addFollower, playDelays } from '../../../support/core/rollout/delayed-fleet.ts'
import {
  SimulatedFleet,
  type SimulatedFleetOptions,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'

const plan = compilePlan('auto', { nodes: 3 })

function rollOut(options: Partial<SimulatedFleetOptions> = {}) {
  const fleet = new SimulatedFleet({ nodes: 3, ...options })
  const follower = addFollower(fleet)
  fleet.installFirst(plan, MINUTE)
  const release = fleet.release(2, plan)
  const hex = toHex(release)
  const started = () => fleet.nodes.filter(({ attempts }) => attempts.length > 0)
  const edit = (node: SimulatedNode, changes: object) => {
    const { runs } = node.memory
    node.memory = { ...node.memory, runs: { ...runs, [hex]: { ...runs[hex]!, ...changes } } }
  }
  return { fleet, follower, release, hex, started, edit }
}

test('whatever has delayed a node, a crashing release reaches no more nodes', (t) => {
  const histories = Number(process.env['TEST_HISTORIES'] ?? 4)
  for (let seed = 1; seed <= histories; seed++) t.is(playDelays(seed), null, `seed ${seed}`)
})

test('each start has its ground', (t) => {
  const { fleet, follower } = rollOut({ behaves: ({ attempts }) => behaviour(attempts.length) })
  const grounds = new Map<SimulatedNode, string[]>()
  const behaviour = (attempts: number) => (grounds.size === 1 && attempts === 1 ? 'crash' : 'good')
  fleet.run(2 * HOUR, () => {
    for (const node of fleet.nodes) {
      const [act, known] = [node.decision?.act, grounds.get(node) ?? []]
      if (act?.tag === 'upgrade' && known.length < node.attempts.length)
        grounds.set(node, [...known, act.ground])
    }
    return grounds.has(follower)
  })
  t.alike([...grounds.values()], [['turn', 'second-attempt'], ['turn'], ['turn'], ['completed']])
})

test('an enrolment that an older daemon has stored admits no node', (t) => {
  const { fleet, follower, started, edit } = rollOut({ behaves: () => 'crash' })
  fleet.run(HOUR, () => started().length > 0)
  const [canary] = started()
  const own = { arm: 'canary', stage: 1, stratum: 0, enrolMs: fleet.nowMs, seq: 0 }
  const enrolments = [{ ...own, isReporter: false, isFinished: true }]
  for (const node of fleet.nodes) if (node !== canary) edit(node, { enrolments })
  fleet.wake()
  fleet.run(HOUR)
  t.alike(started(), [canary])
  t.is(follower.attempts.length, 0)
})

test('a member whose reason to withdraw ends at once does not go out of turn', (t) => {
  const { fleet, release, hex, started } = rollOut()
  fleet.run(HOUR, () => started().length > 0)
  const node = fleet.nodes.find(({ attempts }) => attempts.length === 0)!
  node.self = { skipped: [release] }
  fleet.step(node)
  t.is(node.memory.runs[hex]?.enrolments.length, 1, 'it has enrolled')
  node.self = {}
  fleet.wake()
  fleet.run(MINUTE)
  t.is(node.attempts.length, 0)
  fleet.run(2 * HOUR)
  t.is(fleet.running(release), 4, 'it takes its turn later')
})

test('a member that was held after it had enrolled waits for the one that has replaced it', (t) => {
  const { fleet, started } = rollOut({ behaves: () => 'crash' })
  fleet.run(HOUR, () => started().length > 0)
  // Its handover is withheld.
  const held = Object.assign(started()[0]!, { goingTo: null, attempts: [], self: { hold: true } })
  fleet.run(2 * HOUR, () => started().some(({ ownUpgrade }) => ownUpgrade?.state === 'failed'))
  const [replacement] = started()
  t.ok(replacement !== undefined && replacement !== held)
  Object.assign(held, { self: {} })
  fleet.wake()
  fleet.run(HOUR)
  t.alike(started(), [replacement])
})

test('an upgrade that has begun loses its ground when the rollout stops', (t) => {
  const { fleet, release, started, edit } = rollOut()
  fleet.run(HOUR, () => started().length > 0)
  const node = started()[0]!
  const isKept = (self: Partial<DecideInput['self']> = {}) => {
    const input = fleet.inputOf(node)
    return findLostGround({ ...input, self: { ...input.self, ...self } }, release) === null
  }
  const phases = { filling: true, completed: true, stalled: false, 'pending-halt': false }
  for (const [phase, expected] of Object.entries({ ...phases, halted: false, ended: false })) {
    edit(node, { phase })
    t.is(isKept(), expected, phase)
  }
  edit(node, { phase: 'stalled' })
  t.ok(isKept({ appliedNow: [release] }), 'a stall does not stop apply --now')
})
