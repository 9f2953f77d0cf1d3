// Who was away for long is no reporter at first; nights and weekends are no absence.
import test from 'brittle'
import { toHex, type Bytes } from '../../lib/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../lib/base/units.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { patient } from '../sim/fleets.ts'
import { minutes } from './minutes.ts'
import { World, type WorldNode } from './world.ts'

function fleet(nodes: number): World {
  const world = new World({ nodes, latencyMs: 10_000 })
  world.installed(world.release(1, minutes(nodes)))
  world.run(MINUTE)
  return world
}

/** All are switched off for `forMs`, but for those who only went on. */
function goOff(world: World, forMs: number, stays: (node: WorldNode) => boolean = () => false) {
  world.nowMs += forMs
  for (const node of world.nodes) {
    const { census } = node.memory
    if (census === null || !stays(node)) continue
    const interval = Math.floor(world.nowMs / HOUR)
    node.memory = { ...node.memory, census: { ...census, interval } }
  }
  world.wake()
}

const isUp = ({ index }: WorldNode) => index % 2 === 0

/** When each node enrolled first, in ms after `sinceMs`. */
function enrolled({ said }: World, sinceMs: number): ReadonlyMap<number, number> {
  const out = new Map<number, number>()
  for (const { atMs, node, draft } of said) {
    if (draft.body.tag === 'enrol' && !out.has(node)) out.set(node, atMs - sinceMs)
  }
  return out
}

const isOver =
  ({ nodes }: World, release: Bytes) =>
  () =>
    nodes.every(({ memory }) => memory.runs[toHex(release)]?.phase === 'completed')

test('S45 away for nine days: no report for two censuses, then like everybody', patient, (t) => {
  const world = fleet(80)
  goOff(world, 9 * DAY, isUp)
  const sinceMs = world.nowMs
  const release = world.release(2, minutes(80))
  const quietMs = 2 * HOUR - (sinceMs % HOUR)
  world.run(quietMs - 1)
  const first = [...enrolled(world, sinceMs).keys()]
  t.ok(first.length > 10, `${first.length} of those who stayed report at once`)
  t.ok(first.every((index) => index % 2 === 0))
  const waiting = world.nodes.flatMap(({ decision }) => decision?.conditions ?? [])
  t.ok(waiting.some(({ ok, text }) => ok === false && text.startsWith('away for more than a week')))
  // a daemon that starts again knows it still
  for (const node of world.nodes) node.memory = JSON.parse(JSON.stringify(node.memory))
  world.run(12 * HOUR, isOver(world, release))
  t.ok(isOver(world, release)(), 'nobody waited for ever')
  const later = [...enrolled(world, sinceMs)].filter(([index]) => index % 2 === 1)
  t.ok(later.length > 0, `${later.length} of those who were away report later`)
  t.ok(later.every(([, afterMs]) => afterMs >= quietMs))
})

test('S45 nights, weekends and a first start are no absence', patient, (t) => {
  for (const hours of [0, 14, 6 * 24]) {
    const world = fleet(60)
    goOff(world, hours * HOUR)
    const sinceMs = world.nowMs
    const release = world.release(2, minutes(60))
    world.run(HOUR, isOver(world, release))
    t.ok(isOver(world, release)(), `${hours} hours: over after ${world.nowMs - sinceMs} ms`)
  }
})

test('S45 a whole fleet that was away for a month gets its release all the same', patient, (t) => {
  const world = fleet(60)
  goOff(world, 30 * DAY)
  const release = world.release(2, minutes(60))
  const sinceMs = world.nowMs
  world.run(12 * HOUR, isOver(world, release))
  t.ok(isOver(world, release)())
  t.ok(Math.min(...enrolled(world, sinceMs).values()) > HOUR)
  const next = world.release(3, minutes(60))
  world.run(12 * HOUR, () => world.running(next) > 0)
  goOff(world, 30 * DAY)
  world.run(12 * HOUR, isOver(world, next))
  t.ok(isOver(world, next)(), 'also when it went in the midst of a stage')
})

test('S45 a small fleet asks everybody, wherever it was', (t) => {
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
  const world = new World({ nodes: 1 })
  world.installed(world.release(1, policy))
  world.run(MINUTE)
  goOff(world, 300 * DAY)
  const release = world.release(2, policy)
  world.run(HOUR)
  t.is(world.running(release), 1)
  t.is(enrolled(world, 0).size, 1)
})
