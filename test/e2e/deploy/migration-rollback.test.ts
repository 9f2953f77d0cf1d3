/** Failed migrations and rollbacks of a running app. */
import test from 'brittle'
import { isQuarantined } from '../../../lib/core/cutover/quarantine.ts'
import { releases } from '../../support/host/test-daemon.ts'
import { skip } from '../../support/host/state-fixture.ts'
import { requestApp, tryUpgrade, launchedHome, openDaemon } from '../../support/host/test-host.ts'

test(
  'a version that loses data is rejected, and the old one keeps serving',
  { skip },
  async (t) => {
    const testDaemon = await openDaemon(t, await launchedHome(t))
    await tryUpgrade(testDaemon, 'stateful1')
    for (const id of ['ada', 'bob', 'eve']) await requestApp(testDaemon, `/${id}`, `I am ${id}`)
    t.is(await tryUpgrade(testDaemon, 'lossy'), 'stateful1')
    t.is(testDaemon.reports.at(-1)?.reason, 'kind-lost')
    t.ok(testDaemon.state !== null && isQuarantined(testDaemon.state, releases.lossy))
    t.is(await requestApp(testDaemon, '/ids'), 'ada bob eve')
    t.is(await tryUpgrade(testDaemon, 'stateful2'), 'stateful2', 'a later release works')
  }
)

test('a rollback keeps data written by the new version', { skip }, async (t) => {
  const testDaemon = await openDaemon(t, await launchedHome(t))
  await tryUpgrade(testDaemon, 'stateful1')
  await requestApp(testDaemon, '/ada', 'I am ada')
  await tryUpgrade(testDaemon, 'stateful2')
  await requestApp(testDaemon, '/bob', 'I am bob')
  testDaemon.dispatch({ tag: 'rollback' })
  await testDaemon.until(
    ({ pointer, op }) => pointer?.release === releases.stateful1 && op === null
  )
  t.is(await requestApp(testDaemon, '/schema'), '1')
  t.is(await requestApp(testDaemon, '/ids'), 'ada bob')
  t.is((await testDaemon.deployer.home.gens.rejected()).length, 1)
})
