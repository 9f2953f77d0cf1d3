// Cleaning of the app's TMPDIR.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  symlinkSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { DAY, MINUTE } from '../../../../lib/core/base/units.ts'
import { TemporaryFiles } from '../../../../lib/host/deploy/home/temporary-files.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { newHome, TestHost } from '../../../support/host/test-host.ts'
import { skipWithout } from '../../../support/programs.ts'
import { until } from '../../../support/wait.ts'

const nowMs = Date.now()

/** Writes a file that was last read and written so many days from now. */
function write(path: string, readDays: number, writtenDays = readDays): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, '')
  utimesSync(path, new Date(nowMs + readDays * DAY), new Date(nowMs + writtenDays * DAY))
}

async function cleanerAt(t: TestContext, days: number) {
  const [folder, clock] = [join(await t.tmp(), 'tmp'), new DrivenClock()]
  await clock.drive(nowMs + days * DAY - clock.wallMs())
  mkdirSync(folder)
  const files = new TemporaryFiles(clock, folder)
  t.teardown(async () => await files.close())
  const list = (): string[] => readdirSync(folder, { recursive: true }).map(String).toSorted()
  return { folder, clock, files, list }
}

test('what nobody has used for ten days goes, and no link is followed', async (t) => {
  const { folder, files, list } = await cleanerAt(t, 11)
  write(join(folder, 'old/deep/upload'), 0)
  write(join(folder, 'mixed/old'), 0)
  write(join(folder, 'mixed/written'), 0, 2)
  write(join(folder, 'read'), 2, 0)
  writeFileSync(Buffer.from([...Buffer.from(`${folder}/`), 0xff]), '')
  write(join(folder, '../outside/old'), 0)
  symlinkSync('../outside', join(folder, 'link'))
  execFileSync('mkfifo', [join(folder, 'pipe')])
  await files.clean()
  t.alike(list(), ['mixed', 'mixed/written', 'pipe', 'read'])
  t.ok(existsSync(join(folder, '../outside/old')))
})

test('a sticky file stays, and so does whatever is locked', async (t) => {
  if (skipWithout(t, 'flock')) return
  const { folder, files, list } = await cleanerAt(t, 11)
  for (const name of ['sticky', 'lock', 'held/deep/old', 'shared/old']) write(join(folder, name), 0)
  for (const name of ['sticky', 'shared']) chmodSync(join(folder, name), 0o1700)
  const locks = ['lock', 'flock', '--shared', 'held', 'sh', '-c', 'echo; exec cat']
  const holder = spawn('flock', locks, { cwd: folder })
  await once(holder.stdout, 'data')
  await files.clean()
  t.alike(list(), ['held', 'held/deep', 'held/deep/old', 'lock', 'sticky'])
  holder.stdin.end()
  await once(holder, 'exit')
  await files.clean()
  t.alike(list(), ['sticky'])
})

test('a file that was just unpacked with old times stays while the app runs', async (t) => {
  const { folder, clock, files, list } = await cleanerAt(t, 0)
  write(join(folder, 'unpacked'), -400)
  await clock.advance(15 * MINUTE)
  await files.clean()
  t.alike(list(), ['unpacked'])
  await clock.drive(11 * DAY)
  await until(() => list().length === 0)
})

test('a reboot empties the folder, and a restart keeps recent files', async (t) => {
  const { folder, files, list } = await cleanerAt(t, 0)
  write(join(folder, 'old'), -11)
  write(join(folder, 'recent'), -1)
  await files.cleanUnused(30 * DAY)
  t.alike(list(), ['recent'])
  await files.cleanUnused(MINUTE)
  t.alike(list(), [])
})

test('a node cleans the folder at its start, but not under a running app', async (t) => {
  const host = new TestHost(t, await newHome(t), {})
  await host.start()
  await host.daemon.install('good')
  const path = join(host.home, 'tmp/app/upload')
  write(path, -400)
  await host.start()
  t.ok(existsSync(path))
  await host.stop()
  await host.start()
  t.absent(existsSync(path))
})
