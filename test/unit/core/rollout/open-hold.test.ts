/** Tests how long failures hold a rollout in an open network. */
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { withLastingHold } from '../../../../lib/core/records/authority/pace-extension.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'

function crashingFleet(preset: 'small' | 'short', isLasting: boolean): MeasuringFleet {
  const nodes = preset === 'small' ? 4 : 12
  const plan = compilePlan(preset, { nodes })
  const policy = {
    ...plan,
    gate: { ...plan.gate, openHoldMs: HOUR },
    approvals: { ...plan.approvals, shadow: 'off' as const },
    ext: isLasting ? withLastingHold(plan.ext) : plan.ext
  }
  const options = { nodes, open: true, latencyMs: MINUTE, behaves: () => 'crash' as const }
  return new MeasuringFleet(options, policy)
}

for (const preset of ['small', 'short'] as const) {
  test(`under plan ${preset}, failures hold an open network until a widen`, (t) => {
    const fleet = crashingFleet(preset, true)
    fleet.run(9 * DAY)
    const exposed = fleet.upgraded.length
    t.ok(exposed > 0 && exposed <= fleet.nodes.length / 4, `${exposed} tried it`)
    t.is(fleet.phases, 'hold')
    t.ok(fleet.nodes[0]?.decision?.view.reasons.at(-1)?.includes('ota-publish widen'))
    const last = fleet.pool.rollout(Buffer.from(fleet.id).toString('hex'))?.stagePlan.list.length
    fleet.control(fleet.id, { action: 'widen', stage: last ?? 1 })
    fleet.run(DAY)
    t.is(fleet.upgraded.length, fleet.nodes.length)
  })
}

test('a plan that was signed without the extension keeps its time limit', (t) => {
  const fleet = crashingFleet('small', false)
  fleet.run(DAY)
  t.is(fleet.upgraded.length, 4)
})
