// Whatever an app does in its writable folders, the signed tree stays usable and nothing is left behind.
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import * as fc from 'fast-check'
import { makePatch } from '../../../../lib/core/artifact/patch/make-patch.ts'
import { repackTree } from '../../../../lib/core/artifact/repack.ts'
import {
  checkWritable,
  shippedPaths,
  withShippedFiles
} from '../../../../lib/core/artifact/shipped-files.ts'
import { unpackPatch } from '../../../../lib/core/artifact/unpack-patch.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { equal, fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { disk, packFolder, writeTree } from '../../../support/core/artifact/trees.ts'
import { a, b, TreeHome } from '../../../support/host/tree-home.ts'

const fields = {
  writable: ['boot/cache', 'tmp/cache', '.cache/fonts'],
  persist: { folders: ['tmp/pids'] }
}
const shipped = { 'boot/app': 'code', 'boot/cache/list': 'shipped', 'boot/cache/deep/page': 'page' }
const changes: Readonly<Record<string, (path: string) => void>> = {
  remove: () => {},
  file: (path) => fs.writeFileSync(path, 'changed'),
  folder: (path) => fs.mkdirSync(join(path, '__pycache__'), { recursive: true }),
  link: (path) => fs.symlinkSync('../../tmp/pids', path)
}
const decode = (more: object) =>
  decodeOtaJson(fromText(JSON.stringify({ name: 'a', start: ['a'], health: '/', ...more })))

test('no change in a writable folder reaches the signed tree or the next release', async (t) => {
  const change = fc.tuple(
    fc.constantFrom(...Object.keys(changes)),
    fc.constantFrom(...fields.writable),
    fc.constantFrom('list', 'deep', 'new')
  )
  for (const steps of await fc.sample(fc.array(change, { minLength: 4 }), { numRuns: 4 })) {
    const node = await TreeHome.create(t)
    await node.run(a, shipped, fields)
    const folder = node.home.tree(a)
    await node.write(a, {
      'tmp/pids/kept': 'data',
      'tmp/cache/warm': 'warm',
      'boot/cache/list': 'renewed'
    })
    for (const [kind, parent, name] of steps) {
      fs.rmSync(join(folder, parent, name), { recursive: true, force: true })
      changes[kind]?.(join(folder, parent, name))
    }
    t.is(await node.files.verifyInstalled(a, Date.now() + 5_000), null, steps.join(' '))
    await node.files.reapplyConfig(a)
    await node.files.prepareToRun(a, { isUpgrade: false })
    t.is(node.read(a, 'tmp/cache/warm'), 'warm', 'a restart keeps the cache')
    t.alike(await node.written(), [])
    const { treeDigest } = await repackTree(disk, { folder, platform: 'linux-x64' })
    t.ok(equal(treeDigest, node.facts.get(a)!.treeDigest), 'it can be seeded')

    await node.run(b, { ...shipped, 'boot/cache/list': 'newer' }, fields)
    t.alike([node.read(b, 'boot/cache/list'), node.read(b, 'tmp/cache/warm')], ['newer', null])
    await node.keepOnly(b)
    t.absent(fs.readdirSync(join(node.home.path, 'versions')).some((name) => name.startsWith(a)))
    t.alike([node.contents('rescued'), node.contents('persist')], [{}, { 'tmp/pids/kept': 'data' }])
  }
})

test('a patch applies to the shipped content', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, shipped, fields)
  await node.write(a, { 'boot/cache/list': 'changed', 'tmp/cache/a': '' })
  const [folder, facts] = [node.home.tree(a), node.facts.get(a)!]
  const view = await withShippedFiles(disk, [folder])
  const next = await writeTree(await t.tmp(), { ...shipped, 'ota.json': '{}' })
  const { pack, artifact } = await packFolder(next)
  const base = { folder, manifest: await verifyTree(view, folder, facts) }
  const { bytes } = (await makePatch(view, base, { folder: next, manifest: pack.manifest }))!
  const read = async (at: number, size: number) => bytes.subarray(at, at + size)
  const into = node.home.tree(b)
  await unpackPatch(disk, {
    artifact,
    patch: { size: bytes.byteLength, read },
    from: { folder, ...facts },
    into
  })
  t.is(node.read(b, 'boot/cache/list'), 'shipped')
})

test('damage outside the folders is found, and its repair leaves them alone', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, shipped, fields)
  await node.write(a, { 'boot/cache/list': 'renewed' })
  const { root, files } = shippedPaths(node.home.tree(a))
  for (const lost of [files, root]) {
    await disk.remove(lost)
    t.absent(await node.repairs.isStartable(a))
    await node.repair(a)
    await node.repairs.restoreModes(a)
    await node.files.prepareToRun(a, { isUpgrade: false })
    t.ok(await node.repairs.isStartable(a))
    t.is(node.read(a, 'boot/cache/list'), 'renewed')
  }
  await node.write(a, { 'boot/app': 'edit', 'tmp/upload': '' })
  t.absent(await node.repairs.isStartable(a))
  t.alike(await node.written(), [`versions/${a}/tmp/upload`, `versions/${a}/boot/app`])
})

test('a folder that was persistent becomes writable, and back in a rollback', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, {}, { persist: { folders: ['tmp/cache', 'tmp/pids'] } })
  await node.write(a, { 'tmp/cache/entry': 'old' })
  await node.run(b, {}, fields)
  await node.write(b, { 'tmp/cache/entry': 'new' })
  await node.files.prepareToRun(a, { isUpgrade: true })
  t.alike(
    [a, b].map((one) => node.read(one, 'tmp/cache/entry')),
    ['old', 'new']
  )
})

test("the app's user owns only these folders", { skip: process.getuid?.() !== 0 }, async (t) => {
  const node = await TreeHome.create(t, { name: 'daemon', uid: 1, gid: 1 })
  await node.run(a, shipped, fields)
  const owners = () =>
    ['boot', 'tmp', 'tmp/cache', 'boot/cache/deep/page'].map(
      (path) => fs.statSync(join(node.home.tree(a), path)).uid
    )
  t.alike(owners(), [0, 0, 1, 1])
  await node.files.trees.openWritable(a, { uid: 2, gid: 2 })
  t.alike(owners(), [0, 0, 2, 2], 'after a change of user')
})

test('invalid folders are refused', async (t) => {
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ writable: 'tmp' }, /expected a list/],
    [{ writable: { folders: ['tmp'] } }, /expected a list/],
    [{ writable: ['.'] }, /not a path inside/],
    [{ writable: ['a/../..'] }, /not a path inside/],
    [{ writable: ['a/b', 'a'] }, /overlaps/],
    [{ writable: ['a'], persist: { files: ['a/b.db'] } }, /overlaps/],
    [{ writable: ['a/b'], persist: { folders: ['a'] } }, /overlaps/],
    [{ writable: ['a'], image: {} }, /cannot be used with an image/]
  ]
  for (const [more, message] of cases) await t.exception(() => decode(more), message)
  const entries = [{ tag: 'link', path: 'a', target: '.' }] as const
  await t.exception(() => checkWritable({ entries }, ['a/b']), /is a link/)
  const ota = decode({ writable: ['./a/'] })
  t.alike([ota.writable, ota.handover.class], [['a'], 'overlap'])
})
