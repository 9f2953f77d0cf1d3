/** Tests socket handover between level 2 apps through a real launcher and deployer. */
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { isQuarantined } from '../../../lib/core/cutover/quarantine.ts'
import { findJail } from '../../../lib/host/sandbox/jail/jail.ts'
import type { TestDaemon } from '../../support/host/test-daemon.ts'
import { releases } from '../../support/host/test-daemon.ts'
import { httpGet, startLoad } from '../../support/host/http-load.ts'
import { makeTree, type OtaOverrides } from '../../support/host/launcher-rig.ts'
import { launchedHome, openDaemon } from '../../support/host/test-host.ts'

interface Setup {
  readonly daemon: TestDaemon
  readonly port: number
  readonly before: number | null | undefined
}

/** Creates a home with release "good" active and release "slow" as the candidate. */
async function setUp(t: TestContext, app: string, change: OtaOverrides): Promise<Setup> {
  const folder = await t.tmp()
  const apps = join(folder, 'root', 'fixtures', 'apps')
  await cp('fixtures/apps', apps, { recursive: true })
  const off = { shadow: { policy: 'off' }, network: { policy: 'off' } }
  const quick = { ...off, handover: { warm: 1, observe: 0.5, linger: 0.3 } }
  await makeTree(join(apps, 'good'), 'steady', { ...quick, start: ['node', 'server.mjs', 'old'] })
  await makeTree(join(apps, 'slow'), app, { ...quick, ...change })
  const path = await launchedHome(t)
  const cwd = process.cwd()
  process.chdir(join(folder, 'root'))
  const daemon = await openDaemon(t, path).finally(() => process.chdir(cwd))
  await daemon.install('good')
  const { listens, slots, routed } = await daemon.deployer.view()
  const port = Number(listens['http']?.split(':').at(-1))
  return { daemon, port, before: slots[routed ?? 'a']?.pid }
}

test('an upgrade hands over the socket without losing requests', async (t) => {
  const { daemon, port } = await setUp(t, 'steady', { start: ['node', 'server.mjs', 'new'] })
  const load = startLoad(port)
  await daemon.upgrade('slow')
  await daemon.until(({ op, pointer }) => op === null && pointer?.release === releases.slow)
  await load.answered('new')
  await load.stop()
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
  t.is(await httpGet(port), 'new')
  const { slots } = await daemon.deployer.view()
  t.is([slots.a, slots.b].filter((slot) => slot?.status === 'up').length, 1, 'the old app exited')
})

test('a version that never takes over is quarantined, and the old one keeps serving', async (t) => {
  const start = ['node', 'server.mjs', 'never-primary']
  // The standby period ends well before the takeover timeout.
  const handover = { warm: 1, observe: 0.5, linger: 0.3 }
  const { daemon, port, before } = await setUp(t, 'odd', { start, handover })
  const load = startLoad(port)
  await daemon.upgrade('slow')
  const state = await daemon.until(({ op }) => op === null)
  await load.stop()
  t.is(load.lost(), 0)
  t.is(state.pointer?.release, releases.good)
  t.ok(isQuarantined(state, releases.slow))
  t.is(await httpGet(port), 'old')
  const { slots, routed } = await daemon.deployer.view()
  t.is(slots[routed ?? 'b']?.pid, before, 'its process was never stopped')
})

test('a crash during the trial fails over to the warm standby', async (t) => {
  const start = ['node', 'server.mjs', 'new']
  // A long standby period makes the test independent of machine load.
  const handover = { warm: 60, observe: 0.5, linger: 0.3 }
  const { daemon, port } = await setUp(t, 'steady', { start, handover })
  await daemon.upgrade('slow')
  await daemon.until(({ op }) => op?.state === 'trial' && op.warm)
  while ((await daemon.deployer.view()).armed === null) await sleep(10)
  while ((await httpGet(port).catch(String)) !== 'new') await sleep(5)
  await sleep(100)
  const { armed, slots } = await daemon.deployer.view()
  const pid = armed === null ? null : slots[armed.on]?.pid
  if (pid === null || pid === undefined) throw new Error('nothing is armed')
  process.kill(pid, 'SIGKILL')
  while ((await httpGet(port).catch(String)) !== 'old') await sleep(1)
  const state = await daemon.until(({ op }) => op === null)
  t.is(state.pointer?.release, releases.good)
  t.is(daemon.reports.at(-1)?.reason, 'exit')
  t.is(await httpGet(port), 'old')
})

const needsJail = (await findJail()).tag === 'jail' ? {} : { skip: true }

test(
  'an app that waits for takeover is activated in its shadow run and passes',
  needsJail,
  async (t) => {
    const shadow = { policy: 'require', window: 1 }
    const start = ['node', 'server.mjs', 'new']
    const { daemon, port } = await setUp(t, 'steady', { start, shadow })
    await daemon.upgrade('slow')
    const state = await daemon.until(({ op }) => op === null || op.state === 'waiting')
    t.is(state.pointer?.release, releases.slow, 'the required shadow run passed')
    t.is(await httpGet(port), 'new')
  }
)
