/** Tests that a follower starts a release only after a member has passed it, in every plan. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import {
  withImmediate,
  withTesters
} from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { asHotfix, withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan, withFixes } from '../../../../lib/core/rollout/plan/presets.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { FollowedFleet } from '../../../support/core/rollout/followed-fleet.ts'
import { makeArtifact } from '../../../support/core/statements.ts'

const intermittent = compilePlan('intermittent', { nodes: 3 })
const oneStage = { stages: [{ share: 100, bake: '1h' }] }
const plans: Record<string, Policy> = {
  'an intermittent hotfix': asHotfix(intermittent),
  'one intermittent stage': readPolicyFile(oneStage, { nodes: 3, isIntermittent: true }).policy,
  'an intermittent plan': intermittent,
  'a hotfix in turns': asHotfix(compilePlan('urgent', { nodes: 3 })),
  'a hotfix in stages': asHotfix(compilePlan('urgent', { nodes: 60 }))
}
const ofTesters = (plan: Policy): Policy => ({ ...plan, ext: withTesters(plan.ext) })

/** Publishes a release after the members have been off for `offMs`. */
function release(plan: Policy, offMs: number, { fixes = false } = {}) {
  const fleet = new FollowedFleet(3)
  for (const node of fleet.members.nodes) node.off = true
  fleet.run(offMs)
  const fields = { artifacts: [makeArtifact(2)], ...(fixes && { fixes: fleet.first }) }
  const id = fleet.members.release(2, plan, fields)
  const startsWithin = (ms: number): number => {
    fleet.wake()
    fleet.run(ms)
    return fleet.starts.filter((start) => start.release === toHex(id)).length
  }
  return { fleet, id, startsWithin }
}

for (const [name, plan] of Object.entries(plans)) {
  test(`${name}: followers wait for members that are off, until widen --all`, (t) => {
    for (const [signed, offMs] of [
      [plan, MINUTE],
      [ofTesters(plan), 3 * DAY]
    ] as const) {
      const { fleet, id, startsWithin } = release(signed, offMs)
      t.is(startsWithin(HOUR), 0)
      const stage = plan.plan.stages.length
      fleet.members.control(id, { action: 'widen', stage, ext: withImmediate([]) })
      t.is(startsWithin(10 * MINUTE), 3)
    }
  })
}

test('a hotfix says that it waits for a tester, and one pass frees the followers', (t) => {
  const { fleet, startsWithin } = release(ofTesters(asHotfix(intermittent)), DAY)
  startsWithin(HOUR)
  t.is(fleet.followers[0]?.decision?.view.next?.kind, 'tester')
  fleet.members.nodes[0]!.off = false
  fleet.members.run(2 * MINUTE)
  t.is(startsWithin(MINUTE), 3)
})

test('a rollback, a fix and a channel without members need no pass', (t) => {
  t.is(release(ofTesters(withoutStages(intermittent)), MINUTE).startsWithin(MINUTE), 3)
  t.is(release(asHotfix(intermittent), 3 * DAY).startsWithin(MINUTE), 3)
  const fix = withFixes(intermittent)
  const stages = fix.plan.stages.slice(1)
  const atOnce = ofTesters({ ...fix, plan: { ...fix.plan, stages } })
  t.is(release(atOnce, MINUTE, { fixes: true }).startsWithin(MINUTE), 3)
})
