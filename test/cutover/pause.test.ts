import test from 'brittle'
import { HOUR } from '../../lib/base/units.ts'
import { isQuarantined } from '../../lib/cutover/quarantine.ts'
import type { HandoverPlan } from '../../lib/cutover/state.ts'
import { installed, upgrade } from './upgrades.ts'
import { releaseA, releaseB, type World } from './world.ts'

/**
 * `handover.maxPause` of `ota.json`: for how long an exclusive hand-over may leave nobody serving,
 * as the rehearsal measures it and as it turns out.
 */
const bounded = { handover: 'exclusive', shadow: 'prefer', maxPauseMs: 5_000 } as const
const moves = { ...bounded, transition: true, back: 'snapshot' } as const

function lastReason(world: World): string | undefined {
  return world.state.quarantine.at(-1)?.code
}

test('a rehearsal that took too long keeps a release waiting, and nobody is blamed', (t) => {
  const slow: readonly [Partial<HandoverPlan>, { migration?: number; start?: number }][] = [
    [bounded, { start: 3_400 }],
    [moves, { migration: 3_400 }],
    [moves, { migration: 1_700, start: 1_700 }]
  ]
  for (const [plan, tookMs] of slow) {
    const world = installed(releaseA, { plan, tookMs })
    upgrade(world, releaseB)
    t.is(world.edges.at(-1), 27)
    t.is(world.serving, releaseA, 'which was never interrupted')
    t.is(world.commands('end').length + world.commands('release').length, 0)
    t.is(world.state.op?.reason, 'pause')
    t.absent(isQuarantined(world.state, releaseB))
    world.rules = { plan }
    world.pass(HOUR)
    world.tell({ tag: 'go', release: releaseB })
    t.is(world.serving, releaseB, 'in a quieter hour it is quicker')
  }
})

test('in a window and by an operator’s yes it may take as long as it takes', (t) => {
  const rules = { plan: bounded, tookMs: { start: 60_000 } }
  const open = installed(releaseA, { ...rules, mayPause: true })
  upgrade(open, releaseB)
  t.is(open.serving, releaseB)
  const asked = installed(releaseA, rules)
  upgrade(asked, releaseB)
  t.is(asked.serving, releaseA)
  asked.rules = { ...rules, mayPause: true }
  asked.tell({ tag: 'apply', release: releaseB })
  asked.tell({ tag: 'go', release: releaseB })
  t.is(asked.serving, releaseB, 'at once, not after its hour')
})

test('what loads behind the lock of the old version, and what overlaps, makes no pause', (t) => {
  const tookMs = { start: 60_000 }
  const byWord = installed(releaseA, { plan: { ...bounded, level: 2 }, tookMs })
  upgrade(byWord, releaseB)
  t.is(byWord.serving, releaseB)
  const beside = installed(releaseA, { plan: { ...bounded, handover: 'overlap' }, tookMs })
  upgrade(beside, releaseB)
  t.is(beside.serving, releaseB)
})

test('a hand-over that leaves nobody serving for longer is taken back (30, 31)', (t) => {
  const start = { [releaseB]: 'silent' } as const
  const starts = installed(releaseA, { plan: { ...bounded, shadow: 'off' }, start })
  upgrade(starts, releaseB)
  t.is(starts.pointer?.release, releaseB)
  starts.pass(4_999)
  t.is(starts.pointer?.release, releaseB, 'within its word')
  starts.pass(1)
  t.is(starts.serving, releaseA)
  t.is(lastReason(starts), 'pause')
  t.alike(starts.edges.slice(-2), [31, 33])
  const migrates = installed(releaseA, { plan: moves, migrate: 'silent' })
  upgrade(migrates, releaseB)
  t.is(migrates.serving, null)
  migrates.pass(5_000)
  t.is(migrates.serving, releaseA)
  t.is(lastReason(migrates), 'pause')
  t.is(migrates.edges.at(-1), 30)
})

test('where no way leads back a slow start is waited for', (t) => {
  const plan = { ...moves, back: 'none' } as const
  const world = installed(releaseA, { plan, start: { [releaseB]: 'silent' } })
  upgrade(world, releaseB)
  world.pass(30_000)
  t.is(world.state.op?.state, 'trial')
  world.tell({ tag: 'healthy', slot: 'b' })
  t.is(world.routed, 'b')
})

test('S70 one that ends before it ever served is taken back at its first exit', (t) => {
  const start = { [releaseB]: 'exit' } as const
  const world = installed(releaseA, { plan: { handover: 'exclusive' }, start })
  upgrade(world, releaseB)
  t.is(world.serving, releaseA)
  t.is(lastReason(world), 'exit')
  t.is(world.commands('start').filter((one) => one.tag === 'start' && one.slot === 'b').length, 1)
  const late = installed(releaseA, { plan: { handover: 'exclusive' } })
  upgrade(late, releaseB)
  late.exit('b')
  late.pass(2_000)
  t.is(late.serving, releaseB, 'one that served is started again')
})
