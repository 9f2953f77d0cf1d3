import test from 'brittle'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import { EDGES } from '../../lib/cutover/edges/names.ts'
import type { Event } from '../../lib/cutover/events.ts'
import { isQuarantined } from '../../lib/cutover/quarantine.ts'
import type { HandoverPlan } from '../../lib/cutover/state.ts'
import { stories, tell } from '../crash/stories.ts'
import { installed, upgrade } from './upgrades.ts'
import { releaseA, releaseB, releaseC, World } from './world.ts'

const looks = { shadow: 'prefer', phoneHome: 'prefer' } as const
const byWord = { handover: 'exclusive', level: 2 } as const
const moves = { handover: 'exclusive', transition: true, back: 'snapshot' } as const

function tagsOf(world: World): readonly string[] {
  return world.done.map((command) => command.tag)
}

test('a rehearsal takes every edge before the hand-over, and the guards are asked again', (t) => {
  const world = installed(releaseA, { plan: looks })
  upgrade(world, releaseB)
  t.alike(world.edges, [1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 13, 14, 15])
  t.is(world.commands('confirm').length, 2, 'before the rehearsal and before the hand-over')
  t.alike(world.state.op?.verdicts, { shadow: 'pass', phoneHome: 'pass' })
  t.is(world.snapshots.size, 0, 'the copy is dropped')
  world.pass(700_000)
  const [report] = world.commands('report')
  t.ok(report?.tag === 'report' && report.verdicts?.phoneHome === 'pass')
})

test('a turn for a shadow only ends waiting, reported and treated by nobody (12)', (t) => {
  const world = installed(releaseA, { plan: looks })
  world.tell({ tag: 'want', release: releaseB, kind: 'code' })
  world.tell({ tag: 'shadow', release: releaseB })
  t.is(world.edges.at(-1), 12)
  t.is(world.state.op?.turn, 'no')
  t.is(world.state.op?.rehearsals, 0)
  const [report] = world.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'shadowed' && report.why === null)
  world.tell({ tag: 'go', release: releaseB })
  t.is(world.serving, releaseB, 'and rehearses again for its own turn')
  t.is(world.commands('snapshot').length, 2)
})

test('what cannot be looked at is no pass: prefer goes on and says so, require is blocked', (t) => {
  const unable = { snapshot: 'unavailable' } as const
  const prefers = installed(releaseA, { plan: looks, ...unable })
  upgrade(prefers, releaseB)
  t.is(prefers.serving, releaseB)
  t.alike(prefers.state.op?.verdicts, { shadow: 'unavailable', phoneHome: 'unavailable' })
  for (const what of ['snapshot', 'rehearse', 'shadow'] as const) {
    const plan = { ...looks, phoneHome: 'require' } as const
    const world = installed(releaseA, { plan, [what]: 'unavailable' })
    upgrade(world, releaseB)
    t.is(world.edges.at(-1), 27, what)
    t.is(world.serving, releaseA)
    t.is(world.state.op?.state, 'waiting')
    t.absent(isQuarantined(world.state, releaseB), 'no vote')
    const [report] = world.commands('report')
    t.ok(report?.tag === 'report' && report.result === 'blocked')
    world.tell({ tag: 'go', release: releaseB })
    t.is(world.edges.at(-1), 27, 'not before its time')
    world.rules = { plan }
    world.pass(HOUR)
    world.tell({ tag: 'go', release: releaseB })
    t.is(world.serving, releaseB, 'the machine was set right')
  }
})

test('state that cannot be rehearsed is not moved, whatever the release prefers', (t) => {
  const world = installed(releaseA, { plan: moves, rehearse: 'unavailable' })
  upgrade(world, releaseB)
  t.is(world.edges.at(-1), 27)
  t.is(world.commands('migrate').length, 0)
})

test('a failed check drops the release by its reason, and a shadow’s turn is no outcome', (t) => {
  for (const reason of ['phone-home', 'shadow-write', 'health', 'over-limit'] as const) {
    const world = installed(releaseA, { plan: looks, shadow: reason })
    upgrade(world, releaseB)
    t.is(world.edges.at(-1), 28)
    t.is(world.state.quarantine[0]?.code, reason)
    t.is(world.serving, releaseA)
    const [report] = world.commands('report')
    t.ok(report?.tag === 'report' && report.result === 'failed')
    const looked = reason === 'phone-home' ? 'phoneHome' : 'shadow'
    t.ok(report?.tag === 'report' && report.verdicts?.[looked] === 'fail')
  }
  const world = installed(releaseA, { plan: looks, shadow: 'phone-home' })
  world.tell({ tag: 'want', release: releaseB, kind: 'code' })
  world.tell({ tag: 'shadow', release: releaseB })
  const [report] = world.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'shadowed' && report.why === 'own')
})

test('a hook that asks for another try has three, then the host is to blame', (t) => {
  const world = installed(releaseA, { plan: moves, rehearse: 'retry-later' })
  upgrade(world, releaseB)
  const asked = (): number => world.commands('rehearse').length
  for (const [i, delay] of [MINUTE, 5 * MINUTE, 15 * MINUTE].entries()) {
    t.is(asked(), i + 1)
    world.pass(delay - 1)
    t.is(asked(), i + 1)
    world.pass(1)
  }
  t.is(asked(), 4)
  t.is(world.state.quarantine[0]?.code, 'hook-retries')
  t.is(world.state.quarantine[0]?.why, 'host')
})

test('hold, halt and a newer release end a rehearsal wherever it is', (t) => {
  const rules = { plan: looks, shadow: 'silent' } as const
  const begun = (): World => {
    const world = installed(releaseA, rules)
    upgrade(world, releaseB)
    t.is(world.state.op?.state, 'shadow')
    return world
  }
  const held = begun()
  held.tell({ tag: 'hold', on: true })
  t.is(held.edges.at(-1), 26)
  t.is(held.state.op?.turn, 'no')
  t.is(held.state.op?.rehearsals, 0, 'an attempt that ended in order is none against it')
  t.is(held.snapshots.size, 0)
  const halted = begun()
  halted.tell({ tag: 'halted', release: releaseB, why: 'halted' })
  t.is(halted.edges.at(-1), 25)
  t.is(halted.state.quarantine[0]?.why, 'fleet')
  t.is(halted.snapshots.size, 0)
  const newer = begun()
  newer.tell({ tag: 'superseded', release: releaseB })
  t.is(newer.edges.at(-1), 24)
  t.absent(isQuarantined(newer.state, releaseB))
})

test('exclusive by word: the new one loads first, the old one lets go and has it back', (t) => {
  const world = installed(releaseA, { plan: byWord })
  upgrade(world, releaseB)
  const deeds = tagsOf(world)
  const order = ['start', 'release', 'flip', 'takeover'].map((tag) => deeds.indexOf(tag))
  t.alike(
    order,
    order.toSorted((a, b) => a - b)
  )
  t.is(world.procs.a?.role, 'released')
  t.is(world.serving, releaseB)
  world.exit('b')
  t.is(world.serving, releaseA)
  t.is(world.commands('start').length, 1, 'the old one never stopped')
  t.is(world.commands('resume').length, 1)
})

test('an old version that does not let go is not held against the new one', (t) => {
  const world = installed(releaseA, { plan: byWord, release: 'release-timeout' })
  upgrade(world, releaseB)
  t.is(world.edges.at(-1), 30)
  t.is(world.state.quarantine[0]?.code, 'baseline-bad')
  t.is(world.state.quarantine[0]?.why, 'host')
  t.is(world.serving, releaseA)
})

test('one that is never in charge is taken back, one that does not come back starts cold', (t) => {
  const late = { plan: byWord, takeover: 'takeover-timeout' } as const
  const world = installed(releaseA, { ...late, resume: 'takeover-timeout' })
  upgrade(world, releaseB)
  t.is(world.state.quarantine[0]?.code, 'start-timeout')
  t.is(world.serving, releaseA)
  t.is(world.commands('start').length, 2, 'the old one had to be started')
})

test('state is made while nobody writes it, and the flip names it', (t) => {
  const world = installed(releaseA, { plan: moves })
  upgrade(world, releaseB)
  const deeds = tagsOf(world)
  t.ok(deeds.indexOf('end') < deeds.indexOf('migrate'))
  t.ok(deeds.indexOf('migrate') < deeds.indexOf('flip'))
  t.not(world.pointer?.gen, '1-1')
  t.alike(world.pointer?.prev, { release: releaseA, gen: '1-1', back: 'snapshot' })
})

/** Trial, and after the commit: the ways back by class of state. */
const backs: readonly {
  readonly name: string
  readonly plan: Partial<HandoverPlan>
  readonly down?: 'same' | 'migrate'
  readonly trial: 'third' | 'first' | 'stuck'
  readonly after: 'third' | 'first' | 'kept' | 'stuck'
}[] = [
  { name: 'code only', plan: { handover: 'exclusive' }, trial: 'first', after: 'first' },
  { name: 'a way down', plan: moves, trial: 'third', after: 'third' },
  { name: 'loss is declared', plan: moves, down: 'same', trial: 'first', after: 'stuck' },
  { name: 'the way down fails', plan: moves, down: 'migrate', trial: 'stuck', after: 'stuck' },
  { name: 'none', plan: { ...moves, back: 'none' }, trial: 'stuck', after: 'kept' }
]

test('each class of state goes back the way that was promised, on trial and after', (t) => {
  for (const { name, plan, down, trial, after } of backs) {
    const rules = { plan, ...(down === undefined ? {} : { down }) }
    const onTrial = installed(releaseA, rules)
    upgrade(onTrial, releaseB)
    onTrial.tell({ tag: 'unhealthy', slot: onTrial.state.live })
    onTrial.pass(2_000)
    t.is(endOf(onTrial), trial, `${name}, on trial`)

    const later = installed(releaseA, rules)
    upgrade(later, releaseB)
    later.pass(700_000)
    later.tell({ tag: 'undo', release: releaseB, atMs: later.nowMs, why: 'halted' })
    later.pass(2_000)
    t.is(endOf(later), after, `${name}, after the commit`)
    t.ok(later.serving !== null, 'something serves')
  }
})

function endOf(world: World): string {
  if (world.state.op?.state === 'stuck') return 'stuck'
  if (world.pointer?.release === releaseB) return 'kept'
  const rejected = [...world.gens.values()].filter((gen) => gen.rejected).length
  if (world.pointer?.gen === '1-1') return 'first'
  return rejected === 1 ? 'third' : 'nothing was rejected'
}

test('what was written since may stay behind only if an operator says so', (t) => {
  const world = installed(releaseA, { plan: { ...moves, back: 'none' } })
  upgrade(world, releaseB)
  world.pass(700_000)
  const left = world.pointer?.gen ?? ''
  world.tell({ tag: 'rollback' })
  t.is(world.serving, releaseB)
  world.tell({ tag: 'rollback', acceptLoss: true })
  t.is(world.serving, releaseA)
  t.is(world.pointer?.gen, '1-1')
  t.ok(world.gens.get(left)?.rejected, 'and it is kept, marked')
})

test('nothing leads back to a version that is aborted and below a floor', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.tell({ tag: 'floor', barred: [releaseA], dead: [releaseA] })
  world.exit('b')
  t.is(world.state.op?.state, 'stuck')
  t.alike(world.commands('alarm').at(-1), { tag: 'alarm', what: 'kept', release: releaseB })
  world.pass(2_000)
  t.is(world.serving, releaseB, 'kept alive all the same')
  upgrade(world, releaseC)
  t.is(world.serving, releaseC, 'the next one ends it')
})

test('every edge of the machine is taken by some story', (t) => {
  const taken = new Set<number>()
  const note = (world: World): void => world.edges.forEach((edge) => taken.add(edge))
  for (const story of stories) {
    const world = installed(releaseA, story.rules)
    tell(world, story)
    note(world)
  }
  for (const world of odd()) note(world)
  const never = Object.keys(EDGES).filter((edge) => !taken.has(Number(edge)))
  // 29 is shown beside the kills; 38 leaves a line of its own.
  t.alike(never, ['29', '38'])
})

function one(plan: Partial<HandoverPlan>, ...events: readonly Event[]): World {
  const world = installed(releaseA, { plan, shadow: 'silent' })
  upgrade(world, releaseB)
  for (const event of events) world.tell(event)
  return world
}

/** What no story of an upgrade passes. */
function odd(): readonly World[] {
  const restarted = one(looks)
  restarted.restart(true)
  const early = installed(releaseA)
  early.tell({ tag: 'want', release: releaseB, kind: 'code' })
  const op = early.state.op!
  early.state = { ...early.state, op: { ...op, state: 'admitted' } }
  early.tell({ tag: 'no-source', op: op.op })
  early.state = { ...early.state, op: { ...op, state: 'fetched' } }
  early.tell({ tag: 'hash-differs', op: op.op })
  early.state = { ...early.state, op: { ...op, state: 'verified' } }
  early.tell({ tag: 'failed', op: op.op, reason: 'tree-rule' })
  const later = one({}, { tag: 'undo', release: releaseB, atMs: 9e9, why: 'halted' })
  later.tell({ tag: 'resume', release: releaseB, by: 'id' })
  const kept = new World()
  upgrade(kept, releaseA)
  kept.tell({ tag: 'unhealthy', slot: 'a' })
  kept.tell({ tag: 'keep' })
  const blocked = installed(releaseA, { plan: { shadow: 'require' }, shadow: 'unavailable' })
  upgrade(blocked, releaseB)
  const twice = installed(releaseA, { start: { [releaseA]: 'timeout' } })
  upgrade(twice, releaseB)
  twice.pass(700_000)
  twice.tell({ tag: 'rollback' })
  return [
    restarted,
    early,
    later,
    kept,
    blocked,
    twice,
    one(looks, { tag: 'hold', on: true }),
    one(looks, { tag: 'halted', release: releaseB, why: 'halted' }),
    one(looks, { tag: 'superseded', release: releaseB })
  ]
}
