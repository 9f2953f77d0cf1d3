import { once } from 'node:events'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { httpGet } from '../../../support/host/http-load.ts'
import { openRig, type LauncherRig, type OtaOverrides } from '../../../support/host/launcher-rig.ts'

/** `ota-node quit --keep-app` stops the launcher and daemon but leaves the app running. */
const release = '1'.repeat(52)

async function served(
  t: TestContext,
  app: string,
  change: OtaOverrides = {}
): Promise<[string, LauncherRig]> {
  const folder = await t.tmp()
  const rig = await openRig(t, folder)
  await rig.install(release, app, change)
  await rig.serve('a', release)
  return [folder, rig]
}

test('an app that holds its sockets outlives its launcher; the next launcher stops it', async (t) => {
  // The app prints constantly, so a closed output pipe would kill it.
  const [folder, rig] = await served(t, 'odd', { start: ['node', 'server.mjs', 'prints'] })
  const [pid, port] = [await rig.pid('a'), await rig.port()]
  const ended = once(rig.launcher, 'exit')
  t.is((await rig.client.request('quit', { app: 'keep' }))['pid'], pid)
  t.alike(await ended, [0, null])
  for (let count = 0; count < 20; count++) t.is(await httpGet(port), 'odd')
  const next = await openRig(t, folder)
  t.is(startTime(pid), null, 'the next launcher stopped it')
  await next.install(release, 'odd', { start: ['node', 'server.mjs', 'none'] })
  await next.serve('a', release)
  t.is(await httpGet(await next.port()), 'odd')
})

test('keep-app is refused for an app behind the proxy', async (t) => {
  const [, rig] = await served(t, 'good')
  const pid = await rig.pid('a')
  const { refused } = await rig.client.request('quit', { app: 'keep' })
  t.ok(String(refused).includes('unreachable without it'))
  t.is(await httpGet(await rig.port()), 'good')
  const ended = once(rig.launcher, 'exit')
  await rig.client.request('quit')
  t.alike(await ended, [0, null])
  while (startTime(pid) !== null) await sleep(10)
  t.pass('the app exited with the launcher')
})
