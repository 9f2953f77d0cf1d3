/** Files that are read from a core one by one are those of the packed folder. */
import { writeFile } from 'node:fs/promises'
import test from 'brittle'
import * as fc from 'fast-check'
import { CoreFiles } from '../../../../lib/core/artifact/core-files.ts'
import { extractBase } from '../../../../lib/core/artifact/patch/extract-base.ts'
import { concat, equal } from '../../../../lib/core/base/bytes.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { disk, noise, packFolder, prose, writeTree } from '../../../support/core/artifact/trees.ts'

const { signal } = new AbortController()
const spec = {
  big: noise(600 * KIB),
  'd/empty': noise(0),
  'd/small': prose(3_000),
  'd/twin': prose(3_000),
  last: prose(70 * KIB, 2)
}
const paths = Object.keys(spec) as (keyof typeof spec)[]

test('any range of any file reads as it does from the folder', async (t) => {
  const folder = await writeTree(await t.tmp(), spec)
  const { artifact, readBlock } = await packFolder(folder)
  const absent = `${await t.tmp()}/absent`
  const view = (await CoreFiles.open(artifact, readBlock)).view(disk, absent)
  const size = fc.oneof(fc.nat(4_000), fc.nat(700 * KIB))
  await fc.assert(
    fc.property(fc.constantFrom(...paths), size, size, async (path, offset, length) => {
      const expected = await disk.readAt(`${folder}/${path}`, offset, length)
      return equal(await view.readAt(`${absent}/${path}`, offset, length), expected)
    }),
    { numRuns: 60 }
  )
  for (const path of paths) {
    t.is((await view.stat(`${absent}/${path}`))?.size, spec[path].length)
    t.ok(equal((await view.read(`${absent}/${path}`))!, spec[path]), path)
  }
  t.is(await view.read(`${absent}/other`), null)
})

test('only the named files are extracted, and only once', async (t) => {
  const { artifact, readBlock, pack } = await packFolder(await writeTree(await t.tmp(), spec))
  const files = await CoreFiles.open(artifact, readBlock)
  const wanted = pack.manifest.entries.filter((entry) => entry.tag === 'file').slice(1, 4)
  const into = `${await t.tmp()}/some`
  await files.extract(disk, into, wanted.slice(1), signal)
  await files.extract(disk, into, wanted, signal)
  t.alike(await disk.list(into), ['d'])
  for (const path of paths.slice(1, 4))
    t.ok(equal((await disk.read(`${into}/${path}`))!, spec[path]))
})

test('a base takes shared chunks from the next tree, unless its file has changed', async (t) => {
  const top = await t.tmp()
  const old = await packFolder(await writeTree(`${top}/old`, spec))
  const folder = await writeTree(`${top}/now`, { big: concat([noise(9, 2), spec.big]) })
  const next = { folder, pack: (await packFolder(folder)).pack }
  const blocksRead = async (into: string): Promise<number> => {
    const read = new Set<number>()
    const readBlock = (index: number) => (read.add(index), old.readBlock(index))
    await extractBase(disk, { ...old, readBlock, next, into, signal })
    t.ok(equal((await disk.read(`${into}/big`))!, spec.big))
    return read.size
  }
  t.ok((await blocksRead(`${top}/a`)) < old.artifact.tree.blocks - 3)
  await writeFile(`${folder}/big`, noise(spec.big.length + 9, 3))
  t.is(await blocksRead(`${top}/b`), old.artifact.tree.blocks)
})
