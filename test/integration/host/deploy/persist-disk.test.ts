/** An app does not start while the disk of `persist/` is missing. A link to /dev/shm stands for that disk. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { Confinement } from '../../../../lib/host/launcher/process/confinement.ts'
import type { SpawnOrder } from '../../../../lib/host/launcher/types.ts'
import {
  diskRecordPath,
  isDiskMissing,
  persistMount,
  readDiskRecord
} from '../../../../lib/host/system/persist-disk.ts'
import { releases } from '../../../support/host/test-daemon.ts'
import { newHome, TestHost } from '../../../support/host/test-host.ts'
import { skipTest } from '../../../support/skip.ts'
import { until } from '../../../support/wait.ts'

const [first, second] = ['m'.repeat(52), 'w'.repeat(52)]
const data = 'x'.repeat(1_000)

/** A home whose `persist/` leads to another file system. Null if this machine has none. */
async function homeWithDisk(t: TestContext) {
  const home = await newHome(t)
  if (!fs.existsSync('/dev/shm') || fs.statSync('/dev/shm').dev === fs.statSync(home).dev) {
    skipTest(t, 'needs /dev/shm on a file system of its own')
    return null
  }
  const [disk, persist] = [fs.mkdtempSync('/dev/shm/upswell-'), join(home, 'persist')]
  t.teardown(() => fs.rmSync(disk, { recursive: true }), { order: 20 })
  const plug = (): void => {
    fs.rmSync(persist, { recursive: true, force: true })
    fs.symlinkSync(disk, persist)
  }
  const unplug = (): void => {
    fs.rmSync(persist)
    fs.mkdirSync(persist)
  }
  plug()
  return { home, disk, persist, plug, unplug }
}

async function installedHost(t: TestContext) {
  const found = await homeWithDisk(t)
  if (found === null) return null
  const folder = join(found.home, '..', 'app')
  fs.cpSync('fixtures/apps/good', folder, { recursive: true })
  const ota = JSON.parse(fs.readFileSync(join(folder, 'ota.json'), 'utf8')) as object
  const persist = { folders: ['records'] }
  fs.writeFileSync(join(folder, 'ota.json'), JSON.stringify({ ...ota, persist }))
  const laid = new Map([first, second].map((name) => [name, { folder, kind: 'code' as const }]))
  const host = new TestHost(t, found.home, { laid })
  await host.start()
  await host.daemon.upgradeTo(first)
  await host.daemon.until(({ op, pointer }) => op === null && pointer !== null)
  fs.writeFileSync(join(found.disk, 'records', '1'), data)
  // An empty disk has nothing to lose, and the node looks for its first file every two seconds.
  await until(() => readDiskRecord(found.home)?.sample['records/1'] === data.length)
  return { ...found, host }
}

const isHealthy = async ({ daemon }: TestHost): Promise<unknown> =>
  await daemon.until(({ slots, live }) => slots[live]?.status === 'healthy')

async function isWaiting(host: TestHost): Promise<boolean> {
  await host.daemon.deployer.idle()
  const { slots } = await host.daemon.deployer.view()
  return slots.a === null && slots.b === null && host.daemon.deployer.persistDisk.fault !== null
}

test('the app waits for its disk, or for the operator to accept the loss', async (t) => {
  const node = await installedHost(t)
  if (node === null) return
  const { home, host, persist } = node
  for (const end of [node.plug, () => fs.rmSync(diskRecordPath(home))]) {
    await host.stop()
    node.unplug()
    await host.start()
    t.ok(await isWaiting(host))
    t.alike(fs.readdirSync(persist), [], 'nothing is created')
    const text = host.daemon.deployer.persistDisk.fault ?? ''
    t.ok(text.includes(persist) && text.includes(diskRecordPath(home)), text)
    end()
    await isHealthy(host)
    t.is(host.daemon.deployer.persistDisk.fault, null)
  }
  t.alike([host.daemon.reports, fs.readdirSync(persist)], [[], ['records']])
})

test('a disk that is removed under the app is a fault of the host, and stops every start', async (t) => {
  const node = await installedHost(t)
  if (node === null) return
  const { daemon } = node.host
  node.unplug()
  daemon.dispatch({ tag: 'set-target', release: second, kind: 'code' })
  const { quarantine } = await daemon.until((state) => state.quarantine.length > 0)
  t.alike([quarantine[0]?.why, quarantine[0]?.code], ['host', 'mount'])
  t.ok(daemon.deployer.persistDisk.fault)
  t.is(await daemon.deployer.persistDisk.faultOf(releases.good), null, 'it keeps no data there')

  const launcher = new Confinement({ home: node.home }, noop)
  await launcher.init()
  const order = { release: first, gen: '1-1', argv: ['true'], env: {} } as unknown as SpawnOrder
  t.is(await launcher.confine('a', order), 'ENODEV', 'the launcher refuses without a daemon')
  node.plug()
  await daemon.until((state) => state.quarantine[0]?.active === false)
})

test('only a folder that has lost both its disk and its data is missing', async (t) => {
  const found = await homeWithDisk(t)
  if (found === null) return
  const { home, persist } = found
  const sample = { 'app.db': data.length, 'app.pid': 5, lock: 0 }
  const record = { mount: (await persistMount(home))!, releases: [], sample }
  const isMissing = async (): Promise<boolean> => await isDiskMissing(home, record)
  t.absent(await isMissing(), 'emptied in place')
  t.ok(
    await isDiskMissing(home, { ...record, mount: found.disk }),
    'a link to an empty mount point'
  )
  fs.rmSync(persist)
  fs.symlinkSync(join(found.disk, 'gone'), persist)
  t.ok(await isMissing(), 'a broken link')
  found.unplug()
  fs.writeFileSync(join(persist, 'app.db'), '')
  t.ok(await isMissing(), 'the running app has created an empty database')
  fs.writeFileSync(join(persist, 'app.db'), data)
  t.absent(await isMissing(), 'moved or restored with its data')

  fs.mkdirSync(join(home, 'daemon'))
  for (const text of ['', 'null', '{"mount":1}']) {
    fs.writeFileSync(diskRecordPath(home), text)
    t.is(readDiskRecord(home), null, 'a damaged record keeps no app down')
  }
})
