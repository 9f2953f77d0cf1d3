/** Creation, migration and garbage collection of state generations. */
import { existsSync, lstatSync, readdirSync, readlinkSync, symlinkSync } from 'node:fs'
import { chmod, mkdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import {
  StateFixture,
  release1,
  skip,
  release3,
  release2
} from '../../support/host/state-fixture.ts'

test('state migrates from schema 1 to 2 to 3 without loss', { skip }, async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada', bob: 'Bob' })
  t.is(from.gen, '1-1')
  const before = await fixture.digest(fixture.home.gens.path(from.gen))
  await fixture.place(release2, 'stateful-2')
  const prepared = await fixture.prepare(2, release2, from)
  t.is(prepared.tag, 'prepared')
  if (prepared.tag !== 'prepared') return
  const { transition, back, handover, gen } = prepared.plan
  t.alike([transition, back, handover, gen], [true, 'snapshot', 'exclusive', '1-1'])
  const sealed = await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
  t.alike(sealed, { tag: 'sealed', op: 2, gen: '2-2' })
  t.is(
    await fixture.digest(fixture.home.gens.path(from.gen)),
    before,
    'the old generation is unchanged'
  )
  const { digest, ...meta } = (await fixture.home.gens.metaOf('2-2')) ?? {}
  t.ok(digest, 'the check returns a hash')
  t.alike(meta, {
    schema: 2,
    class: 'snapshot',
    from: '1-1',
    op: 2,
    sealed: true,
    rejected: false
  })
  const store = fixture.store(release2, '2-2')
  t.alike([store.ids(), store.get('ada')], [['ada', 'bob'], 'Ada'])
  const prev = { ...from, back: 'snapshot' as const }
  await fixture.flip({ op: 2, release: release2, gen: '2-2', phase: 'trial', prev })
  t.is(readlinkSync(join(fixture.home.path, 'state/live')), '2-2')
  await fixture.flip({ op: 2, release: release2, gen: '2-2', phase: 'committed', prev })
  store.add('eve', 'Eve')
  await fixture.place(release3, 'stateful-3')
  const second = { release: release2, gen: '2-2' }
  t.is(
    (await fixture.prepare(3, release3, second)).tag,
    'prepared',
    'profiles are listed as retired'
  )
  t.alike(await fixture.state.perform({ tag: 'migrate', op: 3, release: release3, from: second }), {
    tag: 'sealed',
    op: 3,
    gen: '3-3'
  })
  t.alike(fixture.store(release3, '3-3').ids(), ['ada', 'bob', 'eve'])
  t.alike(readdirSync(join(fixture.home.path, 'tmp')), ['app'], 'nothing is left behind')
})

test('a release that cannot migrate the current schema is ineligible (S50)', async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  await fixture.place(release3, 'stateful-3')
  t.alike(await fixture.prepare(2, release3, from), {
    tag: 'failed',
    op: 2,
    reason: 'not-eligible'
  })
  await fixture.place(release2, 'stateful-2', {
    change: { state: { class: 'snapshot', schema: 2, from: [1] }, migrate: { run: ['node', 'x'] } }
  })
  t.alike(await fixture.prepare(2, release2, from), {
    tag: 'failed',
    op: 2,
    reason: 'not-eligible'
  })
})

test('a release with the same schema reuses the generation', async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  await fixture.place(release2, 'stateful-1')
  const prepared = await fixture.prepare(2, release2, from)
  t.is(prepared.tag, 'prepared')
  if (prepared.tag !== 'prepared') return
  const { transition, back, gen } = prepared.plan
  t.alike([transition, back, gen], [false, 'code', from.gen])
  const sealed = await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
  t.alike(sealed, { tag: 'sealed', op: 2, gen: from.gen })
})

test('unsealed generations are swept, and numbers are not reused', async (t) => {
  const fixture = await StateFixture.open(t)
  const { gens } = fixture.home
  const draft = { schema: 4, class: 'snapshot', from: '1-1', op: 7 } as const
  const gen = await gens.make(draft)
  await writeFile(join(gens.path(gen), 'half'), 'half')
  t.is(gen, '4-1')
  await fixture.home.sweep(null)
  t.absent(existsSync(gens.path(gen)))
  t.absent(existsSync(`${gens.path(gen)}.meta`))
  t.is(await gens.make(draft), '4-2')
  await fixture.home.discard(7)
  t.absent(existsSync(gens.path('4-2')))
  t.is(await gens.make(draft), '4-3')
  await gens.seal('4-3')
  await fixture.home.sweep(null)
  t.ok(existsSync(gens.path('4-3')))
  t.is(lstatSync(gens.path('4-3')).mode & 0o777, 0o700)
})

test('the generation of a rolled-back version is kept for the operator', async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  const { gens } = fixture.home
  const gen = await gens.make({ schema: 2, class: 'snapshot', from: from.gen, op: 2 })
  await gens.seal(gen)
  const prev = { ...from, back: 'snapshot' as const }
  await fixture.flip({ op: 2, release: release2, gen, phase: 'trial', prev })
  await fixture.flip({ op: 2, ...from, phase: 'committed', prev: null })
  t.ok((await gens.metaOf(gen))?.rejected)
  await fixture.files.perform({ tag: 'gc', keep: [release1] })
  t.ok(existsSync(gens.path(gen)))
  t.ok(existsSync(gens.path(from.gen)))
  t.alike(await gens.rejected(), [gen])
  t.is(readlinkSync(join(fixture.home.path, 'state/live')), from.gen)
})

test('the previous generation is removed only with the previous version', async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  const { gens } = fixture.home
  const gen = await gens.make({ schema: 2, class: 'snapshot', from: from.gen, op: 2 })
  await gens.seal(gen)
  const prev = { ...from, back: 'snapshot' as const }
  await fixture.flip({ op: 2, release: release2, gen, phase: 'trial', prev })
  await fixture.flip({ op: 2, release: release2, gen, phase: 'committed', prev })
  await fixture.files.perform({ tag: 'gc', keep: [release1, release2] })
  t.ok(existsSync(gens.path(from.gen)))
  await fixture.files.perform({ tag: 'gc', keep: [release2] })
  t.absent(existsSync(gens.path(from.gen)))
  t.ok(existsSync(gens.path(gen)))
})

test('state behind a link, or in a folder that others may write, is not touched', async (t) => {
  const fixture = await StateFixture.open(t)
  const { path, gens } = fixture.home
  const gen = await gens.make({ schema: 1, class: 'snapshot', from: null, op: 1 })
  await chmod(join(path, 'state'), 0o770)
  await t.exception(gens.check(gen), /written by group or others/)
  await chmod(join(path, 'state'), 0o700)
  await rename(gens.path(gen), join(path, 'elsewhere'))
  symlinkSync(join(path, 'elsewhere'), gens.path(gen))
  await t.exception(gens.check(gen), /is a link/)
  await rename(join(path, 'state'), join(path, 'moved'))
  symlinkSync(join(path, 'moved'), join(path, 'state'))
  await t.exception(gens.check(), /is a link/)
  await t.exception(fixture.home.prepare(), /is a link/)
})

test('without a jail no migration runs, and the rehearsal reports it', async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  fixture.jail = { tag: 'none', why: 'nothing here' }
  await fixture.place(release2, 'stateful-2')
  await fixture.prepare(2, release2, from)
  t.alike(await fixture.state.rehearse(2, release2, from, await fixture.copy(2, from.gen)), {
    tag: 'unavailable',
    op: 2,
    what: 'rehearse'
  })
  const command = { tag: 'migrate', op: 2, release: release2, from } as const
  t.alike(await fixture.state.perform(command), { tag: 'failed', op: 2, reason: 'unavailable' })
  t.alike(await fixture.home.gens.rejected(), [])
})

test('a generation without metadata is kept', async (t) => {
  const fixture = await StateFixture.open(t)
  const { gens } = fixture.home
  await mkdir(gens.path('0-4'))
  await fixture.home.sweep(null)
  await gens.gc(['0-4'])
  t.ok(existsSync(gens.path('0-4')))
  t.is(await gens.fresh({ schema: 1, class: 'none', from: null, op: 1 }), '1-5')
  t.is(await gens.fresh({ schema: 1, class: 'none', from: null, op: 1 }), '1-5', 'idempotent')
})

test('two upgrades in one second share no folder (S90)', async (t) => {
  const fixture = await StateFixture.open(t)
  const { home } = fixture
  const draft = { schema: 2, class: 'snapshot', from: '1-1' } as const
  const names = [
    await home.gens.make({ ...draft, op: 2 }),
    await home.gens.make({ ...draft, op: 3 }),
    ...[2, 3].flatMap((op) => [home.work(op), home.stateWork(op), home.snapshots(op)])
  ]
  t.is(new Set(names).size, 8)
  await home.discard(2)
  t.absent(existsSync(home.gens.path('2-1')))
  t.ok(existsSync(home.gens.path('2-2')))
})

test('a failing check of the old version does not block an upgrade', { skip }, async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  await fixture.place(release2, 'stateful-1', {
    change: { check: { run: ['node', 'tools/check.js'] } }
  })
  await writeFile(join(fixture.home.tree(release1), 'tools/check.js'), 'process.exit(3)')
  await fixture.prepare(2, release2, from)
  const event = await fixture.state.rehearse(2, release2, from, await fixture.copy(2, from.gen))
  t.alike(event, { tag: 'rehearsed', op: 2 })
})
