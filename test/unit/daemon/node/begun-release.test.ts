import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { missedStartMs } from '../../../../lib/daemon/node/analysis/begun-release.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

/** Runs until a canary has enrolled. `after` gives what an absent node concludes some time later. */
function enrolled(open: boolean) {
  const fleet = new SimulatedFleet({ nodes: 4, open })
  const policy = compilePlan('auto', { nodes: 4 })
  fleet.installFirst(policy, 60 * MINUTE)
  const release = fleet.release(2, policy)
  const canary = () => fleet.nodes.find(({ goingTo }) => goingTo !== null)
  fleet.published = []
  fleet.run(60 * MINUTE, () => canary() !== undefined)
  const { atMs } = fleet.published.find(({ draft }) => draft.body.tag === 'enrol')!
  const after = (ms: number, nodeKey = new Uint8Array(32) as Uint8Array): number => {
    const { pool, trustState } = fleet
    const sources = { pool, trustState, nodeKey, persisted: { attempts: {}, migration: null } }
    return missedStartMs(toZ32(release), sources, atMs + ms)
  }
  return { after, enrolledMs: atMs - (atMs % SECOND), canaryKey: canary()!.key }
}

test("late news of a release has the date of the first member's enrolment", (t) => {
  const { after, enrolledMs, canaryKey } = enrolled(false)
  t.is(after(30 * MINUTE), enrolledMs)
  t.is(after(4 * MINUTE), Infinity, 'clocks may differ by this much')
  t.is(after(30 * MINUTE, canaryKey), Infinity, 'the canary knows its own start')
  t.is(enrolled(true).after(30 * MINUTE), Infinity, 'a stranger cannot move the date')
})
