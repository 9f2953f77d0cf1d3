import {
  chmodSync,
  linkSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import test from 'brittle'
import * as fc from 'fast-check'
import { viewInput } from '../../../../lib/core/artifact/input-view.ts'
import { scanTree, verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { disk, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'
import { a, b, c, TreeHome } from '../../../support/host/tree-home.ts'

const persist = { folders: ['public/uploads', 'var/data'], files: ['app.db'] }
const otaJson = (fields: object): string =>
  JSON.stringify({ ota: 1, name: 'app', start: ['true'], state: { class: 'none' }, ...fields })
const decode = (fields: object) => decodeOtaJson(fromText(otaJson(fields)))

test('persistent paths outlive releases, whose folders remain the signed trees', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, { public: null }, { persist })
  const data = { 'app.db': 'rows', 'public/uploads/a': 'upload', 'var/data/b': 'more' }
  await node.write(a, data)
  await node.run(b, { 'var/code.js': '' }, { persist })
  for (const [release, facts] of node.facts) {
    await t.execution(verifyTree(disk, node.home.tree(release), facts), 'usable as a patch base')
  }
  await node.keepOnly(b)
  for (const [path, text] of Object.entries(data)) t.is(node.read(b, path), text)
  t.alike(node.contents('persist'), data)
  t.alike(await node.written(), [])
})

test('files that the running version wrote are adopted, and it keeps them', async (t) => {
  for (const hasManifest of [true, false]) {
    const node = await TreeHome.create(t)
    await node.run(a, { 'public/uploads/.keep': '' })
    if (!hasManifest) rmSync(join(node.home.path, 'manifests'), { recursive: true })
    const data = { 'app.db': 'rows', 'app.db-wal': 'newer rows', 'public/uploads/a': 'upload' }
    await node.write(a, data)
    const { ino } = statSync(join(node.home.tree(a), 'app.db'))
    await node.stage(b, {}, { persist })
    t.alike(node.contents('persist'), {}, 'nothing moves before the handover')
    await node.files.prepareToRun(b, { isUpgrade: true })
    t.alike(node.contents('persist'), { ...data, 'public/uploads/.keep': '' })
    t.is(
      statSync(join(node.home.tree(b), 'app.db')).ino,
      ino,
      'an open database stays the same file'
    )

    await node.write(b, { 'public/uploads/b': 'later' })
    t.ok(await node.repairs.isStartable(a), 'a rollback needs no repair')
    await node.write(a, { 'main.js': 'damage' })
    await node.repair(a)
    t.alike([node.read(a, 'public/uploads/b'), node.read(a, 'app.db')], ['later', 'rows'])
  }
})

test('rescued files are adopted, and the loser of a conflict is kept', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a)
  const lost = { 'app.db': 'old', 'app.db-wal': 'old journal', 'var/data/same-name': 'old' }
  await node.write(a, { ...lost, 'var/data/a': 'a', 'var/data/copy': 'equal' })
  await node.run(b)
  await node.keepOnly(b)
  const live = { 'app.db': 'new', 'var/data/copy': 'equal', 'var/data/same-name': 'new' }
  await node.write(b, live)
  await node.run(c, {}, { persist })
  t.alike(node.contents('persist'), { ...live, 'var/data/a': 'a' })
  t.alike(node.contents('rescued/aaaaaaaa'), lost)
})

test('a file that the app has begun anew does not delete a much larger one', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, {}, { persist })
  await node.write(a, { 'app.db': 'all the rows' })
  utimesSync(join(node.home.path, 'persist/app.db'), 1, 1)
  chmodSync(node.home.tree(a), 0o755)
  rmSync(join(node.home.tree(a), 'app.db'))
  await node.write(a, { 'app.db': 'new' })
  await node.files.prepareToRun(a, { isUpgrade: false })
  t.is(node.read(a, 'app.db'), 'new')
  t.alike(node.contents('rescued'), { 'aaaaaaaa/app.db.earlier': 'all the rows' })
})

test('a release that forgot to persist cannot replace the data', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, {}, { persist })
  await node.write(a, { 'app.db': 'rows' })
  await node.run(b)
  await node.write(b, { 'app.db': 'empty' })
  await node.run(c, {}, { persist })
  t.is(node.read(c, 'app.db'), 'rows')
  t.alike(node.contents('rescued'), { 'bbbbbbbb/app.db': 'empty' })
})

test('a rollback to any earlier tree sees the data that persist has moved', async (t) => {
  const shipped: readonly TreeSpec[] = [{}, { 'public/uploads/.keep': '', 'var/code.js': '' }]
  const data = { 'app.db': 'rows', 'public/uploads/a': 'upload', 'var/data/b': 'more' }
  const earlier = fc.record({
    files: fc.constantFrom(...shipped),
    fields: fc.constantFrom({}, { persist: { files: ['app.db'] } }, { writable: ['var/cache'] })
  })
  const targets = fc.array(fc.nat(2), { minLength: 2, maxLength: 3 })
  for (const [first, second, order] of await fc.sample(fc.tuple(earlier, earlier, targets), {
    numRuns: 4
  })) {
    const node = await TreeHome.create(t)
    const trees = [first, second, { files: {}, fields: { persist } }]
    for (const [step, index] of [0, 1, 2, ...order].entries()) {
      const release = 'abcdef'.charAt(step).repeat(52)
      await node.run(release, { ...trees[index]?.files, version: `${index}` }, trees[index]?.fields)
      await node.keepOnly(release)
      if (step === 1) await node.write(release, data)
      if (step < 2) continue
      t.alike(
        Object.keys(data).map((path) => node.read(release, path)),
        Object.values(data)
      )
      t.ok(await node.repairs.isStartable(release))
    }
    t.alike(await node.written(), [])
  }
})

test('a release that ends the persistence of a path keeps its own files in a rollback', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, {}, { persist })
  await node.write(a, { 'app.db': 'rows' })
  for (const release of [b, c]) {
    await node.run(release, { 'app.db': 'shipped' })
    t.is(node.read(release, 'app.db'), 'shipped')
  }
})

test('a file that the app put in place of its link is carried over', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, {}, { persist })
  await node.write(a, { 'app.db': 'first' })
  await node.stage(b, {}, { persist })
  chmodSync(node.home.tree(a), 0o755)
  rmSync(join(node.home.tree(a), 'app.db'))
  await node.write(a, { 'app.db': 'second' })
  await node.files.prepareToRun(b, { isUpgrade: true })
  t.is(node.read(b, 'app.db'), 'second')
  t.alike(await node.written(), [])
})

test('files shipped at a persistent path never replace data', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, { 'app.db': 'seed' }, { persist })
  t.is(node.read(a, 'app.db'), 'seed')
  await node.write(a, { 'app.db': 'rows' })
  await node.run(b, { 'app.db': 'new seed' }, { persist })
  t.is(node.read(b, 'app.db'), 'rows')
  t.is(await node.files.verifyInstalled(b), null)
  t.alike(await node.written(), [])
})

test(
  "the app's user owns the files, and no others",
  { skip: process.getuid?.() !== 0 },
  async (t) => {
    const user = { name: 'daemon', uid: 1, gid: 1 }
    const node = await TreeHome.create(t, user)
    await node.run(a, { 'public/uploads/.keep': 'code' })
    const tree = node.home.tree(a)
    rmSync(join(tree, 'public/uploads/.keep'))
    linkSync(join(tree, 'main.js'), join(tree, 'public/uploads/.keep'))
    await node.write(a, { 'public/uploads/a': 'upload' })
    await node.run(b, {}, { persist })
    const root = join(node.home.path, 'persist')
    for (const path of ['', ...readdirSync(root, { recursive: true, encoding: 'utf8' })]) {
      const { uid, mode } = statSync(join(root, path))
      t.alike([uid, mode & 0o200], [user.uid, 0o200], path)
    }
    t.is(statSync(join(tree, 'main.js')).uid, 0, 'code that shared a hard link stays read-only')

    const outside = join(dirname(node.home.path), 'outside')
    mkdirSync(outside)
    rmSync(join(root, 'var'), { recursive: true })
    symlinkSync(outside, join(root, 'var'))
    await node.run(c, {}, { persist })
    t.alike([readdirSync(outside), statSync(outside).uid], [[], 0], 'links are not followed')
  }
)

test('local data at persistent paths is not packed', async (t) => {
  const folder = await writeTree(await t.tmp(), {
    'ota.json': otaJson({ persist: { folders: ['./up loads/'], files: ['app.db'] } }),
    'up loads/a': '',
    'app.db': '',
    'app.db-wal': '',
    'lib/app.db': ''
  })
  const view = await viewInput(disk, folder)
  const { entries } = await scanTree(view.disk, folder)
  t.alike(
    entries.map(({ path }) => path),
    ['lib/app.db', 'ota.json']
  )
})

test('invalid paths are refused', async (t) => {
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [['uploads'], /expected an object/],
    [{ folders: ['/srv/uploads'] }, /not a path inside/],
    [{ folders: ['../uploads'] }, /not a path inside/],
    [{ folders: ['.'] }, /not a path inside/],
    [{ files: ['*.db'] }, /not a plain path/],
    [{ folders: ['{state}/a'] }, /not a plain path/],
    [{ files: ['ota.json'] }, /belongs to the release/],
    [{ folders: ['a'], files: ['a/b'] }, /already covered/],
    [{ files: ['a.db', 'a.db-wal'] }, /already covered/]
  ]
  for (const [value, message] of cases) await t.exception(() => decode({ persist: value }), message)
  await t.exception(() => decode({ release: 'migrate' }), /expected an object/)
  await t.exception(() => decode({ release: { run: ['a', '${PORT}'] } }), /unknown placeholder/)
})
