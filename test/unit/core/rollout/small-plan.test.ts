/** Tests the small plan, which upgrades a few nodes at a time in a fixed order. */
import test from 'brittle'
import { toHex, equal } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  SimulatedFleet,
  type SimulatedFleetOptions
} from '../../../support/core/rollout/simulated-fleet.ts'

/** The small plan with checkpoints shortened to seconds. */
function quickPlan(nodes: number, overrides: object = {}): Policy {
  return readPolicyFile(
    {
      plan: 'small',
      undoSpread: '2s',
      gate: { settle: '1s', checkpoints: ['1s', '3s', '6s', '12s', '24s'] },
      deadlines: { migrate: '1s', start: '2s', shadow: '1s' },
      ...overrides
    },
    { nodes }
  ).policy
}

/** A fleet running r1, with a complete census. */
function createFleet(options: SimulatedFleetOptions): {
  fleet: SimulatedFleet
  first: ReturnType<SimulatedFleet['release']>
} {
  const fleet = new SimulatedFleet(options)
  const first = fleet.installFirst(quickPlan(options.nodes), 5 * SECOND)
  return { fleet, first }
}

test('a node keeps its turn through a settle period that outlasts the checkpoints', (t) => {
  const { fleet } = createFleet({ nodes: 3 })
  const gate = { settle: '25s', checkpoints: ['1s', '3s', '6s', '12s', '24s'] }
  const release = fleet.release(2, quickPlan(3, { gate }))
  fleet.run(10 * MINUTE, () => fleet.running(release) === 3)
  t.is(fleet.running(release), 3)
})

test('S112 twenty nodes upgrade singly, in pairs, then in quarters, without delay', (t) => {
  const { fleet } = createFleet({ nodes: 20 })
  const release = fleet.release(2, quickPlan(20))
  const startMs = fleet.nowMs
  let widest = 0
  const groups: number[] = []
  fleet.run(10 * MINUTE, () => {
    const busy = fleet.nodes.filter(({ goingTo }) => goingTo !== null).length
    widest = Math.max(widest, busy)
    if (busy > 0 && busy !== groups[groups.length - 1]) groups.push(busy)
    return fleet.nodes.every(
      ({ decision }) => decision?.completed.some((id) => toHex(id) === toHex(release)) ?? false
    )
  })
  t.is(fleet.running(release), 20)
  t.is(widest, 5, 'a quarter at most')
  const elapsed = fleet.nowMs - startMs
  t.comment(`twenty nodes in ${elapsed} ms of fleet time`)
  // Seven groups each need checkpoint 1, two settles and a start; the last needs checkpoint 2.
  t.ok(elapsed <= 7 * (3_000 + 2 * 1_000 + 600) + 6_000 + 2_000, `${elapsed} ms`)
  t.is(
    fleet.nodes.reduce((all, { attempts }) => all + attempts.length, 0),
    20,
    'each once'
  )
})

test('S112 a crash reaches one node: one retry, then the fleet halts', (t) => {
  const { fleet, first } = createFleet({ nodes: 20, behaves: () => 'crash' })
  const release = fleet.release(2, quickPlan(20))
  fleet.run(2 * MINUTE)
  const tried = fleet.nodes.filter(({ attempts }) => attempts.length > 0)
  t.is(tried.length, 1)
  t.is(tried[0]?.attempts.length, 2, 'tried, waited checkpoint 0, tried once more')
  t.is(fleet.running(first), 20, 'all run the old version')
  for (const { decision } of fleet.nodes) t.alike(decision?.halted, [release])
  const verdicts = fleet.published.filter(
    ({ draft }) => draft.body.tag === 'verdict' && equal(draft.subject, release.subarray(0, 16))
  )
  t.ok(
    verdicts.length > 10 &&
      verdicts.every(
        ({ draft }) => draft.body.tag === 'verdict' && draft.body.verdict.word === 'halted'
      )
  )
})

test('S112 one failure is retried once and the rollout goes on', (t) => {
  let crashes = 0
  const { fleet } = createFleet({
    nodes: 3,
    behaves: (_node, _release, tries) => (tries === 0 && crashes++ === 0 ? 'crash' : 'good')
  })
  const release = fleet.release(2, quickPlan(3))
  fleet.run(2 * MINUTE)
  t.is(fleet.running(release), 3)
  t.is(
    fleet.nodes.reduce((all, { attempts }) => all + attempts.length, 0),
    4
  )
  t.ok(fleet.nodes.every(({ decision }) => decision?.view.phase === 'completed'))
})

test('S112 one failure on each of two nodes halts the rollout', (t) => {
  let crashes = 0
  const { fleet } = createFleet({
    nodes: 20,
    behaves: (_node, _release, tries) => (tries === 0 && crashes++ < 2 ? 'crash' : 'good')
  })
  const release = fleet.release(2, quickPlan(20))
  fleet.run(3 * MINUTE)
  t.alike(fleet.nodes[0]?.decision?.halted, [release])
  t.is(fleet.running(release), 0, 'at 10 % exposure they roll back')
})

test('S112 a second failure also halts a stalled rollout', (t) => {
  const { fleet, first } = createFleet({ nodes: 2, behaves: () => 'late' })
  const release = fleet.release(2, quickPlan(2))
  const phases = new Set<string>()
  fleet.run(MINUTE, () => {
    phases.add(fleet.nodes[0]?.decision?.view.phase ?? '')
    return false
  })
  t.ok(phases.has('stalled'), 'one had failed, the last one was still good')
  t.alike(fleet.nodes[0]?.decision?.halted, [release])
  t.is(fleet.running(first), 2)
})

test('S112 a halt that timed out without synced evidence completes after a sync', (t) => {
  const options = { nodes: 3, latencyMs: 50, behaves: () => 'crash' as const }
  const { fleet } = createFleet(options)
  const release = fleet.release(2, quickPlan(3))
  const allAre = (phase: string) => () =>
    fleet.nodes.every(({ decision }) => decision?.view.phase === phase)
  fleet.run(MINUTE, () =>
    fleet.nodes.some(({ decision }) => decision?.view.phase === 'pending-halt')
  )
  options.latencyMs = HOUR
  fleet.run(10 * SECOND)
  t.ok(allAre('stalled')())
  options.latencyMs = 50
  fleet.run(10 * SECOND)
  for (const { decision } of fleet.nodes) t.alike(decision?.halted, [release])
})

/** Halts a rollout to 20 nodes after eight have succeeded. */
function haltLate(overrides: object) {
  let starts = 0
  const { fleet } = createFleet({ nodes: 20, behaves: () => (++starts > 8 ? 'crash' : 'good') })
  const release = fleet.release(2, quickPlan(20, overrides))
  fleet.run(3 * MINUTE)
  return { fleet, release }
}

test('S112 a halt rolls back the canaries even beyond 10 % exposure', (t) => {
  const { fleet, release } = haltLate({})
  t.alike(fleet.nodes[0]?.decision?.halted, [release])
  t.ok(fleet.nodes.filter(({ attempts }) => attempts.length > 0).length > 8)
  t.is(fleet.running(release), 0)
})

test('S112 a plan can keep the canaries after a halt', (t) => {
  for (const overrides of [{ onHalt: 'stop' }, { undoUpTo: 5 }]) {
    const { fleet, release } = haltLate(overrides)
    t.alike(fleet.nodes[0]?.decision?.halted, [release])
    t.is(fleet.running(release), 8, 'they keep it until a quorum aborts')
    fleet.control(release, { action: 'abort' })
    fleet.run(10 * SECOND)
    t.is(fleet.running(release), 0, 'an abort rolls back all nodes')
  }
})

test('S112 the first silent node is skipped, the second holds', (t) => {
  const { fleet } = createFleet({ nodes: 20 })
  const release = fleet.release(2, quickPlan(20))
  let silenced = 0
  fleet.run(5 * MINUTE, () => {
    for (const node of fleet.nodes) {
      if (
        node.running !== null &&
        toHex(node.running) === toHex(release) &&
        silenced < 2 &&
        !node.off
      ) {
        node.off = true
        silenced++
      }
    }
    return silenced === 2 && fleet.nodes.some(({ decision }) => decision?.view.phase === 'hold')
  })
  t.is(silenced, 2)
  const observer = fleet.nodes.find(({ off }) => !off)
  t.is(observer?.decision?.view.phase, 'hold')
  const before = fleet.running(release)
  fleet.run(4 * SECOND)
  t.is(fleet.running(release), before, 'no upgrades during the hold')
  fleet.run(3 * MINUTE)
  t.is(fleet.running(release), before, 'no timer lets a third node start')
  fleet.control(release, { action: 'widen', stage: 1 })
  fleet.run(3 * MINUTE)
  t.ok(fleet.running(release) > before, 'after a widen it continues one node at a time')
})

test('three nodes upgrade one at a time', (t) => {
  const { fleet } = createFleet({ nodes: 3 })
  const release = fleet.release(2, quickPlan(3))
  let peak = 0
  fleet.run(MINUTE, () => {
    peak = Math.max(peak, fleet.nodes.filter(({ goingTo }) => goingTo !== null).length)
    return fleet.nodes.every(({ decision }) => decision?.view.phase === 'completed')
  })
  t.is(peak, 1)
  t.is(fleet.running(release), 3)
})

test('a single node completes its own rollout', (t) => {
  const { fleet } = createFleet({ nodes: 1 })
  const release = fleet.release(2, quickPlan(1))
  fleet.run(MINUTE)
  t.is(fleet.running(release), 1)
  t.is(fleet.nodes[0]?.decision?.view.phase, 'completed')
})

test('a node on hold is skipped after twice checkpoint 1 without counting as a failure', (t) => {
  const { fleet } = createFleet({ nodes: 5 })
  for (const node of fleet.nodes.slice(0, 2)) node.self = { hold: true }
  const release = fleet.release(2, quickPlan(5))
  fleet.run(3 * MINUTE)
  t.is(fleet.running(release), 3)
  t.is(fleet.nodes[4]?.decision?.view.failures, 0)
  for (const node of fleet.nodes) node.self = {}
  fleet.wake()
  fleet.run(2 * MINUTE)
  t.is(fleet.running(release), 5, 'it upgrades once the hold is lifted')
})

test('a rollout never halts below 90 % coverage', (t) => {
  const { fleet } = createFleet({ nodes: 20, behaves: () => 'crash', coverage: 500_000 })
  fleet.release(2, quickPlan(20))
  fleet.run(2 * MINUTE)
  t.alike(fleet.nodes[0]?.decision?.halted, [])
  t.is(fleet.nodes[0]?.decision?.view.phase, 'stalled', 'no new upgrade starts')
  t.is(fleet.nodes.filter(({ attempts }) => attempts.length > 0).length, 1)
})

test('S61 in open membership two failures hold and never halt', (t) => {
  const { fleet } = createFleet({ nodes: 5, behaves: () => 'crash', open: true })
  fleet.release(2, quickPlan(5))
  fleet.run(HOUR)
  t.alike(fleet.nodes[0]?.decision?.halted, [])
  t.ok(fleet.nodes.some(({ decision }) => decision?.view.phase === 'hold'))
})

test('a pause stops the next node, and lifting it lets the rollout end', (t) => {
  const { fleet } = createFleet({ nodes: 6 })
  const release = fleet.release(2, quickPlan(6))
  fleet.run(8 * SECOND)
  const pause = fleet.control(release, { action: 'pause' })
  fleet.run(5 * SECOND)
  const before = fleet.running(release)
  fleet.run(MINUTE)
  t.is(fleet.running(release), before)
  t.is(
    fleet.nodes
      .find(({ running }) => running !== null && toHex(running) !== toHex(release))
      ?.decision?.conditions.find(({ id }) => id === 'pause')?.ok,
    false
  )
  fleet.control(release, { action: 'resume', resume: 1, lifts: [pause] })
  fleet.run(3 * MINUTE)
  t.is(fleet.running(release), 6)
})

test('a first install takes the newest completed release and does not enrol', (t) => {
  const { fleet, first } = createFleet({ nodes: 4 })
  fleet.release(2, quickPlan(4))
  const fresh = fleet.addNode()
  fresh.nextMs = fleet.nowMs
  fleet.run(2 * SECOND)
  t.is(
    toHex(fresh.running ?? new Uint8Array()),
    toHex(first),
    'r1, not the release still rolling out'
  )
  const enrolled = fleet.published.filter(
    ({ node, draft }) => node === fresh.index && draft.body.tag === 'enrol'
  )
  t.is(enrolled.length, 0)
})

test('the very first release of a network installs everywhere without a rollout', (t) => {
  const fleet = new SimulatedFleet({ nodes: 3 })
  const first = fleet.release(1, quickPlan(3))
  fleet.run(2 * SECOND)
  t.is(fleet.running(first), 3)
  t.alike(fleet.nodes[0]?.decision?.completed, [first])
})

test('S46 after a halted release a new node installs the previous one', (t) => {
  const { fleet, first } = createFleet({ nodes: 20, behaves: () => 'crash' })
  fleet.release(2, quickPlan(20))
  fleet.run(MINUTE)
  const fresh = fleet.addNode()
  fresh.nextMs = fleet.nowMs
  fleet.options.behaves?.(fresh, '', 0)
  fleet.step(fresh)
  t.is(fresh.decision?.act.tag, 'fetch')
  t.alike(fresh.decision?.about, first)
  t.is(fresh.decision?.halted.length, 1, 'learned from the majority of verdicts')
})

test('S45 S105 a node that was offline follows the majority and upgrades', (t) => {
  const { fleet } = createFleet({ nodes: 20 })
  const away = fleet.nodes[7]!
  away.off = true
  const policy = quickPlan(20)
  const release = fleet.release(2, policy)
  // Its census expires after three hours, so the others complete without it.
  fleet.run(4 * HOUR)
  t.is(fleet.running(release), 19)
  away.off = false
  away.nextMs = fleet.nowMs
  fleet.run(MINUTE)
  t.is(fleet.running(release), 20)
  const enrolments = fleet.published.filter(
    ({ node, draft }) => node === 7 && draft.body.tag === 'enrol'
  )
  t.is(enrolments.length, 0, 'it does not enrol')
})

test('a restarting daemon never sends a report twice', (t) => {
  const { fleet } = createFleet({ nodes: 5 })
  const release = fleet.release(2, quickPlan(5))
  for (let i = 0; i < 200; i++) {
    fleet.run(300)
    // Round-trip through JSON, as the journal does.
    for (const node of fleet.nodes) node.memory = JSON.parse(JSON.stringify(node.memory))
  }
  t.is(fleet.running(release), 5)
  const reports = fleet.published.map(({ node, draft }) => {
    const { subject, stage, interval, seq, body } = draft
    return [node, toHex(subject), stage, interval, seq, body.tag].join(' ')
  })
  t.is(new Set(reports).size, reports.length)
})
