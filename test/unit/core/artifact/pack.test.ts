/** Tests packing a folder into a tree core. */
import test from 'brittle'
import { utimes, writeFile } from 'node:fs/promises'
import { brotliCompressSync, constants } from 'node:zlib'
import { CoreHasher } from '../../../../lib/core/artifact/core-hasher.ts'
import { compress } from '../../../../lib/core/artifact/compression.ts'
import { decodeHead } from '../../../../lib/core/artifact/tree-head.ts'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { equal, fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import {
  disk,
  noise,
  packFolder,
  prose,
  writeTree,
  type TreeSpec
} from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

const spec: TreeSpec = {
  'bin/run': { exec: '#!/bin/sh\n' },
  'bin/cur': { link: 'run' },
  data: null,
  'lib/large.js': prose(400 * KIB),
  'lib/noise.bin': noise(90 * KIB, 3),
  'lib/same.bin': noise(90 * KIB, 3),
  'a-b': 'one',
  'a/b': 'two'
}

test('equal files give equal digests and keys, whatever their order and times', async (t) => {
  const root = await t.tmp()
  const first = await writeTree(`${root}/one`, spec)
  const second = await writeTree(
    `${root}/two`,
    Object.fromEntries(Object.entries(spec).toReversed())
  )
  await utimes(`${second}/a/b`, 1, 1)
  const [a, b] = [await packTree(disk, first), await packTree(disk, second)]
  t.is(toHex(a.treeDigest), toHex(b.treeDigest))
  t.is(toHex(a.core.key), toHex(b.core.key))
  t.alike(a.core, b.core)
  await writeFile(`${second}/a/b`, 'twO')
  const c = await packTree(disk, second)
  t.not(toHex(a.treeDigest), toHex(c.treeDigest))
})

test('blocks match the key from the first pass, and equal files are deduplicated', async (t) => {
  const { pack, artifact, blocks } = await packFolder(await writeTree(await t.tmp(), spec))
  const hasher = new CoreHasher()
  for (const block of blocks) hasher.push(block)
  t.alike(hasher.core(), pack.core)
  const head = await decodeHead(pack.head, artifact)
  t.is(head.blocks + head.chunks.length, pack.core.blocks)
  t.is(head.order.length, head.chunks.length, 'equal files are one content')
  t.is(pack.entries, 8)
})

test('a chunk repeated within a file is stored once', async (t) => {
  const zeros = new Uint8Array(1_000 * KIB)
  const { pack, artifact, readBlock } = await packFolder(await writeTree(await t.tmp(), { zeros }))
  const head = await decodeHead(pack.head, artifact)
  t.is(head.order.length, 4)
  t.is(head.chunks.length, 2)
  t.ok((await readBlock(1)).byteLength < 100)
})

test('a corrupt head fails only with known error codes', async (t) => {
  const { pack, artifact } = await packFolder(
    await writeTree(await t.tmp(), { a: 'one', b: 'two' })
  )
  const known = ['BAD_TREE', 'HASH_MISMATCH', 'LENGTH_EXCEEDED', 'UNSUPPORTED']
  let accepted = 0
  for (let bit = 0; bit < pack.head.byteLength * 8; bit += 1) {
    const flipped = Uint8Array.from(pack.head)
    flipped[bit >> 3]! ^= 1 << (bit & 7)
    const code = await codeOf(decodeHead(flipped, artifact))
    // The core key covers a chunk's 8-byte hash and codec bit; the tree digest does not.
    if (code === null) accepted += 1
    else if (!known.includes(code)) t.fail(code)
  }
  t.is(accepted, 65)
  for (let size = 0; size < pack.head.byteLength; size += 1) {
    const code = await codeOf(decodeHead(pack.head.subarray(0, size), artifact))
    if (!known.includes(code ?? '')) t.fail(`${size}: ${code}`)
  }
})

test('encoder 1 is brotli in one shot, and raw where it saves too little', async (t) => {
  const raw = prose(100_000)
  const params = {
    [constants.BROTLI_PARAM_QUALITY]: 5,
    [constants.BROTLI_PARAM_LGWIN]: 22,
    [constants.BROTLI_PARAM_MODE]: constants.BROTLI_MODE_GENERIC,
    [constants.BROTLI_PARAM_SIZE_HINT]: raw.byteLength
  }
  const packed = await compress(raw)
  t.is(packed.codec, 1)
  t.ok(equal(packed.bytes, brotliCompressSync(raw, { params })))
  t.is((await compress(noise(100_000))).codec, 0)
  t.is((await compress(fromText('x'))).codec, 0)
})

test('the core key of a committed tree is the same on every machine', async (t) => {
  const folder = await writeTree(await t.tmp(), {
    'a.js': prose(300 * KIB, 1),
    'b.bin': noise(100 * KIB, 2),
    'c.js': prose(20 * KIB, 3)
  })
  const { core, treeDigest } = await packTree(disk, folder)
  t.is(
    toHex(treeDigest),
    'c2225daa7e9aaac2b7fdcd3098994bc5312a1f09bdccd15f3e0054f576061bb2',
    'a different digest means the format changed'
  )
  // Different brotli output is a different encoder id: such a host seeds less but rejects nothing.
  t.is(toHex(core.key), 'c724bee9a876bb08383efd8fed6f28c28e8e34f17dbeceb21f84eca80a1e793e')
  t.alike([core.blocks, core.bytes], [9, 252_866])
})

test('packing fails if a file changes between the two passes', async (t) => {
  const folder = await writeTree(await t.tmp(), { a: prose(100_000), b: 'two' })
  const pack = await packTree(disk, folder)
  await writeFile(`${folder}/a`, prose(100_000, 8))
  const drain = async (): Promise<Bytes[]> => {
    const blocks: Bytes[] = []
    for await (const block of pack.blocks()) blocks.push(block)
    return blocks
  }
  t.is(await codeOf(drain()), 'HASH_MISMATCH')
})
