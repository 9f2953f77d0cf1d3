/** A node rebuilds a core from the previous one and the files that changed. */
import { writeFile } from 'node:fs/promises'
import test from 'brittle'
import * as fc from 'fast-check'
import { CoreHasher } from '../../../../lib/core/artifact/core-hasher.ts'
import { encodeManifest } from '../../../../lib/core/artifact/manifest.ts'
import type { Pack } from '../../../../lib/core/artifact/pack.ts'
import { repackTree, type TreeToPack } from '../../../../lib/core/artifact/repack.ts'
import { concat, equal } from '../../../../lib/core/base/bytes.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { threadedTreeWork } from '../../../../lib/host/workers/tree-worker.ts'
import { disk, noise, packFolder, writeTree } from '../../../support/core/artifact/trees.ts'
import type { TreeSpec } from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

async function update(top: string, before: TreeSpec, after: TreeSpec) {
  const earlier = await packFolder(await writeTree(`${top}/old`, before))
  const folder = await writeTree(`${top}/new`, after)
  const { pack } = await packFolder(folder)
  const expected = { treeDigest: pack.treeDigest, manifestBytes: encodeManifest(pack.manifest) }
  const { artifact, readBlock } = earlier
  const tree = { folder, platform: '', bytes: 1, expected, earlier: { artifact, readBlock } }
  return { tree: tree satisfies TreeToPack, key: pack.core.key }
}

async function keyOfBlocks(pack: Pick<Pack, 'blocks'>) {
  const hasher = new CoreHasher()
  for await (const block of pack.blocks()) hasher.push(block)
  return hasher.core().key
}

const part = fc.tuple(fc.constantFrom(0, 7, 20 * KIB, 150 * KIB), fc.integer({ min: 1, max: 3 }))
const content = fc.array(part, { maxLength: 3 }).map((parts) => {
  return concat(parts.map(([size, seed]) => noise(size, seed).map((byte) => byte % (seed * 99))))
})
const files = fc.dictionary(fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'), content, { minKeys: 1 })

test('the core is the same, whatever the earlier one shares and can still supply', async (t) => {
  const top = await t.tmp()
  let run = 0
  await fc.assert(
    fc.property(files, files, fc.nat(30), async (before, changes, readable) => {
      const { tree, key } = await update(`${top}/${run++}`, before, { ...before, ...changes })
      let reads = 0
      const readBlock: typeof tree.earlier.readBlock = (index) =>
        reads++ < readable ? tree.earlier.readBlock(index) : Promise.reject(new Error('deleted'))
      const pack = await repackTree(disk, { ...tree, earlier: { ...tree.earlier, readBlock } })
      return equal(pack.core.key, key) && equal(await keyOfBlocks(pack), key)
    }),
    { numRuns: 20 }
  )
  t.pass('20 updates')
})

test('only changed files are read and checked, also in a thread', async (t) => {
  const large = noise(300 * KIB)
  const { tree, key } = await update(await t.tmp(), { large, z: 'old' }, { large, z: 'new' })
  const read = new Set<string>()
  const readAt: Disk['readAt'] = (path, ...rest) => {
    read.add(path)
    return disk.readAt(path, ...rest)
  }
  await repackTree({ ...disk, readAt }, tree)
  t.alike([...read], [`${tree.folder}/z`])
  await disk.remove(`${tree.folder}/large`)
  t.alike(await threadedTreeWork(disk, { smallBytes: 0 }).packed(tree, keyOfBlocks), key)
  await writeFile(`${tree.folder}/z`, 'bad')
  t.is(await codeOf(repackTree(disk, tree)), 'HASH_MISMATCH')
})
