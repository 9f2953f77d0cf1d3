/** The review says whether a release starts on the members that a stopped one has left broken. */
import test from 'brittle'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { brokenMemberLines } from '../../../../lib/publisher/review/broken-members.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeRelease } from '../../../support/core/statements.ts'

test('the review names the broken members, and suggests --fixes beside an older one', (t) => {
  const fleet = new SimulatedFleet({ nodes: 2 })
  const policy = compilePlan('auto', { nodes: 2 })
  const releases = [fleet.release(1, policy), fleet.release(2, policy)]
  const lines = (fields: Partial<Release> = {}): readonly string[] => {
    const nodes = fleet.nodes.map(({ key, index }) => ({
      key: toZ32(key),
      name: `n${index}`,
      member: true,
      release: toZ32(releases[index]!),
      state: 'running'
    }))
    const { trustState, pool, nowMs } = fleet
    const next = makeRelease(fleet.network.id, { seq: 3, policy, ...fields })
    return brokenMemberLines({ trustState, pool, nowMs, nodes }, next)
  }
  t.alike(lines(), [])
  fleet.control(releases[1]!, { action: 'abort' })
  t.alike(lines(), ['  it goes first to the members that a stopped release has left broken (n1)'])
  t.alike(lines({ fixes: releases[1]! }), [])
})
