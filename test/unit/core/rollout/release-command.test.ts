// One node runs a release command before any other, under every plan.
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { withReleaseCommand } from '../../../../lib/core/records/authority/pace-extension.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const nodes = 16
const stages = [50, 100].map((share) => ({ share, bake: '1h' }))
/** The staged plans have about eight nodes in their first stage. */
const plans = [
  { plan: 'auto' },
  { plan: 'small' },
  { plan: 'fast' },
  { plan: 'custom', stages, jitter: 0 },
  { plan: 'custom', stages, jitter: 0, shadow: { policy: 'off' }, gate: { settle: '1s' } }
] as const

/** Publishes a release with a command, and runs until a node begins its upgrade. */
function begin(plan: object, seq = 2) {
  const fleet = new SimulatedFleet({ nodes, latencyMs: 500 })
  const { policy } = readPolicyFile(plan, { nodes })
  fleet.installFirst(policy, 2 * MINUTE)
  const release = fleet.release(seq, { ...policy, ext: withReleaseCommand(policy.ext) })
  const started = () => fleet.nodes.filter(({ attempts }) => attempts.length > 0)
  fleet.run(2 * HOUR, () => started().length > 0)
  return { fleet, release, started }
}

test('no other node starts while the first runs the command', (t) => {
  for (const plan of plans) {
    const { fleet, started } = begin(plan)
    for (const node of started()) node.busyUntilMs = fleet.nowMs + 5 * MINUTE
    fleet.run(5 * MINUTE)
    t.is(started().length, 1, JSON.stringify(plan))
    fleet.run(2 * HOUR, () => started().length > 1)
    t.ok(started().length > 1, 'the others follow')
  }
})

test('nodes that are ready at the same moment do not start together', (t) => {
  for (let seq = 3; seq < 9; seq++)
    t.is(begin({ ...plans[4], prefetch: '1s' }, seq).started().length, 1)
})

test('a failure on the first node halts the rollout without a second attempt', (t) => {
  for (const plan of plans) {
    const { fleet, release, started } = begin(plan)
    for (const node of started()) {
      const failure = { state: 'failed', cause: 'migration', tries: 1 } as const
      node.goingTo = null
      node.ownUpgrade = { release, resume: 0, startedMs: fleet.nowMs, ...failure }
      node.quarantine = [{ release, why: 'own', retryAtMs: null }]
    }
    const isHalted = () => fleet.nodes.every(({ decision }) => decision?.halted.length === 1)
    fleet.run(3 * MINUTE, isHalted)
    t.ok(isHalted(), JSON.stringify(plan))
    t.is(started().flatMap(({ attempts }) => attempts).length, 1)
  }
})
