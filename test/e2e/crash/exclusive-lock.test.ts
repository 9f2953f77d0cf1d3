// End-to-end upgrades of an app that holds an exclusive lock on its state.
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { isQuarantined } from '../../../lib/core/cutover/quarantine.ts'
import type { CutoverState } from '../../../lib/core/cutover/state.ts'
import { noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import type { TestDaemon } from '../../support/host/test-daemon.ts'
import { releases } from '../../support/host/test-daemon.ts'
import { httpGet, startLoad } from '../../support/host/http-load.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { launchedHome, openDaemon } from '../../support/host/test-host.ts'

interface Upgraded {
  readonly daemon: TestDaemon
  readonly port: number
  readonly before: number | null | undefined
}

async function installed(t: TestContext, warm: number): Promise<Upgraded> {
  const folder = await t.tmp()
  const apps = join(folder, 'root', 'fixtures', 'apps')
  await cp('fixtures/apps', apps, { recursive: true })
  const off = { shadow: { policy: 'off' }, network: { policy: 'off' } }
  for (const [appFolder, name, warmSeconds] of [
    ['good', 'old', 0.5],
    ['slow', 'new', warm]
  ] as const) {
    const handover = { warm: warmSeconds, observe: 0.5, linger: 0.1 }
    const start = ['node', 'server.mjs', name]
    await makeTree(join(apps, appFolder), 'store', { ...off, handover, start })
  }
  const path = await launchedHome(t)
  const here = process.cwd()
  const env = { MODULES: join(here, 'node_modules') }
  const local = { ...noLocalApp, shadow: 'off', phoneHome: 'off', env } as const
  process.chdir(join(folder, 'root'))
  const daemon = await openDaemon(t, path, { local }).finally(() => process.chdir(here))
  await daemon.install('good')
  const { listens, slots, routed } = await daemon.deployer.view()
  const port = Number(listens['http']?.split(':').at(-1))
  return { daemon, port, before: slots[routed ?? 'a']?.pid }
}

function isUpgraded({ op, pointer }: CutoverState): boolean {
  return op === null && pointer?.release === releases.slow
}

test('the new version loads, then takes the lock, with no connection refused', async (t) => {
  const { daemon, port } = await installed(t, 1)
  const load = startLoad(port)
  await daemon.upgrade('slow')
  await daemon.until(isUpgraded)
  await load.answered('new')
  await load.stop()
  t.comment(`${load.sent()} requests, ${load.lost()} lost, ${[...load.answers].join(' ')}`)
  t.is(await httpGet(port), 'new')
  t.ok((load.answers.get('old') ?? 0) > 0 && (load.answers.get('new') ?? 0) > 0)
  const { slots } = await daemon.deployer.view()
  t.is(
    [slots.a, slots.b].filter((slot) => slot?.status === 'up').length,
    1,
    'the old process has exited'
  )
})

test('S74 a crash on trial returns the lock to the old process', async (t) => {
  const { daemon, port, before } = await installed(t, 30)
  await daemon.upgrade('slow')
  await daemon.until(({ op }) => op?.state === 'trial' && op.warm)
  while ((await httpGet(port).catch(String)) !== 'new') await sleep(20)
  const { slots, routed } = await daemon.deployer.view()
  process.kill(slots[routed ?? 'b']?.pid ?? 0, 'SIGKILL')
  const state = await daemon.until(({ op }) => op === null)
  t.is(state.pointer?.release, releases.good)
  t.ok(isQuarantined(state, releases.slow))
  while ((await httpGet(port).catch(String)) !== 'old') await sleep(20)
  const after = await daemon.deployer.view()
  t.is(after.slots[after.routed ?? 'b']?.pid, before, 'its process never stopped')
})
