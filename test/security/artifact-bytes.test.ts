/** Tampered, oversized and malicious artifacts. */
import test from 'brittle'
import { execFile } from 'node:child_process'
import { chmod, mkdir, readdir } from 'node:fs/promises'
import { promisify } from 'node:util'
import { CoreHasher } from '../../lib/core/artifact/core-hasher.ts'
import { compress } from '../../lib/core/artifact/compression.ts'
import { treeDigest } from '../../lib/core/artifact/manifest.ts'
import { packTree } from '../../lib/core/artifact/pack.ts'
import { unpackTree } from '../../lib/core/artifact/unpack.ts'
import { encodeHead } from '../../lib/core/artifact/tree-head.ts'
import { ByteSink } from '../../lib/core/artifact/byte-codec.ts'
import { concat, fromText, type Bytes } from '../../lib/core/base/bytes.ts'
import type { Disk } from '../../lib/core/base/ports.ts'
import { KIB } from '../../lib/core/base/units.ts'
import type { Artifact } from '../../lib/core/records/authority/release.ts'
import { hash } from '../../lib/core/trust/hash.ts'
import {
  artifactOf,
  disk,
  noise,
  packFolder,
  prose,
  writeTree,
  type Packed
} from '../support/core/artifact/trees.ts'
import { codeOf } from '../support/error-code.ts'

type ManifestEntry = readonly [type: number, path: string, body?: string]

function beginManifest(entries: number): ByteSink {
  const out = new ByteSink()
  out.bytes(Uint8Array.of(...fromText('OTAM'), 1, 1))
  out.varint(entries)
  return out
}

/** Builds a tree core from arbitrary entries, without validation. */
async function forge(lines: readonly ManifestEntry[]): Promise<Packed> {
  const out = beginManifest(lines.length)
  const bodies = new Map<string, Bytes>()
  let bytes = 0
  for (const [type, path, body = ''] of lines) {
    out.u8(type)
    out.text(path)
    const content = fromText(body)
    if (type < 2) {
      out.varint(content.byteLength)
      out.bytes(hash([content]))
      bytes += content.byteLength
      if (body !== '') bodies.set(body, content)
    } else if (type === 2) out.text(body)
  }
  const raw = concat([...bodies.values()])
  const manifest = out.toBytes()
  const hash8 = hash([raw]).subarray(0, 8)
  const chunks = raw.byteLength === 0 ? [] : [{ rawSize: raw.byteLength, codec: 0 as const, hash8 }]
  const packed = await compress(manifest)
  const order = chunks.map((_, i) => i)
  const head = encodeHead({ raw: manifest.byteLength, packed }, chunks, order)
  const blocks = raw.byteLength === 0 ? [head] : [head, raw]
  const hasher = new CoreHasher()
  for (const block of blocks) hasher.push(block)
  const pack = {
    treeDigest: treeDigest(manifest),
    entries: lines.length,
    bytes,
    core: hasher.core()
  } as Packed['pack']
  return { pack, artifact: artifactOf(pack), blocks, readBlock: async (i) => blocks[i]! }
}

/** Unpacks and returns the error code, or null. A failure must leave no files behind. */
async function unpackError(
  packed: Packed,
  dir: string,
  changed: Partial<Artifact> = {},
  on: Disk = disk
): Promise<string | null> {
  const { readBlock } = packed
  const artifact = { ...packed.artifact, ...changed }
  const code = await codeOf(unpackTree(on, { artifact, readBlock, into: `${dir}/into`, reuse: [] }))
  if (code !== null && (await readdir(dir)).includes('into'))
    return `${code}, and left files behind`
  return code
}

/** A disk that must not be written to. */
const readOnly: Disk = {
  ...disk,
  create: async () => await Promise.reject(new Error('written')),
  makeLink: async () => await Promise.reject(new Error('written')),
  clone: async () => await Promise.reject(new Error('written'))
}

test('S31 a tree core whose blocks do not match the signed tree is rejected', async (t) => {
  const dir = await t.tmp()
  const spec = { a: noise(200 * KIB, 1), b: noise(40 * KIB, 2), c: prose(90 * KIB, 3) }
  const packed = await packFolder(await writeTree(`${dir}/from`, spec))
  for (let at = 1; at < packed.blocks.length; at += 1) {
    const readBlock = async (index: number): Promise<Bytes> =>
      index === at ? Uint8Array.from(packed.blocks[index]!).fill(0x0b, 5) : packed.blocks[index]!
    const code = await unpackError({ ...packed, readBlock }, dir)
    t.ok(code === 'HASH_MISMATCH' || code === 'LENGTH_EXCEEDED', `block ${at}: ${code}`)
  }
  const other = await packFolder(
    await writeTree(`${dir}/other`, { ...spec, b: noise(40 * KIB, 3) })
  )
  const mixed = { ...packed, readBlock: other.readBlock }
  t.is(await unpackError(mixed, dir, {}, readOnly), 'HASH_MISMATCH', 'all blocks of another core')
  t.is(await unpackError(packed, dir), null, 'the valid blocks are accepted afterwards')
})

test('S32 rejects a core longer than declared without reading past its end', async (t) => {
  const dir = await t.tmp()
  const packed = await packFolder(await writeTree(`${dir}/from`, { a: noise(300 * KIB, 1) }))
  const { tree } = packed.artifact
  const asked: number[] = []
  const readBlock = async (index: number): Promise<Bytes> => {
    asked.push(index)
    return packed.blocks[index]!
  }
  const watched = { ...packed, readBlock }
  for (const blocks of [tree.blocks - 1, tree.blocks + 1, 1]) {
    const code = await unpackError(watched, dir, { tree: { ...tree, blocks } }, readOnly)
    t.ok(code === 'LENGTH_EXCEEDED' || code === 'BAD_TREE', `${blocks} blocks signed: ${code}`)
  }
  t.is(
    await unpackError(watched, dir, { tree: { ...tree, bytes: tree.bytes - 1 } }),
    'LENGTH_EXCEEDED'
  )
  t.ok(asked.every((index) => index < tree.blocks))
})

test('S32 a small block that unpacks to more than declared is refused', async (t) => {
  const dir = await t.tmp()
  const packed = await packFolder(await writeTree(`${dir}/from`, { a: prose(20 * KIB, 1) }))
  const bomb = await compress(new Uint8Array(64 * KIB * KIB))
  const readBlock = async (index: number): Promise<Bytes> =>
    index === 0 ? packed.blocks[0]! : bomb.bytes
  t.ok(bomb.bytes.byteLength < 4 * KIB)
  t.is(await unpackError({ ...packed, readBlock }, dir), 'LENGTH_EXCEEDED')
  const wide = encodeHead({ raw: 64 * KIB * KIB, packed: bomb }, [], [])
  const core = new CoreHasher().push(wide).core()
  const hostile = { ...packed, readBlock: async () => wide }
  t.is(
    await unpackError(hostile, dir, { tree: core }, readOnly),
    'LENGTH_EXCEEDED',
    'as the manifest'
  )
})

test('S33 rejects unsafe paths, links and duplicates before writing', async (t) => {
  const dir = await t.tmp()
  const hostile: readonly (readonly ManifestEntry[])[] = [
    [[0, '../evil', 'x']],
    [[0, '/etc/passwd', 'x']],
    [[0, 'a\\b', 'x']],
    [[0, 'a\u0000b', 'x']],
    [[0, 'aux.txt', 'x']],
    [[0, 'README', 'x'], [0, 'readme', 'y']],
    [[0, 'e\u0301', 'x']],
    [[2, 'out', '../../etc']],
    [[2, 'out', '/etc']],
    [[2, 'loop', 'loop']],
    [[0, 'a', 'x'], [0, 'a/b', 'y']],
    [[2, 'd', 'e'], [0, 'd/f', 'x'], [3, 'e']],
    [[0, 'b', 'x'], [0, 'a', 'y']],
    [[0, 'a', 'x'], [0, 'a', 'y']],
    [[4, 'device']]
  ] // prettier-ignore
  for (const lines of hostile) {
    t.is(
      await unpackError(await forge(lines), dir, {}, readOnly),
      'BAD_TREE',
      JSON.stringify(lines[0])
    )
  }
  t.is(await unpackError(await forge([[0, 'a', 'x'], [2, 'b', 'a']]), dir), null) // prettier-ignore
})

test('S33 trees with more entries or bytes than signed, or a million entries, are rejected', async (t) => {
  const dir = await t.tmp()
  const packed = await forge([[0, 'a', 'x'], [0, 'b', 'y']]) // prettier-ignore
  t.is(await unpackError(packed, dir, { entries: 1 }, readOnly), 'BAD_TREE')
  t.is(await unpackError(packed, dir, { bytes: 1 }, readOnly), 'BAD_TREE')
  const count = beginManifest(1_000_000).toBytes()
  const head = encodeHead({ raw: count.byteLength, packed: { codec: 0, bytes: count } }, [], [])
  const changed = {
    tree: new CoreHasher().push(head).core(),
    treeDigest: treeDigest(count),
    entries: 1_000_000
  }
  t.is(
    await unpackError({ ...packed, readBlock: async () => head }, dir, changed, readOnly),
    'BAD_TREE'
  )
})

test('S33 a staged folder with an extra, missing or modified file is rejected', async (t) => {
  const dir = await t.tmp()
  const packed = await packFolder(await writeTree(`${dir}/from`, { a: 'one', 'd/b': 'two' }))
  const extra: Disk = {
    ...disk,
    create: async (path, bytes, mode) => {
      await disk.create(path, bytes, mode)
      if (path.endsWith('/a')) await disk.create(`${path}.extra`, bytes, mode)
    }
  }
  const missing: Disk = {
    ...disk,
    create: async (path, bytes, mode) => {
      if (!path.endsWith('/b')) await disk.create(path, bytes, mode)
    }
  }
  const other: Disk = {
    ...disk,
    create: async (path, bytes, mode) => {
      await disk.create(path, path.endsWith('/b') ? fromText('twO') : bytes, mode)
    }
  }
  t.is(await unpackError(packed, dir, {}, extra), 'BAD_TREE')
  t.is(await unpackError(packed, dir, {}, missing), 'BAD_TREE')
  t.is(await unpackError(packed, dir, {}, other), 'HASH_MISMATCH')
})

test('S33 packing rejects FIFOs, setuid files and case collisions by path', async (t) => {
  const dir = await t.tmp()
  const make = async (name: string): Promise<string> =>
    await writeTree(`${dir}/${name}`, { 'bin/run': 'x' })
  const refuses = async (folder: string, path: string): Promise<void> => {
    await t.exception(packTree(disk, folder), new RegExp(path))
    t.is(await codeOf(packTree(disk, folder)), 'BAD_TREE')
  }
  const fifo = await make('fifo')
  await promisify(execFile)('mkfifo', [`${fifo}/bin/pipe`])
  await refuses(fifo, 'bin/pipe')
  const setId = await make('set-id')
  await chmod(`${setId}/bin/run`, 0o4755)
  await refuses(setId, 'bin/run')
  await refuses(await writeTree(await make('twins'), { 'bin/RUN': 'y' }), 'bin/run')
  await refuses(await writeTree(await make('link'), { out: { link: '/etc/passwd' } }), 'out')
  await mkdir(`${dir}/none`)
  t.is(
    await codeOf(packTree(disk, `${dir}/none`)),
    'BAD_TREE',
    'an empty folder is not a valid tree'
  )
})

test('S43 rejects the tree core of another release', async (t) => {
  const dir = await t.tmp()
  const one = await packFolder(await writeTree(`${dir}/one`, { a: 'one' }))
  const two = await packFolder(await writeTree(`${dir}/two`, { a: 'two' }))
  const mixed = { tree: two.artifact.tree }
  t.is(
    await unpackError({ ...one, readBlock: two.readBlock }, dir, mixed, readOnly),
    'HASH_MISMATCH'
  )
})
