// A node whose probes reach another instance reports no success, and nobody waits for it.
import test from 'brittle'
import { HOUR, SECOND } from '../../../../lib/core/base/units.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import type { NodeFaults } from '../../../../lib/core/records/node-faults.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { withProbeDoubt } from '../../../../lib/daemon/node/decision-input.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { decodeResult } from '../../../../lib/core/evidence/reports/result.ts'

const unprobed = withProbeDoubt(null, [{ part: 'probe', number: 5001, code: 'EADDRINUSE' }])

function play(nodes: number, doubtful: number, { open = false, plan = 'small', bad = false } = {}) {
  const { policy } = readPolicyFile({ plan }, { nodes })
  // Where the probes are answered by another instance, a bad release looks good.
  const fleet = new SimulatedFleet({
    nodes,
    open,
    behaves: ({ index }) => (bad && index !== doubtful ? 'crash' : 'good')
  })
  fleet.installFirst(policy, 5 * SECOND)
  fleet.nodes[doubtful]!.health = unprobed
  const release = fleet.release(2, policy)
  fleet.run(6 * HOUR, () => fleet.running(release) === nodes)
  const successes = fleet.published.filter(
    ({ node, draft: { body, seq } }) =>
      node === doubtful &&
      body.tag === 'outcome' &&
      body.outcome.result === 'ok' &&
      decodeResult({ ...body.outcome, seq }).kind !== 'withdrawn'
  )
  return { successes: successes.length, running: fleet.running(release) }
}

test('whichever node it is, it vouches for nothing and a good release reaches all', (t) => {
  for (const options of [{}, { open: true }, { plan: 'fast' }])
    for (const doubtful of [0, 1, 2])
      t.alike(play(3, doubtful, options), { successes: 0, running: 3 }, JSON.stringify(options))
})

test('it does not help a bad release to pass', (t) => {
  for (const doubtful of [0, 1, 2])
    t.alike(play(3, doubtful, { bad: true }), { successes: 0, running: 0 })
})

test('its own crashes and other faults are left as they are', (t) => {
  const looping = { loopedMs: 1, isBad: false }
  t.alike(withProbeDoubt(looping, [{ part: 'probe', number: 1, code: '' }]), {
    ...looping,
    isUnprobed: true
  })
  t.is(withProbeDoubt(null, [{ part: 'tcp', number: 1, code: 'EADDRINUSE' }]), null)
})

const remediesOf = (faults: NodeFaults) => {
  const nodes = [makeRow('a', { faults })]
  const channel = { channel: 'stable', releases: [], rollout: null, inService: null, nodes }
  const [problem] = listProblems({ channels: [channel], isLocal: true })
  return problem!.remedies.map((one) => JSON.stringify(one))
}

test('the first hint is to stop the other copy, and the second to name another port', (t) => {
  const parts = [{ part: 'probe', number: 5001, code: 'EADDRINUSE', listener: 'api' }]
  const [first, second] = remediesOf({ parts })
  t.ok(first?.includes('to stop the other copy'), first)
  t.ok(second?.includes('--listen'), second)
  const app = { health: 'failing', forMs: 0 }
  t.is(remediesOf({ parts, app })[0], first, 'also in a crash loop')
  t.not(remediesOf({ app })[0], first)
})
