/** A node hashes a file once, and again only if it may have changed. */
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import * as fc from 'fast-check'
import { encodeManifest } from '../../../../lib/core/artifact/manifest.ts'
import { makePatch } from '../../../../lib/core/artifact/patch/make-patch.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { Home } from '../../../../lib/host/deploy/home/home.ts'
import { runners } from '../../../../lib/host/deploy/runners/registry.ts'
import { InstalledTrees } from '../../../../lib/host/deploy/trees/installed-trees.ts'
import { batchDisk } from '../../../../lib/host/system/batch-disk.ts'
import { compareTree, fileClockTickMs } from '../../../../lib/host/system/compare-tree.ts'
import { hasReliableChangeTimes } from '../../../../lib/host/system/file-stamp.ts'
import { threadedTreeWork } from '../../../../lib/host/workers/tree-worker.ts'
import { disk, packFolder, writeTree } from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'
import { a, b } from '../../../support/host/tree-home.ts'

const skip = !hasReliableChangeTimes(tmpdir())

const shared = {
  'lib/file': 'shared',
  'etc/file': 'config',
  twin: 'shared',
  run: { exec: 'binary' }
}

/** Keeps the file's size, mode and modification time. */
function forge(file: string): void {
  const { size, mode, mtime } = fs.statSync(file)
  fs.chmodSync(file, 0o600)
  fs.writeFileSync(file, 'x'.repeat(size))
  fs.chmodSync(file, mode)
  fs.utimesSync(file, mtime, mtime)
}

/** A home in which `a` is installed, and `b` has been patched from it into `staged`. */
async function download(top: string, spoil: (base: string) => void = noop) {
  const pack = async (name: string, text: string) => {
    const folder = await writeTree(join(top, name), { ...shared, main: text, to: { link: 'run' } })
    const packed = await packFolder(folder)
    return { ...packed, folder, manifest: packed.pack.manifest }
  }
  const [old, next] = [await pack('old', 'one'), await pack('next', 'two')]
  const home = new Home(disk, join(top, 'home'))
  await home.prepare()
  const reads: string[] = []
  const readAt: Disk['readAt'] = (path, ...rest) => {
    reads.push(path)
    return disk.readAt(path, ...rest)
  }
  const release = (name: string) => (name === a ? old : next).artifact
  const trees = new InstalledTrees({ disk: { ...disk, readAt }, home, runners, release })
  const work = threadedTreeWork(disk, {
    smallBytes: 0,
    onVerified: (tree) => trees.noteVerified(tree)
  })
  const { artifact, readBlock } = old
  await work.unpackTree({ artifact, readBlock, into: home.work(1), reuse: [] })
  await trees.admit(a, home.work(1), artifact)
  await home.place(1, a)
  spoil(home.tree(a))
  const { bytes } = (await makePatch(disk, old, next))!
  await work.unpackPatch({
    artifact: next.artifact,
    patch: { size: bytes.byteLength, read: async (at, size) => bytes.subarray(at, at + size) },
    from: { ...artifact, folder: home.tree(a), manifestBytes: encodeManifest(old.manifest) },
    into: home.work(2)
  })
  return { home, trees, reads, release, staged: home.work(2) }
}

test(
  'a download is not read again to install it, start it or remove its predecessor',
  { skip },
  async (t) => {
    const { home, trees, reads, release, staged } = await download(await t.tmp())
    await trees.admit(b, staged, release(b))
    await home.place(2, b)
    await trees.verify(b)
    t.alike(reads, [])
    await trees.verify(a)
    await trees.manifests.markRun(a)
    await trees.keepOnly([b])
    t.alike(reads, [])
    t.alike(await trees.list(), [b])
    await disk.remove(home.path)
  }
)

test('a forged file is rescued when its release is removed', async (t) => {
  const { home, trees } = await download(await t.tmp())
  await trees.manifests.markRun(a)
  forge(join(home.tree(a), 'run'))
  await trees.keepOnly([])
  const rescued = join(home.path, 'rescued')
  const read = (name: string) => fs.readFileSync(join(rescued, name, 'run'), 'utf8')
  t.alike((await disk.list(rescued)).map(read), ['xxxxxx'])
  await disk.remove(home.path)
})

test('hashing ahead is skipped only while the start has nothing to read', { skip }, async (t) => {
  const { home, trees, reads, release, staged } = await download(await t.tmp())
  await trees.admit(b, staged, release(b))
  await home.place(2, b)
  t.ok(trees.isHashed(b) && trees.isHashed(a))
  await trees.keepOnly([b])
  t.absent(trees.isHashed(b), 'deleting a hard link changes the stamps of shared files')
  await sleep(2 * fileClockTickMs)
  await trees.inspect(b, 'changed')
  t.ok(trees.isHashed(b))
  reads.length = 0
  await trees.verify(b)
  t.alike(reads, [])
  await disk.remove(home.path)
})

test('a patch from a file of another size is refused', async (t) => {
  for (const size of [0, 3, 100]) {
    const top = await t.tmp()
    const resize = (base: string): void => {
      fs.chmodSync(join(base, 'run'), 0o700)
      fs.truncateSync(join(base, 'run'), size)
    }
    t.is(await codeOf(download(top, resize)), 'HASH_MISMATCH')
    const home = new Home(disk, join(top, 'home'))
    t.is(await disk.stat(home.work(2)), null)
    await disk.remove(home.path)
  }
})

const faults = {
  none: () => {},
  forge,
  remove: (file: string) => fs.rmSync(file),
  mode: (file: string) => fs.chmodSync(file, fs.statSync(file).mode ^ 0o100),
  add: (file: string) => fs.writeFileSync(`${file}.more`, ''),
  folder: (file: string) => fs.mkdirSync(`${file}.empty`),
  touch: (file: string) => fs.utimesSync(file, 1, 1),
  /** Moves intact files to each other's path, and keeps their change times. */
  swap: (_: string, tree: string) => {
    fs.renameSync(join(tree, 'lib'), join(tree, 'moved'))
    fs.renameSync(join(tree, 'etc'), join(tree, 'lib'))
    fs.renameSync(join(tree, 'moved'), join(tree, 'etc'))
  }
}

test('a patch from a forged file is refused, and leaves nothing', async (t) => {
  const top = await t.tmp()
  t.is(await codeOf(download(top, (base) => forge(join(base, 'run')))), 'HASH_MISMATCH')
  const home = new Home(disk, join(top, 'home'))
  t.is(await disk.stat(home.work(2)), null)
  await disk.remove(home.path)
})

test('what is remembered never changes whether or why a start is refused', async (t) => {
  const top = await t.tmp()
  const change = fc.record({
    fault: fc.constantFrom(...(Object.keys(faults) as (keyof typeof faults)[])),
    path: fc.constantFrom('main', ...Object.keys(shared)),
    isInOld: fc.boolean(),
    isPlaced: fc.boolean()
  })
  let count = 0
  const property = fc.property(change, async ({ fault, path, isInOld, isPlaced }) => {
    const { home, trees, release, staged } = await download(join(top, String(count++)))
    const admit = () => trees.admit(b, staged, release(b)).then(() => home.place(2, b))
    if (isPlaced) await admit()
    const folder = isPlaced ? home.tree(b) : staged
    const changed = isInOld ? home.tree(a) : folder
    for (const name of ['.', 'lib', 'etc']) fs.chmodSync(join(changed, name), 0o700)
    faults[fault](join(changed, path), changed)
    if (!isPlaced) await admit()
    // An installed tree may gain empty folders. Its code only tells additions from damage.
    const installed = async (name: string, tree: string) => {
      const isIntact = (await codeOf(verifyTree(disk, tree, release(name)))) === null
      if (isIntact || fault === 'folder') return null
      return fault === 'add' ? 'BAD_TREE' : 'HASH_MISMATCH'
    }
    const found = [await codeOf(trees.verify(b)), await codeOf(trees.verify(a))]
    const expected = [await installed(b, home.tree(b)), await installed(a, home.tree(a))]
    await disk.remove(home.path)
    return found.join() === expected.join()
  })
  const examples = [true, false].flatMap((isPlaced) => [
    [{ fault: 'forge', path: 'run', isInOld: true, isPlaced }],
    [{ fault: 'folder', path: 'run', isInOld: false, isPlaced }],
    [{ fault: 'swap', path: 'run', isInOld: false, isPlaced }]
  ]) as Parameters<typeof property.run>[0][]
  await t.execution(fc.assert(property, { numRuns: 14, examples }))
})

test('a file is remembered only once a write would alter its change time', { skip }, async (t) => {
  const folder = await writeTree(await t.tmp(), { file: 'signed' })
  const { manifest } = (await packFolder(folder)).pack
  const baseline = { manifest, installedMs: Infinity, intact: new Map<string, string>() }
  const { ctimeMs } = fs.statSync(join(folder, 'file'))
  const now = Date.now
  Date.now = () => ctimeMs + 1
  await compareTree(batchDisk(), folder, baseline, 'changed').finally(() => (Date.now = now))
  t.is(baseline.intact.size, 0)
  await sleep(2 * fileClockTickMs)
  await compareTree(batchDisk(), folder, baseline, 'changed')
  t.is(baseline.intact.size, 1)
})
