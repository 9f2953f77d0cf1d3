// What runs and fails by itself, with no other version beside it, is told in either arm: a crash
// loop at once, bad health at the next age.
import test from 'brittle'
import { toHex, type Bytes } from '../../lib/base/bytes.ts'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { World, type WorldNode } from './world.ts'

const file = {
  plan: 'custom',
  stages: [50, 100].map((share) => ({ share, bake: '2h' })),
  jitter: 0,
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { settle: '5s', checkpoints: ['5m', '15m', '1h', '4h', '1d'] }
}

const armOf = ({ memory }: WorldNode, release: Bytes) =>
  memory.runs[toHex(release)]?.mine[0]?.arm ?? null

/** Twenty minutes into the first stage, with one node of either arm. */
function arms() {
  const world = new World({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  world.installed(world.release(1, policy))
  const release = world.release(2, policy)
  world.run(20 * MINUTE)
  const of = (arm: string) => world.nodes.find((node) => armOf(node, release) === arm)!
  return { world, pair: [of('treated'), of('control')] }
}

const last = (world: World, { index }: WorldNode) => {
  const said = world.said.findLast(
    ({ node, draft }) => node === index && draft.body.tag === 'outcome'
  )
  const body = said?.draft.body
  return body?.tag === 'outcome'
    ? {
        atMs: said!.atMs,
        seq: said!.draft.seq,
        result: body.outcome.result,
        cause: body.outcome.cause
      }
    : null
}

test('a crash loop long after the trial is said at once, alike in both arms', (t) => {
  const { world, pair } = arms()
  for (const node of pair) {
    t.is(last(world, node)?.result, 'ok')
    node.health = { loopedMs: world.nowMs, isBad: false }
  }
  world.wake()
  const nowMs = world.nowMs
  world.run(MINUTE)
  for (const node of pair) {
    const said = last(world, node)
    t.alike([said?.result, said?.cause, said?.seq], ['fail', 'crash-loop', 3])
    t.ok(said!.atMs - nowMs < 1_000)
  }
  world.run(5 * HOUR)
  for (const node of pair) t.is(last(world, node)?.seq, 3, 'and it is the last word')
})

test('bad health counts at the next age, and not if it is over by then', (t) => {
  const { world, pair } = arms()
  const [ill, well] = pair as [WorldNode, WorldNode]
  for (const node of pair) node.health = { loopedMs: null, isBad: true }
  world.run(10 * MINUTE)
  t.is(last(world, ill)?.result, 'ok', 'nobody has asked yet')
  well.health = { loopedMs: null, isBad: false }
  world.run(HOUR)
  t.alike([last(world, ill)?.result, last(world, ill)?.cause], ['fail', 'health'])
  t.is(last(world, well)?.result, 'ok')
})

test('a crash loop from before the stage is nobody’s failure', (t) => {
  const world = new World({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  world.installed(world.release(1, policy))
  for (const node of world.nodes) node.health = { loopedMs: world.nowMs, isBad: false }
  world.release(2, policy)
  world.run(30 * MINUTE)
  const failed = world.nodes.filter((node) => last(world, node)?.result === 'fail')
  t.is(failed.length, 0)
})

test('who is not well when its moment comes is in no arm, and switches all the same', (t) => {
  const world = new World({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  world.installed(world.release(1, policy))
  const ill = world.nodes.filter(({ index }) => index % 8 === 0)
  for (const node of ill) node.health = { loopedMs: null, isBad: true }
  const release = world.release(2, policy)
  world.run(2 * HOUR)
  const said = world.said.filter(
    ({ draft: { body } }) => body.tag === 'enrol' || body.tag === 'outcome'
  )
  t.ok(said.length > 30)
  t.absent(said.some(({ node }) => node % 8 === 0))
  const switched = ill.filter(
    ({ running }) => running !== null && toHex(running) === toHex(release)
  )
  t.ok(switched.length > 0 && switched.length < ill.length, `${switched.length} of five`)
})
