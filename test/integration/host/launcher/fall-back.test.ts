/** A daemon that cannot write leaves the app to the launcher, however far it had come. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { encodePointer } from '../../../../lib/core/records/current-pointer.ts'
import { requestFallback } from '../../../../lib/host/launcher/client.ts'
import { httpGet } from '../../../support/host/http-load.ts'
import { openRig, type LauncherRig } from '../../../support/host/launcher-rig.ts'
import { waitFor } from '../../../support/wait.ts'

const release = '1'.repeat(52)

async function started(t: TestContext, app = 'good', changes = {}) {
  const rig = await openRig(t)
  await rig.install(release, app, changes)
  const pointer = { v: 1, seq: 1, op: 1, release, gen: '0-1', phase: 'trial', prev: null } as const
  writeFileSync(join(rig.home.path, 'current'), encodePointer(pointer))
  await rig.start('a', release)
  await rig.waitFor('healthy', 'a')
  await waitFor('the saved start', () => existsSync(join(rig.home.path, 'app-trial.json')))
  return rig
}

async function routedAfterFallback(rig: LauncherRig) {
  await rig.disconnect()
  await requestFallback(rig.home.run)
  await sleep(500)
  await rig.connect()
  return (await rig.view()).routed
}

test('an app that was started but not yet routed to gets its traffic', async (t) => {
  const rig = await started(t)
  const [port, pid] = [await rig.port(), await rig.pid('a')]
  await rig.disconnect()
  t.ok(await requestFallback(rig.home.run))
  t.is(await httpGet(port), 'good')
  await rig.connect()
  t.is(await rig.pid('a'), pid, 'without a second start')
})

test('traffic that the daemon has taken from the app stays away', async (t) => {
  const rig = await started(t)
  await rig.perform({ tag: 'route', slot: 'a' })
  await rig.client.request('route', { slot: null })
  t.is(await routedAfterFallback(rig), null)
})

test('an app that has exited for good gets no traffic', async (t) => {
  const rig = await started(t)
  process.kill(await rig.pid('a'), 'SIGKILL')
  await waitFor('the exit', async () => (await rig.view()).slots.a?.status === 'down')
  t.is(await routedAfterFallback(rig), null)
})

test('an app that has released its state gets no traffic, as a migration may be running', async (t) => {
  const rig = await started(t, 'steady', { handover: { class: 'exclusive' } })
  await rig.perform({ tag: 'release', slot: 'a' })
  await rig.waitFor('released', 'a')
  t.is(await routedAfterFallback(rig), null)
})

test('an exclusive app that still holds its state gets its traffic', async (t) => {
  const rig = await started(t, 'steady', { handover: { class: 'exclusive' } })
  t.is(await routedAfterFallback(rig), 'a')
})
