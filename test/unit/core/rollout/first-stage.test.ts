/** Tests the slower default of a network of independent operators. */
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { defaultLimit } from '../../../../lib/core/cutover/guard/group-count.ts'
import { firstStageOf } from '../../../../lib/core/records/authority/pace-extension.ts'
import { privacyExtension } from '../../../../lib/core/records/authority/privacy.ts'
import { expectedDuration } from '../../../../lib/core/rollout/plan/duration.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { emptyMemory } from '../../../../lib/core/rollout/state/memory.ts'
import { withDefaultPace } from '../../../../lib/publisher/drafts/read-plan.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'
import type { SimulatedFleetOptions } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeTrust, type TrustSpec } from '../../../support/core/statements.ts'

const planOf = (
  nodes: number,
  {
    file = {},
    trust = {},
    isIntermittent = false
  }: { file?: object; trust?: TrustSpec; isIntermittent?: boolean } = {}
) => withDefaultPace(makeTrust(trust), readPolicyFile(file, { nodes, isIntermittent })).policy

const fleetOf = (options: SimulatedFleetOptions, isIntermittent = false): MeasuringFleet =>
  new MeasuringFleet(options, planOf(options.nodes, { isIntermittent }))

/** The minutes from the first node's start to the first start beyond its stage. */
function firstStageMinutes(fleet: MeasuringFleet): number {
  fleet.advance(HOUR, () => fleet.upgraded.length > 0)
  const firstMs = fleet.nowMs
  fleet.advance(10 * MINUTE)
  const first = fleet.upgraded.length
  fleet.advance(DAY, () => fleet.upgraded.length > first)
  return (fleet.nowMs - firstMs) / MINUTE
}

const isSlow = (options: Parameters<typeof planOf>[1]): boolean =>
  firstStageOf(planOf(6, options)) === HOUR

test('only a public or open network with several signers gets the slower default', (t) => {
  t.ok(isSlow({}) && isSlow({ trust: { membership: 'open' } }))
  t.absent(isSlow({ trust: { ext: [privacyExtension([])] } }))
  t.absent(isSlow({ trust: { roles: { release: { members: [1, 2], threshold: 1 } } } }))
})

test('a plan file keeps the slower default, unless it chooses a pace', (t) => {
  t.ok(isSlow({ file: { followerSpread: '1d' } }))
  const checkpoints = ['1m', '2m', '3m', '4m', '5m']
  for (const file of [{ plan: 'auto' }, { jitter: 0 }, { gate: { checkpoints } }])
    t.absent(isSlow({ file }))
})

const fleets: Record<string, () => MeasuringFleet> = {
  'a queue': () => fleetOf({ nodes: 6 }),
  'an open queue': () => fleetOf({ nodes: 4, open: true }),
  stages: () => fleetOf({ nodes: 60 }),
  'an intermittent plan': () => fleetOf({ nodes: 10 }, true)
}

for (const [name, create] of Object.entries(fleets)) {
  test(`${name}: the first stage takes an hour, and then the rollout completes`, (t) => {
    const fleet = create()
    const minutes = firstStageMinutes(fleet)
    t.ok(minutes >= 60 && minutes < 70, `${minutes} minutes`)
    fleet.until('completed')
    t.is(fleet.phases, 'completed')
  })
}

test('the estimate includes the hour, and the view names the wait', (t) => {
  const fleet = fleetOf({ nodes: 6 })
  fleet.advance(30 * MINUTE)
  t.alike([fleet.phases, fleet.nodes[0]?.decision?.view.next?.kind], ['filling', 'first-stage'])
  const [slow, auto] = [planOf(6), planOf(6, { file: { plan: 'auto' } })]
  t.is(expectedDuration(slow).withTrafficMs - expectedDuration(auto).withTrafficMs, HOUR)
  const added = fleet.until('completed') - new MeasuringFleet({ nodes: 6 }, auto).until('completed')
  t.ok(Math.abs(added - 60) < 2, `${added} minutes`)
})

test('a single member is observed before the rollout completes for its followers', (t) => {
  t.ok(fleetOf({ nodes: 1 }).until('completed') > 60)
})

test('a node that has lost its memory does not begin the hour again', (t) => {
  const fleet = fleetOf({ nodes: 3 })
  fleet.advance(50 * MINUTE)
  for (const node of fleet.nodes) if (node.attempts.length === 0) node.memory = emptyMemory
  t.ok(fleet.until('completed') < 75)
})

test('a widen ends the hour', (t) => {
  const fleet = fleetOf({ nodes: 6 })
  fleet.advance(20 * MINUTE)
  fleet.control(fleet.id, { action: 'widen', stage: 1 })
  t.ok(fleet.until('completed') < 35)
})

test('a failure within the hour reaches no other node', (t) => {
  const fleet = fleetOf({ nodes: 6 })
  fleet.advance(55 * MINUTE)
  fleet.fail(fleet.upgraded[0], 2)
  fleet.until('halted')
  t.alike([fleet.phases, fleet.upgraded.length], ['halted', 1])
})

test('from four members on, the default stops fewer than a third', (t) => {
  const limits = [3, 4, 6, 7, 9, 10].map((members) => defaultLimit(members, true))
  t.alike(limits, [1, 1, 1, 2, 2, 3])
})
