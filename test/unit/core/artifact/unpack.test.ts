/** Tests unpacking and verifying trees. */
import test from 'brittle'
import { chmod, lstat, readdir, readFile, readlink, writeFile } from 'node:fs/promises'
import { readHead } from '../../../../lib/core/artifact/tree-head.ts'
import { unpackTree } from '../../../../lib/core/artifact/unpack.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import {
  artifactOf,
  disk,
  noise,
  packFolder,
  prose,
  writeTree,
  type Packed,
  type TreeSpec
} from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

const spec: TreeSpec = {
  'bin/run': { exec: '#!/bin/sh\n' },
  'bin/cur': { link: 'run' },
  'data/deep': null,
  empty: '',
  'lib/large.js': prose(400 * KIB),
  'lib/same.js': prose(400 * KIB),
  'lib/noise.bin': noise(90 * KIB, 3),
  'lib/small.js': prose(3_000, 5)
}

/** Unpacks a tree and returns the indices of the blocks read. */
async function unpack(
  packed: Packed,
  into: string,
  reuse: readonly string[] = []
): Promise<readonly number[]> {
  const read = new Set<number>()
  const readBlock = async (index: number): Promise<Bytes> => {
    read.add(index)
    return await packed.readBlock(index)
  }
  await unpackTree(disk, { artifact: packed.artifact, readBlock, into, reuse })
  return [...read].toSorted((a, b) => a - b)
}

test('a tree round-trips read-only, including symlinks and empty folders', async (t) => {
  const root = await t.tmp()
  const packed = await packFolder(await writeTree(`${root}/from`, spec))
  const into = `${root}/tmp/op`
  const read = await unpack(packed, into)
  t.is(read.length, packed.blocks.length, 'every block was needed')
  await verifyTree(disk, into, packed.artifact)
  t.is(await readlink(`${into}/bin/cur`), 'run')
  t.alike(await readdir(`${into}/data/deep`), [])
  t.ok(equal(await readFile(`${into}/lib/large.js`), prose(400 * KIB)))
  t.is((await lstat(`${into}/bin/run`)).mode & 0o7777, 0o555)
  t.is((await lstat(`${into}/lib/small.js`)).mode & 0o7777, 0o444)
  t.is((await lstat(`${into}/lib`)).mode & 0o7777, 0o555)
  t.is((await lstat(into)).mode & 0o7777, 0o700, 'the root stays writable for renaming')
})

test('files and chunks available locally are not fetched', async (t) => {
  const root = await t.tmp()
  const old = prose(2 * MIB, 21)
  const before = await writeTree(`${root}/before`, {
    'kept.js': prose(200 * KIB, 22),
    'app.js': old
  })
  const changed = old.slice()
  changed.set(noise(100, 9), MIB)
  const packed = await packFolder(
    await writeTree(`${root}/from`, {
      'moved/kept.js': prose(200 * KIB, 22),
      'app.js': changed,
      run: { exec: prose(200 * KIB, 22) }
    })
  )
  const read = await unpack(packed, `${root}/into`, [before, `${root}/missing`])
  const head = await readHead(packed.artifact, packed.readBlock)
  const fetched = read.filter((index) => index >= head.blocks)
  t.ok(fetched.length >= 1 && fetched.length <= 3, `${fetched.length} chunks around the change`)
  t.is((await lstat(`${root}/into/run`)).mode & 0o777, 0o555)
  t.is((await lstat(`${before}/kept.js`)).mode & 0o777, 0o644, 'the local file keeps its mode')
})

test('a corrupt local chunk is detected and fetched from the core', async (t) => {
  const root = await t.tmp()
  const old = prose(MIB, 31)
  const before = await writeTree(`${root}/before`, { 'app.js': old })
  const changed = old.slice()
  changed.set(noise(100, 9), MIB / 2)
  const packed = await packFolder(await writeTree(`${root}/from`, { 'app.js': changed }))
  // Corrupt the file on the first block request, after it has been indexed.
  let corrupted = false
  const readBlock = async (index: number): Promise<Bytes> => {
    if (index > 0 && !corrupted) {
      corrupted = true
      await writeFile(`${before}/app.js`, noise(MIB, 4))
    }
    return await packed.readBlock(index)
  }
  const into = `${root}/into`
  await unpackTree(disk, { artifact: packed.artifact, readBlock, into, reuse: [before] })
  t.ok(corrupted)
  t.ok(equal(await readFile(`${into}/app.js`), changed))
})

test('a non-empty folder is rejected and left unchanged', async (t) => {
  const root = await t.tmp()
  const packed = await packFolder(await writeTree(`${root}/from`, spec))
  const into = await writeTree(`${root}/mine`, { precious: 'x' })
  t.is(await codeOf(unpack(packed, into)), 'USAGE')
  t.alike(await readdir(into), ['precious'])
})

test('insufficient space fails with NO_SPACE before anything is written', async (t) => {
  const root = await t.tmp()
  const packed = await packFolder(await writeTree(`${root}/from`, spec))
  const small: Disk = { ...disk, freeBytes: async () => 1_000 }
  const options = { ...packed, into: `${root}/into`, reuse: [] }
  t.is(await codeOf(unpackTree(small, options)), 'NO_SPACE')
  t.alike(await readdir(root), ['from'])
})

test('an abort in the middle leaves nothing behind', async (t) => {
  const root = await t.tmp()
  const packed = await packFolder(await writeTree(`${root}/from`, spec))
  const abort = new AbortController()
  const readBlock = async (index: number): Promise<Bytes> => {
    if (index === 2) abort.abort(new Error('enough'))
    return await packed.readBlock(index)
  }
  const options = { ...packed, readBlock, into: `${root}/into`, reuse: [], signal: abort.signal }
  await t.exception(unpackTree(disk, options), /enough/)
  t.alike(await readdir(root), ['from'])
})

test('verifyTree detects every kind of modification', async (t) => {
  const root = await t.tmp()
  const { pack } = await packFolder(await writeTree(`${root}/from`, spec))
  const artifact = artifactOf(pack)
  const changes: readonly [string, (folder: string) => Promise<unknown>, string][] = [
    ['nothing', async () => undefined, ''],
    ['a byte', (at) => writeFile(`${at}/lib/small.js`, prose(3_000, 6)), 'HASH_MISMATCH'],
    ['a mode', (at) => chmod(`${at}/lib/small.js`, 0o755), 'HASH_MISMATCH'],
    ['an extra file', (at) => writeFile(`${at}/lib/extra`, ''), 'BAD_TREE'],
    ['a missing file', (at) => disk.remove(`${at}/empty`), 'BAD_TREE'],
    ['a set-id bit', (at) => chmod(`${at}/bin/run`, 0o4755), 'BAD_TREE']
  ]
  for (const [i, [label, change, code]] of changes.entries()) {
    const folder = await writeTree(`${root}/copy${i}`, spec)
    await change(folder)
    t.is((await codeOf(verifyTree(disk, folder, artifact))) ?? '', code, label)
  }
})
