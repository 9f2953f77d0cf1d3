/** How far a release gets while the members that have started it have no result. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { withImmediate } from '../../../../lib/core/records/authority/pace-extension.ts'
import { asHotfix, withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { toShortZ32, toZ32 } from '../../../../lib/core/trust/z32.ts'
import { PresentFleet } from '../../../support/core/rollout/present-fleet.ts'
import { makeArtifact, testNowMs } from '../../../support/core/statements.ts'
import { quickPlanFile, stagesOf } from '../../../support/core/rollout/quick-plan.ts'
import type { SimulatedNode } from '../../../support/core/rollout/simulated-fleet.ts'
import { waitOfKind } from '../../../../lib/core/rollout/state/wait.ts'

/** A fleet in which the release has had this long, and has a result on no node. */
function inOutage(forMs = 3 * HOUR, { nodes = 5, open = false, isHotfix = false, plan = {} } = {}) {
  const fleet = new PresentFleet({ nodes, open, trust: { issuedMs: testNowMs } })
  fleet.isInOutage = () => true
  const policy = fleet.plan(plan)
  const release = fleet.release(2, isHotfix ? asHotfix(policy) : policy)
  fleet.run(forMs)
  return { fleet, release, started: () => fleet.starters(release).length }
}

/** Runs until a further node serves the release, and returns that node. */
function nextCanary(fleet: PresentFleet, release: Bytes): SimulatedNode {
  const [before, running] = [fleet.starters(release), fleet.running(release)]
  fleet.run(8 * HOUR, () => fleet.running(release) > running)
  fleet.run(MINUTE / 2)
  return fleet.starters(release).find((node) => !before.includes(node))!
}

/** Lets each record take a second, so that nodes can act without knowing of each other. */
function delayGossip(fleet: PresentFleet): void {
  const [add, step] = [fleet.pool.add.bind(fleet.pool), fleet.step.bind(fleet)]
  const sent: Parameters<typeof add>[] = []
  fleet.pool.add = (...record) => {
    sent.push(record)
    return { answer: 'accepted' } as ReturnType<typeof add>
  }
  fleet.step = (node) => {
    while (sent.length > 0 && sent[0]![1] + SECOND <= fleet.nowMs) add(...sent.shift()!)
    return step(node)
  }
}

test('a small plan reaches its canary and one replacement, and the status names them', (t) => {
  for (const isHotfix of [false, true]) {
    const { fleet, release, started } = inOutage(isHotfix ? 4 * HOUR : 12 * HOUR, { isHotfix })
    t.is(started(), 2)
    const { view, conditions } = fleet.nodes.find(
      ({ attempts }) => attempts.length === 0
    )!.decision!
    const gate = conditions.find(({ id }) => id === 'gate')!
    t.alike([view.phase, gate.ok], ['stalled', false])
    const keys = fleet.starters(release).map(({ key }) => key)
    t.alike(new Set(waitOfKind(view.waits, 'unpassed')?.nodes.keys), new Set(keys.map(toZ32)))
    t.ok(keys.every((key) => gate.text.includes(toShortZ32(key))))
  }
})

test('the rollout goes on by itself when the outage ends', (t) => {
  const { fleet, release } = inOutage()
  fleet.isInOutage = () => false
  fleet.run(HOUR)
  t.alike([fleet.running(release), fleet.phases(release)], [5, ['completed']])
})

test('a widen admits a further step at once, and widen --all every node', (t) => {
  for (const isHeld of [true, false]) {
    const { fleet, release, started } = inOutage(0)
    fleet.run(3 * HOUR, () => isHeld && fleet.phases(release).join() === 'hold')
    t.is(started(), 2)
    fleet.control(release, { action: 'widen', stage: 1 })
    fleet.run(2 * MINUTE)
    t.is(started(), 3)
    fleet.run(4 * HOUR)
    t.is(started(), 4)
    fleet.control(release, { action: 'widen', stage: 1, ext: withImmediate([]) })
    fleet.run(5 * MINUTE)
    t.is(started(), 5)
  }
})

test('a resume begins the count again', (t) => {
  const { fleet, release, started } = inOutage()
  for (const node of fleet.starters(release)) node.off = true
  fleet.control(release, { action: 'resume', resume: 1 })
  fleet.run(4 * HOUR)
  t.is(started(), 4)
})

test('a member stops counting only if it shuts down in good order while it runs the release', (t) => {
  for (const [how, expected] of [
    ['leaves', 4],
    ['goes back and leaves', 2],
    ['vanishes', 2]
  ] as const) {
    const { fleet, release, started } = inOutage(0, { nodes: 7 })
    for (let count = 0; count < 2; count++) {
      const canary = nextCanary(fleet, release)
      if (how === 'goes back and leaves') canary.running = fleet.first
      if (how === 'vanishes') canary.off = true
      else fleet.leave(canary)
      // Otherwise the silence of two canaries alone would halt the release.
      if (count === 0) fleet.nodes.findLast(({ attempts }) => attempts.length === 0)!.off = true
    }
    fleet.run(HOUR)
    const { view } = fleet.nodes.find(({ off }) => !off)!.decision!
    t.is(view.phase === 'stalled', expected === 2, how)
    fleet.run(3 * HOUR)
    t.is(started(), expected, how)
  }
})

test('a shutdown in good order is remembered after its presence record has expired', (t) => {
  const { fleet, release, started } = inOutage(0, { nodes: 3 })
  fleet.leave(nextCanary(fleet, release))
  fleet.leave(nextCanary(fleet, release))
  const last = fleet.nodes.find(({ off }) => !off)!
  last.self = { hold: true }
  fleet.run(MINUTE)
  last.off = true
  fleet.run(DAY + HOUR)
  Object.assign(last, { off: false, self: {} })
  t.is(started(), 2)
  fleet.run(10 * MINUTE)
  t.alike([fleet.pool.presence.size, started()], [1, 3])
})

test('members that still wait for their handovers do not count', (t) => {
  const { fleet, release, started } = inOutage(0, { nodes: 3 })
  fleet.isInOutage = () => false
  fleet.run(4 * HOUR, () => {
    if (started() < 3) for (const node of fleet.starters(release)) node.busyUntilMs = Infinity
    return fleet.running(release) > 0
  })
  t.alike([started(), fleet.running(release)], [3, 1])
})

test('the pass of a replacement ends the count of its step', (t) => {
  const { fleet, release } = inOutage(0, { nodes: 6, plan: { plan: 'small' } })
  fleet.isInOutage = () => false
  for (let step = 0; step < 2; step++) {
    nextCanary(fleet, release).off = true
    nextCanary(fleet, release)
  }
  fleet.run(4 * HOUR)
  t.alike([fleet.running(release), fleet.phases(release)], [6, ['completed']])
})

test('a later step is limited too', (t) => {
  const { fleet, release, started } = inOutage(0, { nodes: 8 })
  const first = nextCanary(fleet, release)
  fleet.isInOutage = (node) => node !== first
  fleet.run(5 * HOUR)
  t.is(started(), 1 + 2 + 1)
})

test('apply --now, a rollback and the members on a fixed release are not limited', (t) => {
  const { fleet, release, started } = inOutage()
  fleet.nodes.find(({ attempts }) => attempts.length === 0)!.self = { appliedNow: [release] }
  fleet.wake()
  fleet.run(MINUTE)
  t.is(started(), 3)
  const fix = fleet.release(3, fleet.plan(), { fixes: release, artifacts: [makeArtifact(3)] })
  fleet.run(4 * HOUR)
  t.alike(
    ...([fix, release].map((id) => fleet.starters(id).map(({ index }) => index)) as [
      number[],
      number[]
    ])
  )
  const rollback = fleet.release(4, withoutStages(fleet.plan()), { supersedes: fix })
  fleet.run(4 * HOUR)
  t.is(fleet.starters(rollback).length, 5)
})

test('in an open network, silence expires', (t) => {
  t.is(inOutage(5 * HOUR, { open: true }).started(), 5)
})

test('a staged plan reaches its first stage and one replacement', (t) => {
  const plan = { ...quickPlanFile, stages: stagesOf([10, 60, 100], '8m') }
  const { fleet, release, started } = inOutage(2 * HOUR, { nodes: 6, plan })
  const canaries = fleet.pool.reporters(toHex(release)).filter(({ arm }) => arm === 'canary')
  const stages = canaries.map(({ stage }) => stage)
  t.is(stages.filter((stage) => stage > Math.min(...stages)).length, 1)
  t.ok(started() === stages.length && started() < 6)
  t.ok(waitOfKind(fleet.nodes[0]!.decision!.view.waits, 'unpassed'))
  fleet.isInOutage = () => false
  fleet.run(4 * HOUR, () => fleet.phases(release).join() === 'completed')
  t.alike(fleet.phases(release), ['completed'])
})

test('of the members whose turns come at the same moment, one replaces a silent stage', (t) => {
  const plan = { ...quickPlanFile, jitter: 0, stages: stagesOf([10, 60, 100], '8m') }
  for (const nodes of [8, 12]) {
    const { fleet, release, started } = inOutage(5 * MINUTE, { nodes, plan })
    delayGossip(fleet)
    const first = started()
    fleet.run(2 * HOUR)
    t.is(started(), first + 1, `${nodes} nodes`)
    fleet.isInOutage = () => false
    fleet.run(4 * HOUR, () => fleet.phases(release).join() === 'completed')
    t.alike(fleet.phases(release), ['completed'])
  }
})
