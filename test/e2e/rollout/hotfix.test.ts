// `release --now`, and a `widen --all` that outlasts a resume.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { inServiceExtension } from '../../../lib/core/records/authority/release-extensions.ts'
import { withImmediate } from '../../../lib/core/records/authority/pace-extension.ts'
import { asHotfix, withoutStages } from '../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { channelReleases } from '../../../lib/core/rollout/state/release-facts.ts'
import { SimulatedFleet, type Behaviour } from '../../support/core/rollout/simulated-fleet.ts'

/** The last has a staged plan. */
const sizes = [4, 51]

/** Release 2 runs on its first node, and release 3 is queued behind it. */
function busyFleet(nodes: number, hotfixBehaves: Behaviour = 'good') {
  const earlier: string[] = []
  const fleet = new SimulatedFleet({
    nodes,
    behaves: (_, release) => (earlier.includes(release) ? 'good' : hotfixBehaves)
  })
  const policy = compilePlan('auto', { nodes })
  fleet.installFirst(policy, 2 * MINUTE)
  const live = fleet.release(2, policy)
  earlier.push(toHex(live))
  fleet.run(HOUR, () => fleet.running(live) > 0)
  const queued = fleet.release(3, policy)
  earlier.push(toHex(queued))
  const tried = (release: Bytes): number =>
    fleet.nodes.filter(({ attempts }) => attempts.includes(toHex(release))).length
  const hotfix = (seq = 4, fields = {}) =>
    fleet.release(seq, asHotfix(compilePlan('urgent', { nodes })), fields)
  return { fleet, live, queued, tried, hotfix }
}

test('a hotfix replaces the live and the queued release, one node first', (t) => {
  for (const nodes of sizes) {
    const { fleet, queued, tried, hotfix } = busyFleet(nodes)
    const [release, startMs] = [hotfix(), fleet.nowMs]
    fleet.run(MINUTE, () => fleet.running(release) > 0)
    fleet.run(14 * SECOND)
    t.is(tried(release), 1, `of ${nodes} nodes, one is alone for 15 seconds`)
    fleet.run(HOUR, () => fleet.running(release) === nodes)
    const seconds = (fleet.nowMs - startMs) / SECOND
    t.ok(seconds <= 80, `everywhere after ${seconds} s`)
    t.is(tried(queued), 0)
  }
})

test('a hotfix that crashes, at once or after seconds, stops at its first node', (t) => {
  for (const nodes of sizes) {
    for (const behaviour of ['crash', 'late'] as const) {
      const { fleet, tried, hotfix } = busyFleet(nodes, behaviour)
      const release = hotfix()
      const isHalted = () => fleet.nodes.every(({ decision }) => decision?.halted.length === 1)
      fleet.run(2 * MINUTE, isHalted)
      t.alike([isHalted(), tried(release)], [true, 1], `${nodes} nodes, ${behaviour}`)
    }
  }
})

/** A fleet that has just been set up, or was off for so long that its census has expired. */
function uncountedFleets(hotfixBehaves: Behaviour, hurry = asHotfix) {
  return [2, 3, 4, 5, 8].flatMap((nodes) =>
    [5, 15, 30, 45].flatMap((seconds) =>
      [0, 5 * HOUR].map((offMs) => {
        const fleet = new SimulatedFleet({ nodes, behaves: () => hotfixBehaves })
        fleet.installFirst(compilePlan('auto', { nodes }), offMs ? 2 * MINUTE : seconds * SECOND)
        if (offMs > 0) {
          fleet.nowMs += offMs
          for (const node of fleet.nodes) fleet.step(node)
          fleet.wake()
          fleet.run(seconds * SECOND)
        }
        const release = fleet.release(2, hurry(compilePlan('urgent', { nodes })))
        return { fleet, release, label: `${nodes} nodes, ${seconds} s after ${offMs} ms off` }
      })
    )
  )
}

test('a hotfix or rollback completes only with the nodes that have just started', (t) => {
  const fleets = [asHotfix, withoutStages].flatMap((hurry) => uncountedFleets('good', hurry))
  for (const { fleet, release, label } of fleets) {
    const isComplete = () =>
      fleet.nodes.some(({ decision }) => decision?.completed.map(toHex).includes(toHex(release)))
    fleet.run(5 * MINUTE, isComplete)
    t.alike([isComplete(), fleet.running(release)], [true, fleet.nodes.length], label)
  }
})

test('a hotfix that crashes reaches only one of the nodes that have just started', (t) => {
  for (const { fleet, release, label } of uncountedFleets('crash')) {
    fleet.run(5 * MINUTE)
    t.is(fleet.nodes.filter(({ attempts }) => attempts.includes(toHex(release))).length, 1, label)
  }
})

test('a hotfix leaves the outcomes that its author knew as they are', (t) => {
  const { fleet, live, queued, hotfix } = busyFleet(3)
  fleet.release(4, compilePlan('auto', { nodes: 3 }))
  hotfix(5, { ext: inServiceExtension({ completed: [live], halted: [queued] }) })
  t.alike(
    channelReleases(fleet.trustState, 'stable').map(({ superseded }) => superseded),
    [false, false, false, true, false]
  )
})

test('widen --all applies after a resume, whether it came before or during the pause', (t) => {
  for (const nodes of sizes) {
    for (const isDuringPause of [true, false]) {
      const { fleet, live } = busyFleet(nodes)
      const stage = compilePlan('auto', { nodes }).plan.stages.length
      const widen = () => fleet.control(live, { action: 'widen', stage, ext: withImmediate([]) })
      if (!isDuringPause) widen()
      const pause = fleet.control(live, { action: 'pause' })
      if (isDuringPause) widen()
      fleet.run(MINUTE)
      t.ok(fleet.running(live) < nodes, 'the pause holds')
      fleet.control(live, { action: 'resume', resume: 1, lifts: [pause] })
      fleet.run(90 * SECOND, () => fleet.running(live) === nodes)
      t.is(fleet.running(live), nodes, `${nodes} nodes`)
    }
  }
})
