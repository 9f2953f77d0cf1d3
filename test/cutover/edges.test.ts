/** Transitions for rehearsal, exclusive handover, migration and rollback. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import { EDGES } from '../../lib/cutover/edges/names.ts'
import type { Event } from '../../lib/cutover/events.ts'
import { isQuarantined } from '../../lib/cutover/quarantine.ts'
import type { HandoverPlan } from '../../lib/cutover/state.ts'
import { stories, tell } from '../crash/stories.ts'
import { installed, upgrade } from './upgrades.ts'
import { releaseA, releaseB, releaseC, World } from './world.ts'

const withShadow = { shadow: 'prefer', phoneHome: 'prefer' } as const
const exclusiveLevel2 = { handover: 'exclusive', level: 2 } as const
const migrating = { handover: 'exclusive', transition: true, back: 'snapshot' } as const

function tagsOf(world: World): readonly string[] {
  return world.done.map((command) => command.tag)
}

test('a rehearsal precedes the handover, and guards are checked again after it', (t) => {
  const world = installed(releaseA, { plan: withShadow })
  upgrade(world, releaseB)
  t.alike(world.edges, [1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 13, 14, 15])
  t.is(world.commands('confirm').length, 2, 'before the rehearsal and before the hand-over')
  t.alike(world.state.op?.verdicts, { shadow: 'pass', phoneHome: 'pass' })
  t.is(world.snapshots.size, 0, 'the copy is dropped')
  world.pass(700_000)
  const [report] = world.commands('report')
  t.ok(report?.tag === 'report' && report.verdicts?.phoneHome === 'pass')
})

test('a shadow-only turn is reported and returns to waiting (edge 12)', (t) => {
  const world = installed(releaseA, { plan: withShadow })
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

test('an unavailable check is recorded under prefer and blocks under require', (t) => {
  const unable = { snapshot: 'unavailable' } as const
  const prefers = installed(releaseA, { plan: withShadow, ...unable })
  upgrade(prefers, releaseB)
  t.is(prefers.serving, releaseB)
  t.alike(prefers.state.op?.verdicts, { shadow: 'unavailable', phoneHome: 'unavailable' })
  for (const stage of ['snapshot', 'rehearse', 'shadow'] as const) {
    const plan = { ...withShadow, phoneHome: 'require' } as const
    const world = installed(releaseA, { plan, [stage]: 'unavailable' })
    upgrade(world, releaseB)
    t.is(world.edges.at(-1), 27, stage)
    t.is(world.serving, releaseA)
    t.is(world.state.op?.state, 'waiting')
    t.absent(isQuarantined(world.state, releaseB), 'no vote')
    const [report] = world.commands('report')
    t.ok(report?.tag === 'report' && report.result === 'blocked')
    world.tell({ tag: 'go', release: releaseB })
    t.is(world.edges.at(-1), 27, 'no retry before the delay')
    world.rules = { plan }
    world.pass(HOUR)
    world.tell({ tag: 'go', release: releaseB })
    t.is(world.serving, releaseB, 'the machine was set right')
  }
})

test('a migration that cannot be rehearsed is never run', (t) => {
  const world = installed(releaseA, { plan: migrating, rehearse: 'unavailable' })
  upgrade(world, releaseB)
  t.is(world.edges.at(-1), 27)
  t.is(world.commands('migrate').length, 0)
})

test('a failed check quarantines the release; a shadow-only turn reports shadowed', (t) => {
  for (const reason of ['phone-home', 'shadow-write', 'health', 'over-limit'] as const) {
    const world = installed(releaseA, { plan: withShadow, shadow: reason })
    upgrade(world, releaseB)
    t.is(world.edges.at(-1), 28)
    t.is(world.state.quarantine[0]?.code, reason)
    t.is(world.serving, releaseA)
    const [report] = world.commands('report')
    t.ok(report?.tag === 'report' && report.result === 'failed')
    const check = reason === 'phone-home' ? 'phoneHome' : 'shadow'
    t.ok(report?.tag === 'report' && report.verdicts?.[check] === 'fail')
  }
  const world = installed(releaseA, { plan: withShadow, shadow: 'phone-home' })
  world.tell({ tag: 'want', release: releaseB, kind: 'code' })
  world.tell({ tag: 'shadow', release: releaseB })
  const [report] = world.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'shadowed' && report.why === 'own')
})

test('a hook gets three retries, then the failure is attributed to the host', (t) => {
  const world = installed(releaseA, { plan: migrating, rehearse: 'retry-later' })
  upgrade(world, releaseB)
  const attempts = (): number => world.commands('rehearse').length
  for (const [i, delay] of [MINUTE, 5 * MINUTE, 15 * MINUTE].entries()) {
    t.is(attempts(), i + 1)
    world.pass(delay - 1)
    t.is(attempts(), i + 1)
    world.pass(1)
  }
  t.is(attempts(), 4)
  t.is(world.state.quarantine[0]?.code, 'hook-retries')
  t.is(world.state.quarantine[0]?.why, 'host')
})

test('hold, halt and a newer release end a rehearsal wherever it is', (t) => {
  const rules = { plan: withShadow, shadow: 'silent' } as const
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
  t.is(held.state.op?.rehearsals, 0, 'a cancelled rehearsal is not counted')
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

test('level 2 exclusive: the new version loads, the old one releases and can resume', (t) => {
  const world = installed(releaseA, { plan: exclusiveLevel2 })
  upgrade(world, releaseB)
  const tags = tagsOf(world)
  const order = ['start', 'release', 'flip', 'takeover'].map((tag) => tags.indexOf(tag))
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

test('a release timeout of the old version is attributed to the host', (t) => {
  const world = installed(releaseA, { plan: exclusiveLevel2, release: 'release-timeout' })
  upgrade(world, releaseB)
  t.is(world.edges.at(-1), 30)
  t.is(world.state.quarantine[0]?.code, 'baseline-bad')
  t.is(world.state.quarantine[0]?.why, 'host')
  t.is(world.serving, releaseA)
})

test('a takeover timeout rolls back, and a resume timeout causes a cold start', (t) => {
  const late = { plan: exclusiveLevel2, takeover: 'takeover-timeout' } as const
  const world = installed(releaseA, { ...late, resume: 'takeover-timeout' })
  upgrade(world, releaseB)
  t.is(world.state.quarantine[0]?.code, 'start-timeout')
  t.is(world.serving, releaseA)
  t.is(world.commands('start').length, 2, 'the old one had to be started')
})

test('migration runs after the writer stops and before the flip', (t) => {
  const world = installed(releaseA, { plan: migrating })
  upgrade(world, releaseB)
  const tags = tagsOf(world)
  t.ok(tags.indexOf('end') < tags.indexOf('migrate'))
  t.ok(tags.indexOf('migrate') < tags.indexOf('flip'))
  t.not(world.pointer?.gen, '1-1')
  t.alike(world.pointer?.prev, { release: releaseA, gen: '1-1', back: 'snapshot' })
})

/** Expected rollback result per kind of migration, on trial and after the commit. */
const rollbackCases: readonly {
  readonly name: string
  readonly plan: Partial<HandoverPlan>
  readonly down?: 'same' | 'migrate'
  readonly trial: 'third' | 'first' | 'stuck'
  readonly after: 'third' | 'first' | 'kept' | 'stuck'
}[] = [
  { name: 'code only', plan: { handover: 'exclusive' }, trial: 'first', after: 'first' },
  { name: 'down migration', plan: migrating, trial: 'third', after: 'third' },
  { name: 'loss is declared', plan: migrating, down: 'same', trial: 'first', after: 'stuck' },
  { name: 'down fails', plan: migrating, down: 'migrate', trial: 'stuck', after: 'stuck' },
  { name: 'none', plan: { ...migrating, back: 'none' }, trial: 'stuck', after: 'kept' }
]

test('each kind of migration rolls back as declared, on trial and after commit', (t) => {
  for (const { name, plan, down, trial, after } of rollbackCases) {
    const rules = { plan, ...(down === undefined ? {} : { down }) }
    const onTrial = installed(releaseA, rules)
    upgrade(onTrial, releaseB)
    onTrial.tell({ tag: 'unhealthy', slot: onTrial.state.live })
    onTrial.pass(2_000)
    t.is(rollbackResult(onTrial), trial, `${name}, on trial`)

    const later = installed(releaseA, rules)
    upgrade(later, releaseB)
    later.pass(700_000)
    later.tell({ tag: 'undo', release: releaseB, atMs: later.nowMs, why: 'halted' })
    later.pass(2_000)
    t.is(rollbackResult(later), after, `${name}, after the commit`)
    t.ok(later.serving !== null, 'something serves')
  }
})

function rollbackResult(world: World): string {
  if (world.state.op?.state === 'stuck') return 'stuck'
  if (world.pointer?.release === releaseB) return 'kept'
  const rejected = [...world.gens.values()].filter((gen) => gen.rejected).length
  if (world.pointer?.gen === '1-1') return 'first'
  return rejected === 1 ? 'third' : 'nothing was rejected'
}

test('a rollback that loses data needs acceptLoss', (t) => {
  const world = installed(releaseA, { plan: { ...migrating, back: 'none' } })
  upgrade(world, releaseB)
  world.pass(700_000)
  const left = world.pointer?.gen ?? ''
  world.tell({ tag: 'rollback' })
  t.is(world.serving, releaseB)
  world.tell({ tag: 'rollback', acceptLoss: true })
  t.is(world.serving, releaseA)
  t.is(world.pointer?.gen, '1-1')
  t.ok(world.gens.get(left)?.rejected, 'the abandoned generation is kept and marked')
})

test('there is no rollback to an aborted version below the floor', (t) => {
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

test('every edge is covered by a scenario', (t) => {
  const taken = new Set<number>()
  const note = (world: World): void => world.edges.forEach((edge) => taken.add(edge))
  for (const scenario of stories) {
    const world = installed(releaseA, scenario.rules)
    tell(world, scenario)
    note(world)
  }
  for (const world of extraRuns()) note(world)
  const never = Object.keys(EDGES).filter((edge) => !taken.has(Number(edge)))
  // Edge 29 is covered in robustness.test.ts; 38 writes another kind of journal line.
  t.alike(never, ['29', '38'])
})

function upgradeThen(plan: Partial<HandoverPlan>, ...events: readonly Event[]): World {
  const world = installed(releaseA, { plan, shadow: 'silent' })
  upgrade(world, releaseB)
  for (const event of events) world.tell(event)
  return world
}

/** Runs that cover the edges no upgrade scenario takes. */
function extraRuns(): readonly World[] {
  const restarted = upgradeThen(withShadow)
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
  const later = upgradeThen({}, { tag: 'undo', release: releaseB, atMs: 9e9, why: 'halted' })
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
    upgradeThen(withShadow, { tag: 'hold', on: true }),
    upgradeThen(withShadow, { tag: 'halted', release: releaseB, why: 'halted' }),
    upgradeThen(withShadow, { tag: 'superseded', release: releaseB })
  ]
}
