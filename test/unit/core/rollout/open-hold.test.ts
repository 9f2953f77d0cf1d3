/** Tests how long failures hold a rollout in an open network. */
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import {
  withLastingBlock,
  withImmediate
} from '../../../../lib/core/records/authority/pace-extension.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import type { Behaviour } from '../../../support/core/rollout/simulated-fleet.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { toShortZ32 } from '../../../../lib/core/trust/z32.ts'
import { headUnder } from '../../../support/core/statements.ts'
import { waitOfKind } from '../../../../lib/core/rollout/state/wait.ts'
import { nextWiden } from '../../../../lib/core/problems/problem.ts'

function crashingFleet(
  preset: 'small' | 'short',
  isLasting: boolean,
  behaves = (): Behaviour => 'crash'
): MeasuringFleet {
  const nodes = preset === 'small' ? 4 : 12
  const plan = compilePlan(preset, { nodes })
  const policy = {
    ...plan,
    gate: { ...plan.gate, openBlockMs: HOUR },
    approvals: { ...plan.approvals, shadow: 'off' as const },
    ext: isLasting ? withLastingBlock(plan.ext) : plan.ext
  }
  const options = { nodes, open: true, latencyMs: MINUTE, behaves }
  return new MeasuringFleet(options, policy)
}

function waysOut({ nodes }: MeasuringFleet) {
  return waitOfKind(nodes[0]?.decision?.view.waits ?? [], 'signers')
}

function widenAsAdvised(fleet: MeasuringFleet): void {
  const { stage, stages, small } = fleet.nodes[0]!.decision!.view
  const advice = nextWiden('', stage, small ? 0 : stages)
  fleet.control(fleet.id, { action: 'widen', stage: 'stage' in advice ? advice.stage : 1 })
}

for (const preset of ['small', 'short'] as const) {
  test(`under plan ${preset}, failures hold an open network until a widen`, (t) => {
    const fleet = crashingFleet(preset, true)
    // Not even the week after which a release counts as completed ends the hold.
    fleet.run(preset === 'small' ? 9 * DAY : 2 * DAY)
    const exposed = fleet.upgraded.length
    t.ok(exposed > 0 && exposed <= fleet.nodes.length / 4, `${exposed} tried it`)
    t.is(fleet.phases, 'hold')
    t.is(waysOut(fleet)?.next, 'widen')

    widenAsAdvised(fleet)
    fleet.run(DAY)
    const more = fleet.upgraded.length - exposed
    t.ok(more > 0 && more <= fleet.nodes.length / 4, `${more} more tried it`)
    t.is(fleet.phases, 'hold', 'a later failure holds it again')

    const stage = fleet.pool.rollout(toHex(fleet.id))!.stagePlan.list.length
    fleet.control(fleet.id, { action: 'widen', stage, ext: withImmediate([]) })
    fleet.run(DAY, () => fleet.upgraded.length === fleet.nodes.length)
    t.is(fleet.upgraded.length, fleet.nodes.length, '--all accepts later failures too')
  })

  test(`under plan ${preset}, one widen lets a good release pass the nodes that failed`, (t) => {
    let behaviour: Behaviour = 'crash'
    const fleet = crashingFleet(preset, true, () => behaviour)
    fleet.run(9 * DAY, () => fleet.phases === 'hold' && waysOut(fleet)?.next === 'widen')
    const failed = fleet.upgraded.length
    behaviour = 'good'
    widenAsAdvised(fleet)
    fleet.run(5 * DAY, () => fleet.phases === 'completed')
    fleet.run(6 * HOUR)
    t.is(fleet.phases, 'completed')
    t.is(fleet.running(fleet.id), fleet.nodes.length - failed)
  })
}

test('a widen from a clock that is ahead accepts no later failure', (t) => {
  const fleet = crashingFleet('small', true)
  fleet.run(HOUR)
  const head = headUnder(1, fleet.network.id, fleet.nowMs + 30 * MINUTE)
  fleet.control(fleet.id, { action: 'widen', stage: 1, head })
  fleet.run(DAY)
  t.is(fleet.upgraded.length, 2)
})

test('the advice names the key to exclude, and repeats earlier exclusions', (t) => {
  const fleet = crashingFleet('small', true)
  fleet.run(HOUR)
  const first = fleet.upgraded[0]!
  t.alike([waysOut(fleet)?.excluded, waysOut(fleet)?.suspect], [[], toShortZ32(first.key)])
  fleet.control(fleet.id, { action: 'resume', resume: 1, exclude: [first.key] })
  fleet.run(HOUR)
  const second = fleet.upgraded.find((node) => node !== first)!
  t.alike(waysOut(fleet)?.excluded, [toShortZ32(first.key)])
  t.is(waysOut(fleet)?.suspect, toShortZ32(second.key))
})

test('a plan that was signed without the extension keeps its time limit', (t) => {
  const fleet = crashingFleet('small', false)
  fleet.run(DAY)
  t.is(fleet.upgraded.length, 4)
})

test('once every node has failed, the advice is a resume, since a widen would start none', (t) => {
  const fleet = crashingFleet('small', true)
  for (const _ of fleet.nodes.slice(1)) {
    fleet.run(HOUR)
    t.is(waysOut(fleet)?.next, 'widen')
    widenAsAdvised(fleet)
  }
  fleet.run(HOUR)
  t.is(fleet.upgraded.length, fleet.nodes.length)
  t.is(waysOut(fleet)?.next, 'retry')
})

test("an operator's rollback that is reported is not called a failure of the release", (t) => {
  const fleet = crashingFleet('small', true, () => 'good')
  fleet.run(HOUR, () => fleet.running(fleet.id) > 0)
  const node = fleet.upgraded[0]!
  node.ownUpgrade = { ...node.ownUpgrade!, state: 'failed', cause: 'taken-back', tries: 2 }
  fleet.run(10 * MINUTE)
  const { waits, failures, rejections } = node.decision!.view
  const { nodes, rejected } = waitOfKind(waits, 'failed')!
  t.alike([nodes.count, rejected.count, failures, rejections], [0, 1, 1, 1])
})
