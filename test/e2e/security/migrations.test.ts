/** Faulty and hostile state migrations. */
import { existsSync, lstatSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { reasonCode, quarantineKind } from '../../../lib/core/cutover/failure-reasons.ts'
import {
  skip,
  release2,
  failed,
  runMigration,
  prepareMigration
} from '../../support/host/state-fixture.ts'

test('S73 a throwing, hanging or silent migration leaves state unchanged', { skip }, async (t) => {
  for (const hook of ['throws', 'silent', 'other-schema']) {
    t.alike(
      await runMigration(t, await prepareMigration(t, 'stateful-2', { hook })),
      failed('migrate'),
      hook
    )
  }
  const migrate = { run: ['node', 'tools/migrate.js'], down: ['node', 'x'], timeout: 1 }
  const hangs = await prepareMigration(t, 'stateful-2', { hook: 'hangs', change: { migrate } })
  t.alike(await runMigration(t, hangs), failed('migrate'))
  t.ok(hangs.fixture.logged.some(({ facts }) => /timed out/.test(String(facts['text']))))
})

test('S73 a version whose migration loses users is rejected', { skip }, async (t) => {
  const lossy = await prepareMigration(t, 'lossy')
  t.alike(await runMigration(t, lossy), failed('kind-lost'))
  const text = lossy.fixture.logged.find(({ event }) => event === 'state-not-moved')?.facts['text']
  t.is(text, 'kind "users" counted 3 before and 2 after')
  for (const reason of ['migrate', 'check', 'kind-lost'] as const) {
    t.alike([reasonCode(reason), quarantineKind(reason)], ['MIGRATION_FAILED', 'own'])
  }
})

test('S73 a migration is stopped at its disk limit', { skip }, async (t) => {
  const limits = { disk: 64 * 2 ** 20 }
  const fills = await prepareMigration(t, 'stateful-2', { hook: 'fills', change: { limits } })
  t.alike(await runMigration(t, fills), failed('migrate'))
})

test('S73 the rehearsal detects a non-deterministic migration', { skip }, async (t) => {
  const { fixture, from, before } = await prepareMigration(t, 'stateful-2', { hook: 'differs' })
  const copy = await fixture.copy(2, from.gen)
  t.alike(await fixture.state.rehearse(2, release2, from, copy), failed('migrate'))
  t.ok(fixture.logged.some(({ facts }) => facts['text'] === 'a second run differs'))
  t.is(await fixture.digest(fixture.home.gens.path(from.gen)), before)
})

test('S73 a rehearsal is repeatable and can request a retry', { skip }, async (t) => {
  const good = await prepareMigration(t, 'stateful-2')
  const copy = await good.fixture.copy(2, good.from.gen)
  for (let run = 0; run < 2; run++) {
    const event = await good.fixture.state.rehearse(2, release2, good.from, copy)
    t.is(event.tag, 'rehearsed')
    t.ok(event.tag === 'rehearsed' && (event.pauseMs ?? 0) > 0, 'estimates the write pause')
  }
  t.ok(existsSync(join(good.fixture.home.rehearsed(2), 'users/ada.json')))
  t.alike(readdirSync(good.fixture.home.snapshots(2)).toSorted(), ['made', 'state'])
  const later = await prepareMigration(t, 'stateful-2', { hook: 'exits', last: 'exit 75' })
  const event = await later.fixture.state.rehearse(
    2,
    release2,
    later.from,
    await later.fixture.copy(2, later.from.gen)
  )
  t.alike(event, { tag: 'retry-later', op: 2 })
  t.alike(await runMigration(t, later), failed('migrate'), 'no retry during handover')
})

test('S73 a migration can access only its own output folder', { skip }, async (t) => {
  const setup = await prepareMigration(t, 'stateful-2', { hook: 'reaches-out' })
  t.alike(await runMigration(t, setup), { tag: 'sealed', op: 2, gen: '2-2' })
  const { gens } = setup.fixture.home
  t.absent(existsSync(join(gens.path('2-2'), 'done')))
  t.ok(lstatSync(join(gens.path('2-2'), 'outside')).isSymbolicLink(), 'kept, and never followed')
  const { uid } = lstatSync('/etc')
  t.is(lstatSync('/etc/passwd').uid, uid)
  const setId = await prepareMigration(t, 'stateful-2', { hook: 'set-id' })
  t.alike(await runMigration(t, setId), failed('migrate'))
})

test('S76 already invalid state is not blamed on the new version', { skip }, async (t) => {
  const { fixture, from } = await prepareMigration(t, 'stateful-2')
  writeFileSync(join(fixture.home.gens.path(from.gen), 'schema'), '4\n')
  const event = await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
  t.alike(event, failed('baseline-bad'))
})
