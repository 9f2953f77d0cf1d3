/** Failed migrations and rollbacks of a running app. */
import test from 'brittle'
import { isQuarantined } from '../../../lib/cutover/quarantine.ts'
import { releases } from '../../support/host/test-daemon.ts'
import { skip } from '../../support/host/state-fixture.ts'
import { requestApp, daemon, home, tryUpgrade } from '../../support/host/live-app.ts'

test(
  'a version that loses data is rejected, and the old one keeps serving',
  { skip },
  async (t) => {
    const conductor = await daemon(t, await home(t))
    await tryUpgrade(conductor, 'stateful1')
    for (const id of ['ada', 'bob', 'eve']) await requestApp(conductor, `/${id}`, `I am ${id}`)
    t.is(await tryUpgrade(conductor, 'lossy'), 'stateful1')
    t.is(conductor.reports.at(-1)?.reason, 'kind-lost')
    t.ok(conductor.state !== null && isQuarantined(conductor.state, releases.lossy))
    t.is(await requestApp(conductor, '/ids'), 'ada bob eve')
    t.is(await tryUpgrade(conductor, 'stateful2'), 'stateful2', 'a later release works')
  }
)

test('a rollback keeps data written by the new version', { skip }, async (t) => {
  const conductor = await daemon(t, await home(t))
  await tryUpgrade(conductor, 'stateful1')
  await requestApp(conductor, '/ada', 'I am ada')
  await tryUpgrade(conductor, 'stateful2')
  await requestApp(conductor, '/bob', 'I am bob')
  conductor.dispatch({ tag: 'rollback' })
  await conductor.until(({ pointer, op }) => pointer?.release === releases.stateful1 && op === null)
  t.is(await requestApp(conductor, '/schema'), '1')
  t.is(await requestApp(conductor, '/ids'), 'ada bob')
  t.is((await conductor.deployer.home.gens.rejected()).length, 1)
})
