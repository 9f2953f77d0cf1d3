/** A queued release takes over the state of the release that is rolling out. */
import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { fromZ32 } from '../../../../lib/core/trust/z32.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { reviewRelease } from '../../../../lib/publisher/review/review.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { findStoredRelease } from '../../../../lib/core/trust/state/derive-state.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeRelease } from '../../../support/core/statements.ts'

useFastKeyDerivation()

test('the review of a queued release checks the state that nodes will have by then', async (t) => {
  const signers = await InProcessSigners.solo(t)
  const publisher = openContext(signers.person('a').home, {})
  /** The home keeps the `ota.json` of what it has released. */
  const pack = async (schema: number, from: readonly number[]): Promise<Release['artifacts']> => {
    const state = { class: 'snapshot', schema, from, kinds: { rows: { is: 'durable' } } }
    const hooks = { check: { run: ['node', 'check.js'] }, migrate: { run: ['node', 'up.js'] } }
    signers.writeBuild('build', `${schema}.0.0`, { state, ...hooks })
    const { release } = await signers.must('a', 'release', 'file:build', '--alone')
    const { trustState } = await requireAuthority(publisher)
    return findStoredRelease(trustState, fromZ32(String(release)))!.body.artifacts
  }
  const trees = [await pack(1, [1]), await pack(2, [1, 2]), await pack(3, [2, 3])]
  const skipping = await pack(4, [1, 4])
  const fleet = new SimulatedFleet({ nodes: 3 })
  const policy = compilePlan('auto', { nodes: 3 })
  fleet.installed(fleet.release(1, policy, { artifacts: trees[0]! }))
  fleet.run(MINUTE)
  const live = fleet.release(2, policy, { artifacts: trees[1]! })
  fleet.run(2 * MINUTE)
  const review = async (fields: Partial<Release>) => {
    const { trustState, pool } = fleet
    const clock = { ...publisher.clock, wallMs: () => fleet.nowMs }
    const release = makeRelease(fleet.network.id, { seq: 3, policy, ...fields })
    const local = { trust: null, builds: [], localPlatform: 'linux-x64', remember: false }
    const options = { trustState, pool, ...local }
    const [artifact] = (await reviewRelease({ ...publisher, clock }, release, options)).artifacts
    return [artifact!.stateFaults, artifact!.needsAwaited === true]
  }
  t.alike(await review({ artifacts: trees[2]! }), [[], true], 'it follows the live release')
  t.alike(await review({ artifacts: skipping }), [
    ['state schema 2 is not listed in state.from (1, 4)'],
    false
  ])
  t.alike(await review({ artifacts: trees[2]!, supersedes: live }), [
    ['state schema 1 is not listed in state.from (2, 3)'],
    false
  ])
})
