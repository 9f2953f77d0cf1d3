// A plan may divide a fleet by labels: each part is compared with itself.
import test from 'brittle'
import { toHex } from '../../lib/base/bytes.ts'
import { isOtaError } from '../../lib/base/errors.ts'
import { MINUTE } from '../../lib/base/units.ts'
import { rolloutsOf } from '../../lib/crowd/rollouts.ts'
import { strataOf, withStrata } from '../../lib/records/authority/strata.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { checkPolicy } from '../../lib/rollout/plan/policy.ts'
import { patient } from '../sim/fleets.ts'
import { makeArtifact } from '../tools/people.ts'
import { World } from './world.ts'

const swift = {
  plan: 'custom',
  stages: [25, 50, 100].map((share) => ({ share, bake: '8m' })),
  prefetch: '1m',
  shadow: { policy: 'off' },
  deadlines: { migrate: '10s', start: '10s', shadow: '10s' }
}
const gate = { settle: '5s', checkpoints: ['1m', '3m', '10m', '30m', '60m'] }

function read(strata: unknown, more: object = {}) {
  return readPolicyFile({ ...swift, gate: { ...gate, strata }, ...more }, { nodes: 60 }).policy
}

function pathOf(act: () => unknown): string {
  try {
    act()
  } catch (error) {
    if (isOtaError(error, 'POLICY_INVALID')) return error.message
    throw error
  }
  return 'taken'
}

test('strata are tests of labels, signed as they are written; anything else is refused', (t) => {
  const policy = read(['site = a', ' rack in (1, 2) '])
  t.alike(strataOf(policy.ext), ['site = a', 'rack in (1, 2)'])
  t.is(strataOf(read([]).ext), 'none')
  t.is(toHex(withStrata([], ['a = b'])[0]!.bytes), '010561203d2062')
  t.alike(withStrata(policy.ext, []), [])
  t.ok(pathOf(() => read(['site'])).includes('gate.strata[0]'))
  t.ok(pathOf(() => read(['a = b', 'a = b'])).includes('two are the same'))
  t.ok(pathOf(() => read(Array.from({ length: 8 }, (_, i) => `a = ${i}`))).includes('at most 7'))
  t.ok(pathOf(() => read(['a = b'], { plan: 'small', stages: [] })).includes('plan small'))
  const odd = { ...policy, ext: withStrata([], ['site ~ a']) }
  t.ok(pathOf(() => checkPolicy(odd)).includes('gate.strata'), 'a node that meets it holds')
  const broken = { ...policy, ext: [{ tag: 3, bytes: Uint8Array.of(9, 9) }] }
  t.ok(pathOf(() => checkPolicy(broken)).includes('gate.strata'))
})

test('nodes of a label are counted apart, and those without one together', patient, (t) => {
  const world = new World({ nodes: 60, latencyMs: 10_000 })
  world.installed(world.release(1, read([])))
  for (const node of world.nodes) {
    const site = ['a', 'b', 'c'][node.index % 3]
    node.self = { labels: site === 'c' ? {} : { site: site ?? '' } }
  }
  world.run(MINUTE)
  const release = world.release(2, read(['site = a', 'site = b']))
  world.run(30 * MINUTE)
  const { strata } = world.pool.fold(toHex(release))
  t.alike(
    strata.map(({ stratum }) => stratum >> 4),
    [0, 1, 2]
  )
  t.ok(strata.every(({ n }) => n >= 10 && n <= 20))
  const enrolled = world.said.flatMap(({ node, draft: { body } }) =>
    body.tag === 'enrol' ? [{ node, part: body.enrol.stratum >> 4 }] : []
  )
  t.ok(enrolled.every(({ node, part }) => part === (node % 3 === 2 ? 0 : 1 + (node % 3))))
})

function strataFor(platforms: number): number | undefined {
  const world = new World({ nodes: 1 })
  const artifacts = Array.from({ length: platforms }, (_, i) => makeArtifact(i + 1, `os-${i}`))
  const id = world.release(1, read(['a = 1', 'a = 2', 'a = 3']), { artifacts })
  return rolloutsOf(world.believed).get(toHex(id))?.strata.length
}

test('platforms and labels share four bits; where they do not fit, platforms stay', (t) => {
  t.alike([1, 4, 5].map(strataFor), [3, 3, 0])
})
