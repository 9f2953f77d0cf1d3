/** What completes a rollout, and what does not. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { inServiceExtension } from '../../../../lib/core/records/authority/release-extensions.ts'
import { withImmediate } from '../../../../lib/core/records/authority/pace-extension.ts'
import { releaseInService } from '../../../../lib/core/rollout/outcome/in-service.ts'
import { findProof } from '../../../../lib/core/rollout/outcome/proof.ts'
import type { DecideInput } from '../../../../lib/core/rollout/state/input.ts'
import { channelReleases } from '../../../../lib/core/rollout/state/release-facts.ts'
import { PresentFleet } from '../../../support/core/rollout/present-fleet.ts'
import type { SimulatedNode } from '../../../support/core/rollout/simulated-fleet.ts'

function proofOf(fleet: PresentFleet, release: Bytes, change = (input: DecideInput) => input) {
  const releases = channelReleases(fleet.trustState, 'stable')
  const facts = releases.find(({ hex }) => hex === toHex(release))!
  return findProof(change(fleet.inputOf(fleet.nodes[0]!)), facts)
}

function applyNow(fleet: PresentFleet, nodes: readonly SimulatedNode[], release: Bytes): void {
  for (const node of nodes) node.self = { ...node.self, appliedNow: [release] }
  fleet.wake()
}

const atMirror = (input: DecideInput): DecideInput => ({
  ...input,
  self: { ...input.self, hasMirror: true },
  network: { ...input.network, peers: 0 }
})

const fleets = [
  [1, 'auto'],
  [3, 'auto'],
  [3, 'small'],
  [12, 'short']
] as const

test('after apply --now on every member, the rollout completes once the release has passed', (t) => {
  for (const open of [false, true])
    for (const [nodes, plan] of fleets) {
      const fleet = new PresentFleet({ nodes, open })
      const release = fleet.release(2, fleet.plan({ plan }))
      const name = `${nodes} nodes, ${plan}${open ? ', open' : ''}`
      applyNow(fleet, fleet.nodes, release)
      fleet.run(4 * MINUTE)
      t.alike([fleet.running(release), proofOf(fleet, release)], [nodes, null], name)
      t.absent(fleet.phases(release).includes('completed'), name)
      fleet.run(70 * MINUTE)
      t.alike([fleet.phases(release), proofOf(fleet, release)], [['completed'], 'successes'], name)
    }
})

test('neither time nor widen --all completes a release that has no result', (t) => {
  const fleet = new PresentFleet({ nodes: 2 })
  fleet.isInOutage = () => true
  const release = fleet.release(2, fleet.plan())
  applyNow(fleet, fleet.nodes, release)
  fleet.run(MINUTE)
  fleet.control(release, { action: 'widen', stage: 1, ext: withImmediate([]) })
  fleet.run(2 * DAY)
  t.absent(fleet.phases(release).includes('completed'))
  fleet.isInOutage = () => false
  fleet.run(HOUR)
  t.alike(fleet.phases(release), ['completed'])
})

test('a failure after apply --now counts only if no member is left to take a turn', (t) => {
  for (const level of ['stage', 'auto'] as const) {
    const fleet = new PresentFleet({
      nodes: 3,
      behaves: ({ index }) => (index === 0 ? 'crash' : 'good')
    })
    for (const node of fleet.nodes) node.self = { level }
    fleet.run(HOUR)
    const release = fleet.release(2, fleet.plan())
    applyNow(fleet, fleet.nodes.slice(0, 1), release)
    fleet.run(HOUR)
    t.alike(fleet.phases(release), [level === 'stage' ? 'halted' : 'completed'], level)
  }
})

test('after a success, apply --now on the other members still ends the rollout at once', (t) => {
  const fleet = new PresentFleet({ nodes: 4 })
  const release = fleet.release(2, fleet.plan())
  fleet.run(HOUR, () => proofOf(fleet, release) !== null)
  applyNow(fleet, fleet.nodes, release)
  fleet.run(MINUTE)
  t.alike(fleet.phases(release), ['completed'])
})

test('a member that reboots after apply --now does not give way to another', (t) => {
  const fleet = new PresentFleet({ nodes: 2 })
  const release = fleet.release(2, fleet.plan())
  applyNow(fleet, fleet.nodes, release)
  fleet.run(2 * MINUTE)
  // The daemon forgets the command once the release is installed.
  const { self, node, ...input } = fleet.inputOf(fleet.nodes[0]!)
  const booted = { self: { ...self, appliedNow: [] }, node: { ...node, bootedMs: fleet.nowMs } }
  t.is(fleet.pool.aggregate(toHex(release)).n, 2)
  t.absent(fleet.decide({ ...input, ...booted }).hasOtherCanary)
})

test('a release that was applied while it was queued is not in service', (t) => {
  const fleet = new PresentFleet({ nodes: 1 })
  fleet.isInOutage = () => true
  fleet.release(2, fleet.plan())
  fleet.run(2 * MINUTE)
  const queued = fleet.release(3, fleet.plan())
  applyNow(fleet, fleet.nodes, queued)
  fleet.run(MINUTE)
  t.is(fleet.running(queued), 1)
  t.not(releaseInService(fleet, 'stable')?.hex, toHex(queued))
})

test('first installs on every member complete a release', (t) => {
  const fleet = new PresentFleet({ nodes: 2 })
  const release = fleet.release(2, fleet.plan())
  fleet.installed(release)
  t.is(proofOf(fleet, release), 'first-installs')
  fleet.run(4 * MINUTE)
  t.alike([fleet.phases(release), proofOf(fleet, release)], [['completed'], 'verdicts'])
  t.is(proofOf(fleet, release, atMirror), 'mirror')
})

test('the first release, a later statement and a week in an open network are proof', (t) => {
  for (const open of [false, true]) {
    const fleet = new PresentFleet({ nodes: 1, open })
    const release = fleet.release(2, fleet.plan())
    t.alike([proofOf(fleet, fleet.first), proofOf(fleet, release)], ['first-release', null])
    fleet.nowMs += 8 * DAY
    t.is(proofOf(fleet, release), open ? 'open-week' : null)
    fleet.release(3, fleet.plan(), {
      ext: inServiceExtension({ completed: [release], halted: [] })
    })
    t.is(proofOf(fleet, release), 'named')
  }
})
