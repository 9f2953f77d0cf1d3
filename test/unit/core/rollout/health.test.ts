// Both arms report failures of the running app: a crash loop immediately, and bad health at the
// next checkpoint.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'

const file = {
  plan: 'custom',
  stages: [50, 100].map((share) => ({ share, bake: '2h' })),
  jitter: 0,
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { settle: '5s', checkpoints: ['5m', '15m', '1h', '4h', '1d'] }
}

const armOf = ({ memory }: SimulatedNode, release: Bytes) =>
  memory.runs[toHex(release)]?.enrolments[0]?.arm ?? null

/** Twenty minutes into the first stage, with one node of either arm. */
function setupArms() {
  const fleet = new SimulatedFleet({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  fleet.installed(fleet.release(1, policy))
  const release = fleet.release(2, policy)
  fleet.run(20 * MINUTE)
  const of = (arm: string) => fleet.nodes.find((node) => armOf(node, release) === arm)!
  return { fleet, pair: [of('canary'), of('baseline')] }
}

const lastOutcome = (fleet: SimulatedFleet, { index }: SimulatedNode) => {
  const sent = fleet.published.findLast(
    ({ node, draft }) => node === index && draft.body.tag === 'outcome'
  )
  const body = sent?.draft.body
  return body?.tag === 'outcome'
    ? {
        atMs: sent!.atMs,
        seq: sent!.draft.seq,
        result: body.outcome.result,
        cause: body.outcome.cause
      }
    : null
}

test('a crash loop after the trial is reported immediately in both arms', (t) => {
  const { fleet, pair } = setupArms()
  for (const node of pair) {
    t.is(lastOutcome(fleet, node)?.result, 'ok')
    node.health = { loopedMs: fleet.nowMs, isBad: false }
  }
  fleet.wake()
  const nowMs = fleet.nowMs
  fleet.run(MINUTE)
  for (const node of pair) {
    const sent = lastOutcome(fleet, node)
    t.alike([sent?.result, sent?.cause, sent?.seq], ['fail', 'crash-loop', 3])
    t.ok(sent!.atMs - nowMs < 1_000)
  }
  fleet.run(5 * HOUR)
  for (const node of pair) t.is(lastOutcome(fleet, node)?.seq, 3, 'no later report follows')
})

test('bad health is reported only if it persists until the next checkpoint', (t) => {
  const { fleet, pair } = setupArms()
  const [unhealthy, recovered] = pair as [SimulatedNode, SimulatedNode]
  for (const node of pair) node.health = { loopedMs: null, isBad: true }
  fleet.run(10 * MINUTE)
  t.is(lastOutcome(fleet, unhealthy)?.result, 'ok', 'before the checkpoint')
  recovered.health = { loopedMs: null, isBad: false }
  fleet.run(HOUR)
  t.alike(
    [lastOutcome(fleet, unhealthy)?.result, lastOutcome(fleet, unhealthy)?.cause],
    ['fail', 'health']
  )
  t.is(lastOutcome(fleet, recovered)?.result, 'ok')
})

test('a crash loop from before the stage is not reported', (t) => {
  const fleet = new SimulatedFleet({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  fleet.installed(fleet.release(1, policy))
  for (const node of fleet.nodes) node.health = { loopedMs: fleet.nowMs, isBad: false }
  fleet.release(2, policy)
  fleet.run(30 * MINUTE)
  const failed = fleet.nodes.filter((node) => lastOutcome(fleet, node)?.result === 'fail')
  t.is(failed.length, 0)
})

test('an already unhealthy node upgrades but joins neither arm', (t) => {
  const fleet = new SimulatedFleet({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  fleet.installed(fleet.release(1, policy))
  const unhealthy = fleet.nodes.filter(({ index }) => index % 8 === 0)
  for (const node of unhealthy) node.health = { loopedMs: null, isBad: true }
  const release = fleet.release(2, policy)
  fleet.run(2 * HOUR)
  const sent = fleet.published.filter(
    ({ draft: { body } }) => body.tag === 'enrol' || body.tag === 'outcome'
  )
  t.ok(sent.length > 30)
  t.absent(sent.some(({ node }) => node % 8 === 0))
  const switched = unhealthy.filter(
    ({ running }) => running !== null && toHex(running) === toHex(release)
  )
  t.ok(switched.length > 0 && switched.length < unhealthy.length, `${switched.length} of five`)
})

test('a node that keeps restarting reports no success until it has stayed up', (t) => {
  const fleet = new SimulatedFleet({ nodes: 2 })
  const { policy } = readPolicyFile({ plan: 'fast' }, { nodes: 2 })
  fleet.installed(fleet.release(1, policy))
  const release = fleet.release(2, policy)
  for (let starts = 0; starts < 5; starts++) {
    for (const node of fleet.nodes)
      node.health = { loopedMs: null, isBad: false, restartedMs: fleet.nowMs }
    fleet.run(7_000)
  }
  t.is(fleet.running(release), 1)
  t.ok(fleet.nodes.every((node) => lastOutcome(fleet, node) === null))
  fleet.run(20_000)
  t.is(fleet.nodes[0]?.decision?.view.phase, 'completed')
})
