/** Abnormal termination of migration hooks. */
import test from 'brittle'
import { skip, failed, runMigration, prepareMigration } from '../../support/host/state-fixture.ts'

test('S89 error exits, signals and excessive output fail a migration', { skip }, async (t) => {
  for (const last of [
    'exit 1',
    'exit 2',
    'exit 30',
    'exit 31',
    'exit 127',
    'exit 64',
    'signal 9'
  ]) {
    const setup = await prepareMigration(t, 'stateful-2', { hook: 'exits', last })
    t.alike(await runMigration(t, setup), failed('migrate'), last)
  }
  const floods = await prepareMigration(t, 'stateful-2', { hook: 'floods' })
  t.alike(await runMigration(t, floods), failed('migrate'))
  t.ok(
    floods.fixture.logged.some(({ facts }) =>
      /exceeded the output limit/.test(String(facts['text']))
    )
  )
})
