/** Whole nodes, some of them without keys, whose reading is a count of their own signatures. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { released, withKeylessFirst } from '../../support/histories/signing-world.ts'

const timeout = 5 * MINUTE

for (const [name, keyless, fleet] of [
  ['a queue', 2, { nodes: 5 }],
  ['a public network', 1, { nodes: 4, network: 'public' }],
  ['stages', 3, { plan: 'staged', nodes: 12 }]
] as const) {
  test(`members without keys vouch for nobody in ${name}`, { timeout }, async (t) => {
    for (const isGood of [false, true]) {
      const world = await withKeylessFirst(keyless, { ...fleet, isGood, gapMs: 3 * MINUTE })
      await world.pass(3 * HOUR)
      const [first] = world.startsMs.keys()
      t.ok(world.fleet.keyless.includes(first!))

      t.is(world.validatorsReached, isGood ? fleet.nodes - keyless : 1)
      t.is(world.mostAtOnce, isGood ? fleet.nodes - keyless : 1)
      if (isGood) t.is((await world.progress()).state, 'completed')
    }
  })
}

test('a rollout waits for a rise for hours, and goes on after a widen', { timeout }, async (t) => {
  const world = await released({ nodes: 3, gapMs: 40 * MINUTE }, 2 * HOUR)
  await world.pass(4 * HOUR)
  const { state, awaited } = await world.progress()
  t.alike([world.validatorsReached, state], [1, 'stalled'])
  t.ok(/waiting for metric work to rise twice \([\d.]+ h so far\)/.test(awaited ?? ''), awaited)
  await world.team.widen()
  await world.pass(HOUR)
  t.is((await world.progress()).state, 'completed')
})

test(
  'validators that are held back do not follow a member without keys',
  { timeout },
  async (t) => {
    const world = await withKeylessFirst(1, { isGood: true })
    const validators = world.online.filter(({ name }) => !world.fleet.keyless.includes(name))
    for (const { node } of validators) void node!.hold()
    await world.pass(HOUR)
    t.alike([world.startsMs.size, world.validatorsReached], [1, 0])
    t.not((await world.progress()).state, 'completed')
    void validators[0]!.node!.unhold()
    await world.pass(HOUR)
    t.alike([world.validatorsReached, (await world.progress()).state], [1, 'completed'])
  }
)
