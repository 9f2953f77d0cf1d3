// A plan can stratify the fleet by labels, so that arms are compared within each stratum.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { rolloutsOf } from '../../../../lib/core/evidence/rollouts.ts'
import { strataOf, withStrata } from '../../../../lib/core/records/authority/policy-extensions.ts'
import { quickPlan, quickPlanFile } from '../../../support/core/rollout/quick-plan.ts'
import { checkPolicy } from '../../../../lib/core/rollout/plan/validate-policy.ts'
import { longTimeout } from '../../../support/publisher/simulation.ts'
import { makeArtifact } from '../../../support/core/statements.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

function read(strata: unknown, overrides: object = {}) {
  return quickPlan(60, { gate: { ...quickPlanFile.gate, strata }, ...overrides })
}

function errorMessage(fn: () => unknown): string {
  try {
    fn()
  } catch (error) {
    if (isOtaError(error, 'POLICY_INVALID')) return error.message
    throw error
  }
  return 'taken'
}

test('strata are signed as label selectors, and invalid ones are rejected', (t) => {
  const policy = read(['site = a', ' rack in (1, 2) '])
  t.alike(strataOf(policy.ext), ['site = a', 'rack in (1, 2)'])
  t.is(strataOf(read([]).ext), 'none')
  t.is(toHex(withStrata([], ['a = b'])[0]!.bytes), '010561203d2062')
  t.alike(withStrata(policy.ext, []), [])
  t.ok(errorMessage(() => read(['site'])).includes('gate.strata[0]'))
  t.ok(errorMessage(() => read(['a = b', 'a = b'])).includes('duplicate selector'))
  t.ok(
    errorMessage(() => read(Array.from({ length: 8 }, (_, i) => `a = ${i}`))).includes('at most 7')
  )
  t.ok(errorMessage(() => read(['a = b'], { plan: 'small', stages: [] })).includes('plan small'))
  const odd = { ...policy, ext: withStrata([], ['site ~ a']) }
  t.ok(errorMessage(() => checkPolicy(odd)).includes('gate.strata'), 'nodes reject it too')
  const broken = { ...policy, ext: [{ tag: 3, bytes: Uint8Array.of(9, 9) }] }
  t.ok(errorMessage(() => checkPolicy(broken)).includes('gate.strata'))
})

test('each stratum is counted separately, with unlabelled nodes in their own', longTimeout, (t) => {
  const fleet = new SimulatedFleet({ nodes: 60, latencyMs: 10_000 })
  fleet.installed(fleet.release(1, read([])))
  for (const node of fleet.nodes) {
    const site = ['a', 'b', 'c'][node.index % 3]
    node.self = { labels: site === 'c' ? {} : { site: site ?? '' } }
  }
  fleet.run(MINUTE)
  const release = fleet.release(2, read(['site = a', 'site = b']))
  fleet.run(30 * MINUTE)
  const { strata } = fleet.pool.aggregate(toHex(release))
  t.alike(
    strata.map(({ stratum }) => stratum >> 4),
    [0, 1, 2]
  )
  t.ok(strata.every(({ n }) => n >= 10 && n <= 20))
  const enrolled = fleet.published.flatMap(({ node, draft: { body } }) =>
    body.tag === 'enrol' ? [{ node, part: body.enrol.stratum >> 4 }] : []
  )
  t.ok(enrolled.every(({ node, part }) => part === (node % 3 === 2 ? 0 : 1 + (node % 3))))
})

function strataFor(platforms: number): number | undefined {
  const fleet = new SimulatedFleet({ nodes: 1 })
  const artifacts = Array.from({ length: platforms }, (_, i) => makeArtifact(i + 1, `os-${i}`))
  const id = fleet.release(1, read(['a = 1', 'a = 2', 'a = 3']), { artifacts })
  return rolloutsOf(fleet.trustState).get(toHex(id))?.strata.length
}

test('label strata are dropped if they do not fit in four bits with the platforms', (t) => {
  t.alike([1, 4, 5].map(strataFor), [3, 3, 0])
})
