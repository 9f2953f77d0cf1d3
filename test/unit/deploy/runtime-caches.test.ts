/** Caches that language runtimes write into a verified release tree. */
import { existsSync } from 'node:fs'
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { totalFileBytes, encodeManifest, treeDigest } from '../../../lib/artifact/manifest.ts'
import { scanTree } from '../../../lib/artifact/scan.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { RuntimeCaches } from '../../../lib/deploy/home/runtime-caches.ts'

const disk = realDisk()
const caches = new RuntimeCaches(disk)
const added = ['__pycache__/main.pyc', 'node_modules/.cache/babel/a.js', '.next/cache/images/a']

async function release(t: TestContext) {
  const tree = join(await t.tmp(), 'tree')
  t.teardown(async () => await disk.remove(tree), { order: -1 })
  const write = async (path: string, mode = 0o644): Promise<void> => {
    await mkdir(dirname(join(tree, path)), { recursive: true })
    await writeFile(join(tree, path), path, { mode })
  }
  for (const path of ['main.py', 'lib/__pycache__/signed.pyc']) await write(path, 0o444)
  await chmod(join(tree, 'lib/__pycache__'), 0o555)
  const manifest = await scanTree(disk, tree)
  const expected = {
    platform: 'linux-x64',
    treeDigest: treeDigest(encodeManifest(manifest)),
    entries: manifest.entries.length,
    bytes: totalFileBytes(manifest)
  }
  for (const path of added) await write(path)
  return { tree, manifest, expected, has: (path: string) => existsSync(join(tree, path)) }
}

test('before a start, added caches are removed and signed ones stay', async (t) => {
  const { tree, expected, manifest } = await release(t)
  await caches.remove(tree, expected)
  t.alike(await scanTree(disk, tree), manifest)
})

test('verification empties the caches of a running app and keeps their folders', async (t) => {
  const { tree, expected, has } = await release(t)
  await caches.verify(tree, expected)
  t.alike(added.filter(has), [])
  t.alike(added.map(dirname).filter(has), ['node_modules/.cache/babel', '.next/cache/images'])
})

test('a cache file that is older than the process fails verification', async (t) => {
  const { tree, expected } = await release(t)
  await t.exception(caches.verify(tree, expected, Date.now() + 5_000), /unsigned file/)
})

test('any other change fails verification and nothing is deleted', async (t) => {
  for (const path of ['main.py', 'lib/__pycache__/signed.pyc', 'os.pyc', 'node_modules/a.js']) {
    const { tree, expected, has } = await release(t)
    if (has(path)) await chmod(join(tree, path), 0o644)
    await writeFile(join(tree, path), 'changed')
    await t.exception(caches.verify(tree, expected), /signed tree/, path)
    await t.exception(caches.remove(tree, expected), /signed tree/, path)
    t.ok([path, ...added].every(has))
  }
})
