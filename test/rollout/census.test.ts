// When a node says what it runs, and what it says of itself.
import test from 'brittle'
import { toHex } from '../../lib/base/bytes.ts'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import { compilePlan } from '../../lib/rollout/plan/presets.ts'
import { takeCensus } from '../../lib/rollout/say/census.ts'
import { Alarm } from '../../lib/rollout/stages/scene.ts'
import type { DecideInput } from '../../lib/rollout/decide/input.ts'
import { World } from './world.ts'

const look = (input: DecideInput) =>
  takeCensus(input, null, { alarm: new Alarm(input.nowMs), newest: null })

test('where nobody knows how many there are the smallest tickets speak first', (t) => {
  const world = new World({ nodes: 2_000 })
  const delays = world.nodes.map((node) => {
    const { memory } = look(world.inputOf(node))
    return memory!.dueMs - world.nowMs
  })
  t.ok(delays.every((delayMs) => delayMs >= 0 && delayMs <= MINUTE))
  const early = (share: number): number => delays.filter((ms) => ms < share * MINUTE).length
  // Each twentieth of the minute doubles them: half of all speak in the last one.
  t.ok(early(0.5) < 20, `${early(0.5)} of 2,000 in the first half`)
  t.ok(early(0.95) > 800 && early(0.95) < 1_200, `${early(0.95)} before the last twentieth`)
})

const tellers = (nodes: number): readonly number[] => {
  const policy = compilePlan('standard', { nodes })
  const world = new World({ nodes: 30 })
  world.installed(world.release(1, policy))
  world.run(2 * MINUTE)
  for (const node of world.nodes) node.off = true
  world.nowMs += 5 * HOUR
  for (const node of world.nodes) {
    node.off = false
    world.step(node)
  }
  return [0, 1, 2].map(() => {
    const before = world.said.length
    world.wake()
    world.run(HOUR - (world.nowMs % HOUR))
    return world.said.slice(before).filter(({ draft }) => draft.body.tag === 'census').length
  })
}

test('S45 who was away for hours draws no lot for two censuses; a small fleet draws none', (t) => {
  const [small = 0] = tellers(900)
  t.is(small, 30, 'all are counted as soon as they are back')
  const [now, next, later = 0] = tellers(1_100)
  t.alike([now, next], [0, 0])
  t.ok(later > 20, `${later} of 30 in the third`)
})

test('a census says whether the state of a node can become what the release needs', (t) => {
  const plan = compilePlan('small', { nodes: 3 })
  const requires = { ...plan.who.requires, schemas: [3, 5] }
  const world = new World({ nodes: 3 })
  world.installed(world.release(1, plan))
  world.run(MINUTE)
  const id = world.release(2, { ...plan, who: { ...plan.who, requires } })
  const [node] = world.nodes
  const told = (schema: number | null): readonly unknown[] => {
    const base = world.inputOf(node!)
    const input = { ...base, node: { ...base.node, schema } }
    const due = world.decide(input).memory
    const decision = world.decide({ ...input, nowMs: base.nowMs + 2 * MINUTE, memory: due })
    const said = decision.say.flatMap(({ body }) =>
      body.tag === 'census' ? [body.census.migratable] : []
    )
    const line = decision.conditions.find((one) => one.id === 'requirements')
    return [...said, line?.ok]
  }
  t.ok(world.pool.rollout(toHex(id)) !== null)
  t.alike(
    [3, 5, 6, null].map(told),
    [3, 5, 6, null].map(() => [true, true])
  )
  t.alike(
    [2, 4].map(told),
    [2, 4].map(() => [false, false]),
    'and is not sent its bytes'
  )
})
