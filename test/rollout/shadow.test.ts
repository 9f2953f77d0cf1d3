// Shadow first: before any node cuts over, the first able ones try a release beside what they run.
import test from 'brittle'
import { toHex, type Bytes } from '../../lib/base/bytes.ts'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import type { Policy } from '../../lib/records/authority/policy.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { World, type WorldNode, type WorldOptions } from './world.ts'

type Found = 'ok' | 'fail' | 'unable'

const nodes = 120

function policyWith(shadow: object): Policy {
  return readPolicyFile(
    {
      plan: 'custom',
      stages: [10, 50, 100].map((share, i) => ({ share, bake: i === 0 ? '8m' : '4m' })),
      undoSpread: '1m',
      shadow,
      gate: { settle: '5s', checkpoints: ['1m', '3m', '10m', '30m', '60m'] },
      deadlines: { migrate: '10s', start: '10s', shadow: '10s' }
    },
    { nodes }
  ).policy
}

interface Play {
  readonly world: World
  readonly release: Bytes
}

/** Everybody runs the first release; the second one has just been released. */
function play(shadow: object, options: Partial<WorldOptions> = {}): Play {
  const world = new World({ latencyMs: 1_000, nodes, ...options })
  world.installed(world.release(1, policyWith({ policy: 'off' })))
  world.run(MINUTE)
  return { world, release: world.release(2, policyWith(shadow)) }
}

const phaseOf = (node: WorldNode | undefined) => node?.decision?.view.phase

function shadowLine({ world }: Play): string {
  const lines = world.nodes[0]?.decision?.conditions ?? []
  return lines.find(({ id }) => id === 'shadow')?.text ?? ''
}

/** The shadows end one after the other as given, the rest like the last. */
function ending(...found: readonly Found[]): (node: WorldNode) => Found {
  let at = 0
  return () => found[Math.min(at++, found.length - 1)] ?? 'ok'
}

const cutOver = ({ world }: Play) => world.nodes.filter(({ attempts }) => attempts.length > 0)

test('S115 nobody cuts over before the first able nodes have passed their shadows', (t) => {
  const it = play({ wait: '20m' })
  const { world, release } = it
  world.run(HOUR, () => phaseOf(world.nodes[0]) === 'filling')
  t.is(phaseOf(world.nodes[0]), 'filling')
  t.is(cutOver(it).length, 0, 'until the stage opened')
  t.alike(world.pool.shadows(toHex(release)), {
    ok: 5,
    failed: 0,
    unable: 0,
    operators: 0,
    causes: []
  })
  t.is(shadowLine(it), 'shadows: 5 passed, 0 failed, 0 could not look')
  world.run(10 * MINUTE)
  t.ok(cutOver(it).length > 5, 'then the stage takes its turns, nobody alone')
})

test('S115 two failed shadows halt a release that no node ever ran', (t) => {
  const it = play({ wait: '20m' }, { shadows: ending('fail') })
  const { world, release } = it
  world.run(HOUR)
  t.alike(world.nodes[0]?.decision?.halted, [release])
  t.is(cutOver(it).length, 0)
  t.ok(world.pool.shadows(toHex(release)).failed >= 2)
})

test('S115 one failed shadow keeps one node from it, and nobody else', (t) => {
  const it = play({ wait: '20m' }, { shadows: ending('fail', 'ok') })
  const { world, release } = it
  world.run(HOUR, () => world.running(release) >= 5)
  t.ok(world.running(release) >= 5)
  t.is(world.nodes.filter(({ quarantine }) => quarantine.length > 0).length, 1)
})

test('S115 where nobody can look it is unchecked, which is no pass: one goes alone', (t) => {
  const it = play({ wait: '20m' }, { shadows: ending('unable') })
  const { world } = it
  world.run(19 * MINUTE)
  t.is(phaseOf(world.nodes[0]), 'shadow', 'not before the wait is over')
  t.is(cutOver(it).length, 0)
  world.run(3 * MINUTE)
  t.is(cutOver(it).length, 1, 'one alone, until it has reported')
  t.ok(shadowLine(it).startsWith('unchecked, which is no pass: 0 passed'), shadowLine(it))
  world.run(20 * MINUTE)
  t.ok(cutOver(it).length > 1)
  t.ok(shadowLine(it).startsWith('unchecked'), 'and that stays true of it')
})

const tries = (world: World): number =>
  world.nodes.reduce((all, { attempts }) => all + attempts.length, 0)

/** It enrols, switches, and is never heard of again. */
function getsLost(node: WorldNode): 'good' {
  node.mute = true
  return 'good'
}

test('S115 after a lost node one more goes alone, and then people are asked', (t) => {
  const shadows = ending('unable')
  const crashing = play({ wait: '5m' }, { shadows, behaves: () => 'crash' })
  const silent = play({ wait: '5m' }, { shadows, behaves: getsLost })
  for (const { world } of [crashing, silent]) {
    world.run(7 * MINUTE)
    t.is(tries(world), 1)
    world.run(4 * HOUR)
    t.is(tries(world), 2, 'never a crowd')
    t.is(phaseOf(world.nodes[0]), 'stalled')
    const reasons = world.nodes[0]?.decision?.view.reasons ?? []
    t.ok(reasons.some((reason) => reason.startsWith('2 nodes went alone')))
  }
})

test('S115 a policy that requires a shadow holds where nobody can look', (t) => {
  const it = play({ wait: '5m', policy: 'require' }, { shadows: ending('unable') })
  it.world.run(4 * HOUR)
  t.is(cutOver(it).length, 0)
  t.is(phaseOf(it.world.nodes[0]), 'shadow')
})

test('S61 in an open network failed shadows hold for a time, and never halt', (t) => {
  const it = play({ wait: '5m' }, { shadows: ending('fail'), open: true })
  it.world.run(4 * HOUR)
  t.is(cutOver(it).length, 0)
  t.alike(it.world.nodes[0]?.decision?.halted, [])
})
