/** Transitions for rehearsal, exclusive handover, migration and rollback. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { EDGES } from '../../../../lib/core/cutover/edges/edge-numbers.ts'
import { loggedTag, type Event } from '../../../../lib/core/cutover/events.ts'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import type { HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import { upgradeScenarios, playScenario } from '../../../support/core/cutover/upgrade-scenarios.ts'
import {
  releaseA,
  releaseB,
  releaseC,
  SimulatedHost,
  installed,
  upgrade,
  replay
} from '../../../support/core/cutover/simulated-host.ts'
import { toText } from '../../../../lib/core/base/bytes.ts'

const withShadow = { shadow: 'prefer', egress: 'prefer' } as const
const exclusiveLevel2 = { handover: 'exclusive', level: 2 } as const
const migrating = { handover: 'exclusive', transition: true, back: 'snapshot' } as const

function tagsOf(sim: SimulatedHost): readonly string[] {
  return sim.done.map((command) => command.tag)
}

test('a rehearsal precedes the handover, and guards are checked again after it', (t) => {
  const sim = installed(releaseA, { plan: withShadow })
  upgrade(sim, releaseB)
  t.alike(sim.edges, [1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 13, 14, 15])
  t.is(sim.commands('confirm').length, 2, 'before the rehearsal and before the hand-over')
  t.alike(sim.state.op?.verdicts, { shadow: 'pass', egress: 'pass' })
  t.is(sim.snapshots.size, 0, 'the copy is dropped')
  sim.advance(700_000)
  const [report] = sim.commands('report')
  t.ok(report?.tag === 'report' && report.verdicts?.egress === 'pass')
})

test('a shadow-only turn is reported and returns to waiting (edge 12)', (t) => {
  const sim = installed(releaseA, { plan: withShadow })
  sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  sim.dispatch({ tag: 'shadow', release: releaseB })
  t.is(sim.edges.at(-1), 12)
  t.is(sim.state.op?.turn, 'no')
  t.is(sim.state.op?.checkAttempts, 0)
  const [report] = sim.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'shadowed' && report.why === null)
  sim.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
  t.is(sim.serving, releaseB, 'rehearses again before its own upgrade')
  t.is(sim.commands('snapshot').length, 2)
})

test('an unavailable check is recorded under prefer and blocks under require', (t) => {
  const unable = { snapshot: 'unavailable' } as const
  const prefers = installed(releaseA, { plan: withShadow, ...unable })
  upgrade(prefers, releaseB)
  t.is(prefers.serving, releaseB)
  t.alike(prefers.state.op?.verdicts, { shadow: 'unavailable', egress: 'unavailable' })
  for (const stage of ['snapshot', 'rehearse', 'shadow'] as const) {
    const plan = { ...withShadow, egress: 'require' } as const
    const sim = installed(releaseA, { plan, [stage]: 'unavailable' })
    upgrade(sim, releaseB)
    t.is(sim.edges.at(-1), 27, stage)
    t.is(sim.serving, releaseA)
    t.is(sim.state.op?.state, 'waiting')
    t.absent(isQuarantined(sim.state, releaseB), 'no vote')
    const [report] = sim.commands('report')
    t.ok(report?.tag === 'report' && report.result === 'blocked')
    sim.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
    t.is(sim.edges.at(-1), 27, 'no retry before the delay')
    sim.rules = { plan }
    sim.advance(HOUR)
    sim.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
    t.is(sim.serving, releaseB, 'the machine was repaired')
  }
})

test('a migration that cannot be rehearsed is never run', (t) => {
  const sim = installed(releaseA, { plan: migrating, rehearse: 'unavailable' })
  upgrade(sim, releaseB)
  t.is(sim.edges.at(-1), 27)
  t.is(sim.commands('migrate').length, 0)
})

test('a failed check quarantines the release; a shadow-only turn reports shadowed', (t) => {
  for (const reason of ['phone-home', 'shadow-write', 'health', 'over-limit'] as const) {
    const sim = installed(releaseA, { plan: withShadow, shadow: reason })
    upgrade(sim, releaseB)
    t.is(sim.edges.at(-1), 28)
    t.is(sim.state.quarantine[0]?.code, reason)
    t.is(sim.serving, releaseA)
    const [report] = sim.commands('report')
    t.ok(report?.tag === 'report' && report.result === 'failed')
    const check = reason === 'phone-home' ? 'egress' : 'shadow'
    t.ok(report?.tag === 'report' && report.verdicts?.[check] === 'fail')
  }
  const sim = installed(releaseA, { plan: withShadow, shadow: 'phone-home' })
  sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  sim.dispatch({ tag: 'shadow', release: releaseB })
  const [report] = sim.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'shadowed' && report.why === 'own')
})

test('a hook gets three retries, then the failure is attributed to the host', (t) => {
  const sim = installed(releaseA, { plan: migrating, rehearse: 'retry-later' })
  upgrade(sim, releaseB)
  const attempts = (): number => sim.commands('rehearse').length
  for (const [i, delay] of [MINUTE, 5 * MINUTE, 15 * MINUTE].entries()) {
    t.is(attempts(), i + 1)
    sim.advance(delay - 1)
    t.is(attempts(), i + 1)
    sim.advance(1)
  }
  t.is(attempts(), 4)
  t.is(sim.state.quarantine[0]?.code, 'hook-retries')
  t.is(sim.state.quarantine[0]?.why, 'host')
})

test('a hold, a halt or a newer release cancels a rehearsal at any step', (t) => {
  const rules = { plan: withShadow, shadow: 'silent' } as const
  const begun = (): SimulatedHost => {
    const sim = installed(releaseA, rules)
    upgrade(sim, releaseB)
    t.is(sim.state.op?.state, 'shadow')
    return sim
  }
  const held = begun()
  held.dispatch({ tag: 'hold', on: true })
  t.is(held.edges.at(-1), 26)
  t.is(held.state.op?.turn, 'no')
  t.is(held.state.op?.checkAttempts, 0, 'a cancelled rehearsal is not counted')
  t.is(held.snapshots.size, 0)
  const halted = begun()
  halted.dispatch({ tag: 'halted', release: releaseB, why: 'halted' })
  t.is(halted.edges.at(-1), 25)
  t.is(halted.state.quarantine[0]?.why, 'fleet')
  t.is(halted.snapshots.size, 0)
  const newer = begun()
  newer.dispatch({ tag: 'superseded', release: releaseB })
  t.is(newer.edges.at(-1), 24)
  t.absent(isQuarantined(newer.state, releaseB))
})

test('level 2 exclusive: the new version loads, the old one releases and can resume', (t) => {
  const sim = installed(releaseA, { plan: exclusiveLevel2 })
  upgrade(sim, releaseB)
  const tags = tagsOf(sim)
  const order = ['start', 'release', 'flip', 'takeover'].map((tag) => tags.indexOf(tag))
  t.alike(
    order,
    order.toSorted((a, b) => a - b)
  )
  t.is(sim.procs.a?.role, 'released')
  t.is(sim.serving, releaseB)
  sim.exit('b')
  t.is(sim.serving, releaseA)
  t.is(sim.commands('start').length, 1, 'the old process never stopped')
  t.is(sim.commands('resume').length, 1)
})

test('a release timeout of the old version is attributed to the host', (t) => {
  const sim = installed(releaseA, { plan: exclusiveLevel2, release: 'release-timeout' })
  upgrade(sim, releaseB)
  t.is(sim.edges.at(-1), 30)
  t.is(sim.state.quarantine[0]?.code, 'baseline-bad')
  t.is(sim.state.quarantine[0]?.why, 'host')
  t.is(sim.serving, releaseA)
})

test('a takeover timeout rolls back, and a resume timeout causes a cold start', (t) => {
  const late = { plan: exclusiveLevel2, takeover: 'takeover-timeout' } as const
  const sim = installed(releaseA, { ...late, resume: 'takeover-timeout' })
  upgrade(sim, releaseB)
  t.is(sim.state.quarantine[0]?.code, 'start-timeout')
  t.is(sim.serving, releaseA)
  t.is(sim.commands('start').length, 2, 'the old version had to be started')
})

test('migration runs after the writer stops and before the flip', (t) => {
  const sim = installed(releaseA, { plan: migrating })
  upgrade(sim, releaseB)
  const tags = tagsOf(sim)
  t.ok(tags.indexOf('end') < tags.indexOf('migrate'))
  t.ok(tags.indexOf('migrate') < tags.indexOf('flip'))
  t.not(sim.pointer?.gen, '1-1')
  t.alike(sim.pointer?.prev, { release: releaseA, gen: '1-1', back: 'snapshot' })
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
    onTrial.dispatch({ tag: 'unhealthy', slot: onTrial.state.live })
    onTrial.advance(2_000)
    t.is(rollbackResult(onTrial), trial, `${name}, on trial`)

    const later = installed(releaseA, rules)
    upgrade(later, releaseB)
    later.advance(700_000)
    later.dispatch({ tag: 'fleet-rollback', release: releaseB, atMs: later.nowMs, why: 'halted' })
    later.advance(2_000)
    t.is(rollbackResult(later), after, `${name}, after the commit`)
    t.ok(later.serving !== null, 'something serves')
  }
})

function rollbackResult(sim: SimulatedHost): string {
  if (sim.state.op?.state === 'stuck') return 'stuck'
  if (sim.pointer?.release === releaseB) return 'kept'
  const rejected = [...sim.gens.values()].filter((gen) => gen.rejected).length
  if (sim.pointer?.gen === '1-1') return 'first'
  return rejected === 1 ? 'third' : 'nothing was rejected'
}

test('a rollback that loses data needs acceptLoss', (t) => {
  const sim = installed(releaseA, { plan: { ...migrating, back: 'none' } })
  upgrade(sim, releaseB)
  sim.advance(700_000)
  const left = sim.pointer?.gen ?? ''
  sim.dispatch({ tag: 'rollback' })
  t.is(sim.serving, releaseB)
  sim.dispatch({ tag: 'rollback', acceptLoss: true })
  t.is(sim.serving, releaseA)
  t.is(sim.pointer?.gen, '1-1')
  t.ok(sim.gens.get(left)?.rejected, 'the abandoned generation is kept and marked')
})

test('there is no rollback to an aborted version below the floor', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.dispatch({ tag: 'floor', noRollbackTo: [releaseA], forbiddenTargets: [releaseA] })
  sim.exit('b')
  t.is(sim.state.op?.state, 'stuck')
  t.alike(sim.commands('alarm').at(-1), { tag: 'alarm', what: 'kept', release: releaseB })
  sim.advance(2_000)
  t.is(sim.serving, releaseB, 'the app is still kept running')
  upgrade(sim, releaseC)
  t.is(sim.serving, releaseC, 'the next one ends it')
})

test('every edge is covered by a scenario', (t) => {
  const taken = new Set<number>()
  const note = (sim: SimulatedHost): void => sim.edges.forEach((edge) => taken.add(edge))
  for (const scenario of upgradeScenarios) {
    const sim = installed(releaseA, scenario.rules)
    playScenario(sim, scenario)
    note(sim)
  }
  for (const sim of extraRuns()) note(sim)
  const never = Object.keys(EDGES).filter((edge) => !taken.has(Number(edge)))
  // Edge 29 is covered in robustness.test.ts; 38 writes another kind of journal line.
  t.alike(never, ['29', '38'])
})

function upgradeThen(plan: Partial<HandoverPlan>, ...events: readonly Event[]): SimulatedHost {
  const sim = installed(releaseA, { plan, shadow: 'silent' })
  upgrade(sim, releaseB)
  for (const event of events) sim.dispatch(event)
  return sim
}

/** Runs that cover the edges no upgrade scenario takes. */
function extraRuns(): readonly SimulatedHost[] {
  const restarted = upgradeThen(withShadow)
  restarted.restart(true)
  const early = installed(releaseA)
  early.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  const op = early.state.op!
  early.state = { ...early.state, op: { ...op, state: 'admitted' } }
  early.dispatch({ tag: 'no-source', op: op.op })
  early.state = { ...early.state, op: { ...op, state: 'fetched' } }
  early.dispatch({ tag: 'hash-differs', op: op.op })
  early.state = { ...early.state, op: { ...op, state: 'verified' } }
  early.dispatch({ tag: 'failed', op: op.op, reason: 'tree-rule' })
  const later = upgradeThen(
    {},
    { tag: 'fleet-rollback', release: releaseB, atMs: 9e9, why: 'halted' }
  )
  later.dispatch({ tag: 'resume', release: releaseB, by: 'id' })
  const kept = new SimulatedHost()
  upgrade(kept, releaseA)
  kept.dispatch({ tag: 'unhealthy', slot: 'a' })
  kept.dispatch({ tag: 'keep' })
  const blocked = installed(releaseA, { plan: { shadow: 'require' }, shadow: 'unavailable' })
  upgrade(blocked, releaseB)
  const twice = installed(releaseA, { start: { [releaseA]: 'timeout' } })
  upgrade(twice, releaseB)
  twice.advance(700_000)
  twice.dispatch({ tag: 'rollback' })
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

test('the journal and the log keep the names that released versions use', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  t.is(replay(sim).op?.turn, 'upgrade')
  const turns = new Set(toText(sim.journal).match(/"turn":"\w+"/g))
  t.alike([...turns].toSorted(), ['"turn":"go"', '"turn":"no"'])
  const events: readonly Event[] = [
    { tag: 'set-target', release: releaseB, kind: 'code' },
    { tag: 'upgrade', release: releaseB, ground: 'turn' },
    { tag: 'snapshot-taken', op: 1 },
    { tag: 'tick' }
  ]
  t.alike(events.map(loggedTag), ['want', 'go', 'snapped', 'tick'])
})
