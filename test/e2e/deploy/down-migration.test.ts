/** Rolling state back after a migration. */
import { existsSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import type { Event } from '../../../lib/core/cutover/events.ts'
import type { Pair } from '../../../lib/core/records/current-pointer.ts'
import { StateFixture, release1, skip, release2 } from '../../support/host/state-fixture.ts'

interface OnTrial {
  readonly fixture: StateFixture
  readonly from: Pair
  readonly to: Pair
}

/** Puts the second version on trial, with new data in its migrated state. */
async function onTrial(t: TestContext, state: object, down = 'tools/down.js'): Promise<OnTrial> {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada', bob: 'Bob' })
  const migrate = { run: ['node', 'tools/migrate.js'], down: ['node', down], timeout: 20 }
  const kinds = { users: { is: 'durable' }, profiles: { is: 'durable' } }
  const all = { class: 'snapshot', schema: 2, from: [1], kinds, ...state }
  await fixture.place(release2, 'stateful-2', { change: { state: all, migrate } })
  t.is((await fixture.prepare(2, release2, from)).tag, 'prepared')
  const sealed = await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
  if (sealed.tag !== 'sealed') throw new Error(JSON.stringify(sealed))
  const prev = { ...from, back: 'snapshot' as const }
  await fixture.flip({ op: 2, release: release2, gen: sealed.gen, phase: 'trial', prev })
  fixture.store(release2, sealed.gen).add('eve', 'Eve')
  return { fixture, from, to: { release: release2, gen: sealed.gen } }
}

async function migrateDown({ fixture, from, to }: OnTrial): Promise<Event> {
  return await fixture.state.perform({ tag: 'down', op: 2, release: release2, from: to, to: from })
}

test('a down migration keeps data written since the handover', { skip }, async (t) => {
  const trial = await onTrial(t, { downTo: [1] })
  const { fixture, from, to } = trial
  t.alike(await migrateDown(trial), { tag: 'sealed', op: 2, gen: '1-3' })
  const store = fixture.store(release1, '1-3')
  t.alike([store.ids(), store.get('eve')], [['ada', 'bob', 'eve'], 'Eve'])
  t.is((await fixture.home.gens.metaOf('1-3'))?.from, to.gen, 'a third generation')
  await fixture.flip({ op: 2, release: release1, gen: '1-3', phase: 'committed', prev: null })
  await fixture.files.perform({ tag: 'gc', keep: [release1] })
  t.alike(await fixture.home.gens.rejected(), [to.gen], 'the abandoned generation is kept')
  t.ok(existsSync(fixture.home.gens.path(to.gen)))
  t.absent(existsSync(fixture.home.gens.path(from.gen)))
})

test('without a down migration, rollback needs lossOk', { skip }, async (t) => {
  const closed = await onTrial(t, {})
  t.alike(await migrateDown(closed), { tag: 'failed', op: 2, reason: 'migrate' })
  t.alike(
    closed.fixture.store(release2, closed.to.gen).ids(),
    ['ada', 'bob', 'eve'],
    'it is still there'
  )
  const open = await onTrial(t, { lossOk: true })
  t.alike(await migrateDown(open), { tag: 'sealed', op: 2, gen: open.from.gen })
  const before = open.fixture.store(release1, open.from.gen)
  t.alike(before.ids(), ['ada', 'bob'], 'it was never touched')
  await open.fixture.flip({ op: 2, ...open.from, phase: 'committed', prev: null })
  t.alike(
    await open.fixture.home.gens.rejected(),
    [open.to.gen],
    'the abandoned generation is kept'
  )
})

test('a failed down migration is cleaned up and counts as missing', { skip }, async (t) => {
  const trial = await onTrial(t, { downTo: [1] }, 'tools/no-such.js')
  t.alike(await migrateDown(trial), { tag: 'failed', op: 2, reason: 'migrate' })
  t.absent(existsSync(trial.fixture.home.gens.path('1-3')))
  t.ok(existsSync(trial.fixture.home.gens.path(trial.to.gen)))
  const accepted = await onTrial(t, { downTo: [1], lossOk: true }, 'tools/no-such.js')
  t.alike(await migrateDown(accepted), { tag: 'sealed', op: 2, gen: accepted.from.gen })
})

test('with an unchanged generation only the code is rolled back', async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  await fixture.place(release2, 'stateful-1')
  await fixture.prepare(2, release2, from)
  const to = { release: release2, gen: from.gen }
  const event = await fixture.state.perform({
    tag: 'down',
    op: 2,
    release: release2,
    from: to,
    to: from
  })
  t.alike(event, { tag: 'sealed', op: 2, gen: from.gen })
  const prev = { ...from, back: 'code' as const }
  await fixture.flip({ op: 2, ...to, phase: 'trial', prev })
  await fixture.flip({ op: 2, ...from, phase: 'committed', prev: null })
  t.alike(await fixture.home.gens.rejected(), [], 'nothing is left behind')
})
