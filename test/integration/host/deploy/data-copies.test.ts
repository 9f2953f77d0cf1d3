/** The copy of an app's data from before another version opened it. */
import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { GIB, MIB } from '../../../../lib/core/base/units.ts'
import { copyData, requireRoom } from '../../../../lib/host/deploy/snapshot/copy-data.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import { Home } from '../../../../lib/host/deploy/home/home.ts'
import { CopyStore } from '../../../../lib/host/deploy/state/copy-store.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { openOrdersNode, type OrdersNode } from '../../../support/host/orders-app.ts'
import { waitFor } from '../../../support/wait.ts'

const timeout = 120_000
const destroy = "fs.writeFileSync(file, ''); process.exit(1)"

/** The orders in each copy, oldest first. */
async function copied({ host }: OrdersNode, file: string): Promise<readonly string[]> {
  const { copies } = host.daemon.deployer
  await host.daemon.deployer.idle()
  await copies.store.idle()
  return (await copies.store.list()).map(({ path }) =>
    fs.readFileSync(join(path, file), 'utf8').trim()
  )
}

/** The letters of the failed releases from before which there is a copy. */
async function failed({ host }: OrdersNode): Promise<readonly string[]> {
  const { store } = host.daemon.deployer.copies
  return store.failedAmong(await store.list()).map(({ release }) => release.charAt(0))
}

test('fixes of a healthy release keep the copy from before it', { timeout }, async (t) => {
  const zero = { atStart: "fs.writeFileSync(file, 'balance=0\\n')" }
  const node = await openOrdersNode(t, 'persist', { a: {}, b: zero, c: {}, d: {}, e: {}, f: {} })
  await node.save('balance=7')
  for (const letter of 'bcdef') t.is(await node.install(letter), letter)
  const damaged = Array.from({ length: 3 }, () => 'balance=0')
  t.alike(await copied(node, 'persist/data/orders'), ['balance=7', ...damaged])
  t.alike(await failed(node), [])
  t.ok((await node.history()).at(-1)?.startsWith('removed the copy'))
})

test('a whole copy is made, and never restored', { timeout }, async (t) => {
  const node = await openOrdersNode(t, 'state', { a: {}, b: {}, c: {}, d: { atStart: destroy } })
  const state = join(node.home, 'state', 'live')
  await node.save('one')
  fs.mkdirSync(join(state, 'store'), 0o750)
  fs.writeFileSync(join(state, 'store', 'CORESTORE'), 'core', { mode: 0o640 })
  fs.linkSync(join(state, 'store', 'CORESTORE'), join(state, 'linked'))
  fs.symlinkSync('/nowhere', join(state, 'link'))
  await node.install('b')
  await node.save('two')
  await node.install('c')
  t.alike(await copied(node, 'state/orders'), ['one', 'one\ntwo'])
  const [{ path } = { path: '' }] = await node.host.daemon.deployer.copies.store.list()
  const { mode, nlink } = fs.statSync(join(path, 'state/store/CORESTORE'))
  t.alike([mode & 0o777, nlink, fs.statSync(path).mode & 0o777], [0o640, 2, 0o700])
  t.is(fs.readlinkSync(join(path, 'state/link')), '/nowhere')
  t.is(fs.readdirSync(join(node.home, 'copies')).length, 2)

  t.is(await node.install('d'), 'c')
  t.alike(await node.orders(), [])
  t.alike(await copied(node, 'state/orders'), ['one', 'one\ntwo', 'one\ntwo'])
  t.alike(await failed(node), ['d'])
})

test('a copy of damaged data replaces no good one', { timeout }, async (t) => {
  const bad = { atStart: destroy }
  const node = await openOrdersNode(t, 'persist', { a: {}, b: bad, c: {} })
  await node.save('one')
  t.is(await node.install('b'), 'a')
  node.host.daemon.dispatch({ tag: 'clear', release: 'b'.repeat(52) })
  t.is(await node.install('b'), 'a')
  t.alike(await copied(node, 'persist/data/orders'), ['one'], 'a second attempt')
  await node.save('two')
  await node.install('c')
  t.alike(await copied(node, 'persist/data/orders'), ['one', 'two'], 'the fix')
  t.alike(await failed(node), ['b'], 'the failure is remembered')
})

test('the copy is made before a release command opens the data', { timeout }, async (t) => {
  const run = ['sh', '-c', 'echo migrated > data/orders']
  const node = await openOrdersNode(t, 'persist', { a: {}, b: { ota: { release: { run } } } })
  await node.save('one')
  await node.install('b')
  t.alike([await node.orders(), await copied(node, 'persist/data/orders')], [['migrated'], ['one']])
})

test('data that cannot be copied within maxPause is upgraded without', { timeout }, async (t) => {
  const node = await openOrdersNode(t, 'state', { a: {}, b: { handover: { maxPause: 5 } } })
  const folder = join(node.home, 'state', 'live')
  await node.save('one')
  for (let count = 0; count <= 10_000; count++)
    fs.linkSync(join(folder, 'orders'), join(folder, `${count}`))
  t.is(await node.install('b'), 'b')
  t.alike(await copied(node, 'state/orders'), [])
  t.ok((await node.history()).some((text) => /without a copy .* would take too long/.test(text)))
  await node.host.stop()
  await node.host.start()
  t.alike(node.host.daemon.deployer.copies.fault, { missingCopy: { cause: 'slow' } })
})

test('a copy leaves room on the disk, and ends at its time limit', async (t) => {
  const folder = await t.tmp()
  const size = { bytes: MIB, files: 1, changedMs: 0 }
  const { bavail, bsize } = fs.statfsSync(folder)
  await requireRoom(folder, size)
  await t.exception(requireRoom(folder, { ...size, bytes: 0.6 * bavail * bsize }), /of free disk/)
  const [from, into] = [join(folder, 'from'), join(folder, 'into')]
  fs.mkdirSync(from)
  await t.exception(copyData(from, into, { size: { ...size, bytes: GIB }, timeMs: 0 }), /too long/)
})

const hasOtherDisk = spawnSync('test', ['-w', '/dev/shm']).status === 0

test(
  'data on another disk is copied within that disk',
  { timeout, skip: !hasOtherDisk },
  async (t) => {
    const disk = fs.mkdtempSync('/dev/shm/upswell-')
    t.teardown(() => fs.rmSync(disk, { recursive: true }))
    const node = await openOrdersNode(t, 'persist', { a: {}, b: {}, c: {} })
    const persist = join(node.home, 'persist')
    await node.save('one')
    await node.host.stop()
    execFileSync('mv', [join(persist, 'data'), disk])
    fs.rmdirSync(persist)
    fs.symlinkSync(disk, persist)
    await node.host.start()
    await node.settled()
    await node.install('b')
    await node.save('two')
    await node.install('c')
    t.alike(await copied(node, 'persist/data/orders'), ['one', 'one\ntwo'])
    const copies = join(disk, '.upswell-copies')
    const { store } = node.host.daemon.deployer.copies
    fs.rmSync((await store.list())[0]?.path ?? '', { recursive: true })
    store.tidy()
    await waitFor('one copy', () => fs.readdirSync(copies).length === 1)
    t.alike(fs.readdirSync(join(copies, String(fs.readdirSync(copies)[0]))), ['data'])
  }
)

const canMount = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt']).status === 0

test('copies give way before a write of the app fails', { timeout, skip: !canMount }, async (t) => {
  const child = join(import.meta.dirname, 'copy-space-child.js')
  const script = 'mount -t tmpfs -o size=200m tmpfs "$1" && exec "$0" "$2" "$1"'
  const args = ['-rm', 'sh', '-c', script, process.execPath, await t.tmp(), child]
  t.alike(execFileSync('unshare', args, { encoding: 'utf8' }).trim().split('\n'), [
    'too large: failed,first,on-trial,renamed,second,third',
    'a download: failed,first,on-trial,renamed,third',
    'the app: failed,on-trial,renamed'
  ])
})

test('a migrated generation joins its copy instead of being deleted', async (t) => {
  const [disk, path] = [realDisk(), join(await t.tmp(), 'home')]
  const home = new Home(disk, path)
  await home.prepare()
  const idle = { pointer: null, op: null, quarantine: [] } as unknown as CutoverState
  const store = new CopyStore({
    clock: new DrivenClock(),
    disk,
    log: noop,
    home,
    state: () => idle
  })
  home.gens.onReplaced = async (gen) => await store.takeGeneration(gen)
  const gen = await home.gens.fresh({ schema: 1, class: 'snapshot', from: null, op: 1 })
  fs.writeFileSync(join(home.gens.path(gen), 'orders'), 'balance=7')
  const next = await home.gens.make({ schema: 2, class: 'snapshot', from: gen, op: 2 })
  await home.gens.seal(next)
  store.expectGeneration('b'.repeat(52), { release: 'a'.repeat(52), gen })
  await home.gens.gc([next])
  await store.close()
  const [copy] = await store.list()
  t.alike([fs.readFileSync(`${copy?.path}/state/orders`, 'utf8'), copy?.bytes], ['balance=7', 9])
  t.alike(fs.readdirSync(home.gens.folder).toSorted(), [next, `${next}.meta`, 'last'])
})
