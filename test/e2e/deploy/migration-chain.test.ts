/** Consecutive migrations of a running app. */
import test from 'brittle'
import { TestDaemon } from '../../support/host/test-daemon.ts'
import { skip } from '../../support/host/state-fixture.ts'
import {
  requestApp,
  local,
  tryUpgrade,
  launchedHome,
  openDaemon
} from '../../support/host/test-host.ts'

test('real state goes through three versions, with a restart in between', { skip }, async (t) => {
  const path = await launchedHome(t)
  const first = await TestDaemon.open(path, { local })
  t.is(await tryUpgrade(first, 'stateful1'), 'stateful1')
  for (const id of ['ada', 'bob', 'eve']) await requestApp(first, `/${id}`, `I am ${id}`)
  t.is(await requestApp(first, '/schema'), '1')
  await first.close()
  const testDaemon = await openDaemon(t, path)
  t.is(await tryUpgrade(testDaemon, 'stateful2'), 'stateful2')
  t.is(await requestApp(testDaemon, '/schema'), '2')
  t.is(await requestApp(testDaemon, '/ids'), 'ada bob eve')
  await requestApp(testDaemon, '/joe', 'I am joe')
  t.is(await tryUpgrade(testDaemon, 'stateful3'), 'stateful3')
  t.is(await requestApp(testDaemon, '/schema'), '3')
  t.is(await requestApp(testDaemon, '/ids'), 'ada bob eve joe')
  t.is(await requestApp(testDaemon, '/ada'), 'I am ada')
})
