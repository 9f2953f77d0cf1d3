// What an app writes into its release folder is kept by every restart, repair and clean-up.
import { existsSync, rmSync, statSync, utimesSync, writeFileSync, chmodSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { a, b, TreeHome } from '../../../support/host/tree-home.ts'

const database = (text: string): string => `SQLite format 3\0${text}`
const caches = {
  '__pycache__/main.pyc': 'x',
  'node_modules/.cache/babel/a.js': 'x',
  '.next/cache/images/a': 'x',
  'lib/__pycache__/added.pyc': 'x'
}
const named = (folder: string) => Buffer.concat([Buffer.from(`${folder}/caf`), Buffer.of(0xe9)])
const shipped = { 'lib/__pycache__/signed.pyc': 'signed' }

test('added files stay through a restart, and are rescued with their release', async (t) => {
  for (const hasManifest of [true, false]) {
    const node = await TreeHome.create(t)
    await node.run(a, { 'public/index.html': 'page' })
    if (!hasManifest) rmSync(join(node.home.path, 'manifests'), { recursive: true })
    const data = { 'public/up/.cache/a': 'upload', 'x.db': 'rows', 'x.db-wal': 'newer rows' }
    await node.write(a, { ...data, ...caches, 'tmp/pids/server.pid': '1' })
    t.ok(await node.repairs.isStartable(a))
    await node.files.reapplyConfig(a)
    for (const [path, text] of Object.entries(data)) t.is(node.read(a, path), text)
    const top = ['public/up', 'x.db', 'x.db-wal']
    t.alike(
      await node.written(),
      top.map((path) => `versions/${a}/${path}`)
    )

    await node.run(b)
    await node.keepOnly(b)
    t.absent(existsSync(node.home.tree(a)))
    t.alike(node.contents('rescued/aaaaaaaa'), data)
    t.is((await node.written())[0], 'rescued/aaaaaaaa/public/up/.cache/a')
  }
})

test('the removal of a release is reported at once, without another walk of a large tree', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a)
  await node.write(a, { 'old.txt': 'x' })
  await node.run(b)
  await node.write(b, { 'new.txt': 'x' })
  const { trees } = node.files
  const inspect = trees.inspect.bind(trees)
  const monitor = node.monitor()
  let walks = 0
  trees.inspect = async (...args) => {
    walks += 1
    const found = (await inspect(...args))!
    const { entries } = found.manifest
    return { ...found, manifest: { entries: [...entries, ...Array(6_000).fill(entries[0])] } }
  }
  await monitor.check()
  await node.keepOnly(b)
  walks = 0
  monitor.onCollected()
  await monitor.close()
  t.is(walks, 0)
  t.alike(monitor.paths, [`versions/${b}/new.txt`, 'rescued/aaaaaaaa/old.txt'])
  t.alike(monitor.paths, await node.written())
})

test('caches raise no alarm and take no space after their release', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, shipped)
  await node.write(a, { ...caches, 'app.pid': '1' })
  t.alike(await node.written(), [])
  await node.keepOnly()
  t.alike(
    [node.contents('rescued'), node.contents('versions'), node.contents('manifests')],
    [{}, {}, {}]
  )
})

test('unsigned caches are removed before a start, and emptied under a running app', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, shipped)
  const exists = (path: string): boolean => existsSync(join(node.home.tree(a), path))
  await node.write(a, caches)
  t.is(
    await node.files.verifyInstalled(a, Date.now() + 5_000),
    'tree-rule',
    'older than the process'
  )
  t.is(await node.files.verifyInstalled(a), null)
  t.alike(Object.keys(caches).filter(exists), [])
  t.ok(exists('.next/cache/images'))
  await node.files.reapplyConfig(a)
  t.absent(exists('.next/cache'))
  t.is(node.read(a, 'lib/__pycache__/signed.pyc'), 'signed')
})

test('a repair restores changed files, rescues them, and leaves the rest alone', async (t) => {
  for (const hasManifest of [true, false]) {
    const node = await TreeHome.create(t)
    await node.run(a, { 'data.json': 'seed', 'app.db': database('seed') })
    if (!hasManifest) rmSync(join(node.home.path, 'manifests'), { recursive: true })
    const kept = { 'app.db': database('rows'), 'app.db-wal': 'newer rows', 'up/a': 'upload' }
    await node.write(a, { ...kept, 'data.json': 'mine' })
    t.absent(await node.repairs.isStartable(a))
    await node.repair(a)
    t.ok(await node.repairs.isStartable(a))
    t.is(node.read(a, 'data.json'), 'seed')
    t.alike(node.contents('rescued'), { 'aaaaaaaa/data.json': 'mine' })
    await node.repairs.restoreModes(a)
    for (const [path, text] of Object.entries(kept)) t.is(node.read(a, path), text)
    t.ok(statSync(join(node.home.tree(a), 'up/a')).mode & 0o200, 'uploads stay writable')

    await node.keepOnly()
    t.alike(node.contents('rescued/aaaaaaaa.2'), kept)
  }
})

test('clean-up finds a change that kept the size and the time', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, { counter: '1' })
  await node.write(a, { counter: '2' })
  utimesSync(join(node.home.tree(a), 'counter'), 1, 1)
  await node.keepOnly()
  t.alike(node.contents('rescued'), { 'aaaaaaaa/counter': '2' })
})

test('a changed folder that cannot be compared is rescued whole', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a, { counter: '1' })
  await node.write(a, { counter: '22' })
  rmSync(join(node.home.path, 'manifests'), { recursive: true })
  await node.keepOnly()
  t.is(node.contents('rescued/aaaaaaaa')['counter'], '22')
})

test(
  'a file whose name is not UTF-8 is rescued',
  { skip: process.platform !== 'linux' },
  async (t) => {
    const node = await TreeHome.create(t)
    await node.run(a)
    chmodSync(node.home.tree(a), 0o755)
    writeFileSync(named(node.home.tree(a)), 'upload')
    await node.keepOnly()
    t.ok(existsSync(named(join(node.home.path, 'rescued', 'aaaaaaaa'))))
  }
)

test('a release that is installed again does not replace what it wrote', async (t) => {
  const node = await TreeHome.create(t)
  await node.run(a)
  await node.write(a, { upload: 'x' })
  await node.stage(a)
  t.alike(node.contents('rescued'), { 'aaaaaaaa/upload': 'x' })
})

test('a release first runs from exactly the signed files', async (t) => {
  const node = await TreeHome.create(t)
  await node.stage(a)
  await node.write(a, { 'node_modules/a.js': 'unsigned' })
  t.is(await node.files.verifyInstalled(a), 'tree-rule')
  t.ok(await node.repairs.isStartable(a))
  t.is(node.read(a, 'node_modules/a.js'), null)
  t.alike(Object.values(node.contents('damaged')), ['unsigned'])
})

test("a name alone deletes neither a large PID file nor the operator's copy of a release", async (t) => {
  const node = await TreeHome.create(t)
  const records = 'record\n'.repeat(100)
  await node.run(a)
  await node.write(a, { 'server.pid': '123', 'patients.pid': records })
  writeFileSync(`${node.home.tree(a)}.backup`, 'edits')
  await node.run(b)
  await node.keepOnly(b)
  t.alike(node.contents('rescued'), { 'aaaaaaaa/patients.pid': records })
  t.ok(existsSync(`${node.home.tree(a)}.backup`))
})
