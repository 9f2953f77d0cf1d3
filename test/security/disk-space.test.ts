/** Upgrades and rollbacks on a full disk. */
import { execFileSync } from 'node:child_process'
import { existsSync, lstatSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { MIB } from '../../lib/core/base/units.ts'
import { Home } from '../../lib/host/deploy/home/home.ts'
import { realDisk } from '../../lib/host/system/disk.ts'
import { JournalFile } from '../../lib/host/deploy/home/journal-file.ts'
import { StateFixture, release1, skip, release2 } from '../support/host/state-fixture.ts'
import { skipTest } from '../support/skip.ts'
import { until } from '../support/wait.ts'

/** Mounts a tmpfs and returns its path. Skips the test and returns null if mounting fails. */
async function mountTmpfs(t: TestContext, options: string): Promise<string | null> {
  const folder = join(await t.tmp(), 'disk')
  mkdirSync(folder, { mode: 0o700 })
  try {
    const how = `${options},mode=700`
    execFileSync('mount', ['-t', 'tmpfs', '-o', how, 'tmpfs', folder], { stdio: 'ignore' })
  } catch {
    skipTest(t, 'no file system can be mounted here')
    return null
  }
  t.teardown(() => execFileSync('umount', ['-l', folder]))
  return folder
}

function remount(folder: string, options: string): void {
  execFileSync('mount', ['-o', `remount,${options}`, folder], { stdio: 'ignore' })
}

test('S75 insufficient space is detected before the app is stopped', async (t) => {
  const path = await mountTmpfs(t, 'size=100m')
  if (path === null) return
  const fixture = await StateFixture.open(t, path)
  const from = await fixture.installFirst({ ada: 'Ada' })
  await fixture.place(release2, 'stateful-2')
  remount(path, 'size=200m')
  t.is((await fixture.prepare(2, release2, from)).tag, 'prepared')
  const large = join(fixture.home.gens.path(from.gen), 'large')
  writeFileSync(large, new Uint8Array(64 * MIB))
  remount(path, 'size=100m')
  const failed = { tag: 'failed', op: 2, reason: 'disk' }
  t.alike(await fixture.perform({ tag: 'preflight', op: 2, release: release2 }), failed)
  t.alike(await fixture.prepare(2, release2, from), failed, 'checked again before a transition')
  t.alike(await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from }), failed)
  t.is(statSync(large).size, 64 * MIB)
  remount(path, 'size=400m')
  t.is((await fixture.perform({ tag: 'preflight', op: 2, release: release2 })).tag, 'preflighted')
  t.is((await fixture.prepare(2, release2, from)).tag, 'prepared')
})

test('S75 insufficient inodes fail the preflight', async (t) => {
  const path = await mountTmpfs(t, 'size=400m,nr_inodes=90')
  if (path === null) return
  const fixture = await StateFixture.open(t, path)
  const from = await fixture.installFirst({ ada: 'Ada' })
  t.is(from.release, release1)
  await fixture.place(release2, 'stateful-2')
  t.alike(await fixture.perform({ tag: 'preflight', op: 2, release: release2 }), {
    tag: 'failed',
    op: 2,
    reason: 'disk'
  })
})

test('S75 a rollback on a full disk uses the reserve', async (t) => {
  const path = await mountTmpfs(t, 'size=100m')
  if (path === null) return
  const fixture = await StateFixture.open(t, path)
  const from = await fixture.installFirst({ ada: 'Ada' })
  const journal = await JournalFile.open(realDisk(), path, () => 5)
  const gen = await fixture.home.gens.make({ schema: 2, class: 'snapshot', from: from.gen, op: 2 })
  await fixture.home.gens.seal(gen)
  const prev = { ...from, back: 'snapshot' as const }
  await fixture.flip({ op: 2, release: release2, gen, phase: 'trial', prev })
  fill(path)
  await journal.append([{ tag: 'hold', on: true }])
  t.absent(existsSync(join(path, 'reserve')))
  writeFileSync(join(path, 'reserve'), '')
  fill(path)
  const back = { op: 2, ...from, phase: 'committed' as const, prev: null }
  // With the reserve used up, the flip may fail but must leave the old pointer intact.
  const result = await fixture.flip(back)
  t.ok(result.tag === 'flipped' || (result.tag === 'flip-failed' && result.reason === 'disk'))
  remount(path, 'size=200m')
  t.is((await fixture.flip(back)).tag, 'flipped')
  t.ok((await fixture.home.gens.metaOf(gen))?.rejected)
  remount(path, 'ro')
  const readOnly = await fixture.flip({ ...back, phase: 'committed' })
  t.ok(readOnly.tag === 'flip-failed' && readOnly.reason === 'denied')
  t.is((await fixture.home.pointer())?.gen, from.gen)
  remount(path, 'rw')
})

function fill(path: string): void {
  try {
    for (let i = 0; ; i++)
      writeFileSync(join(path, `fill-${i}`), new Uint8Array(MIB), { flag: 'a' })
  } catch {
    // The disk is now full.
  }
}

test(
  'S75 a disk filled by other programs during migration does not count against the release',
  { skip },
  async (t) => {
    const path = await mountTmpfs(t, 'size=300m')
    if (path === null) return
    const fixture = await StateFixture.open(t, path)
    const from = await fixture.installFirst({ ada: 'Ada' })
    await fixture.place(release2, 'stateful-2', { hook: 'hangs' })
    await fixture.prepare(2, release2, from)
    const migration = fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
    await until(() => existsSync(fixture.home.gens.path('2-2')))
    fill(path)
    t.alike(await migration, { tag: 'failed', op: 2, reason: 'disk' })
  }
)

test('sealing state changes its owner without following symlinks', async (t) => {
  if (process.getuid?.() !== 0) {
    skipTest(t, 'chown requires root')
    return
  }
  const folder = await t.tmp()
  const user = { name: 'app', uid: 65_534, gid: 65_534 }
  const home = new Home(realDisk(), join(folder, 'home'), user)
  await home.prepare()
  const outside = join(folder, 'outside')
  mkdirSync(outside)
  writeFileSync(join(outside, 'key'), 'key', { mode: 0o600 })
  const gen = await home.gens.make({ schema: 1, class: 'snapshot', from: '1-0', op: 1 })
  const state = home.gens.path(gen)
  t.is(lstatSync(state).uid, user.uid)
  symlinkSync(outside, join(state, 'folder'))
  symlinkSync(join(outside, 'key'), join(state, 'file'))
  writeFileSync(join(state, 'own'), 'own')
  await home.gens.seal(gen)
  for (const name of ['', 'folder', 'file', 'own']) {
    t.is(lstatSync(join(state, name)).uid, user.uid, name)
  }
  t.is(lstatSync(outside).uid, 0)
  t.is(lstatSync(join(outside, 'key')).uid, 0)
  t.is(lstatSync(join(outside, 'key')).mode & 0o777, 0o600)
  t.is(lstatSync(home.path).mode & 0o777, 0o711)
})
