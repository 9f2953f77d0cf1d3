/** Packing with a cache does less work and gives the same core. */
import { rm, writeFile } from 'node:fs/promises'
import test, { type TestContext } from 'brittle'
import * as fc from 'fast-check'
import { compressOnThisThread, type Compressor } from '../../../../lib/core/artifact/compression.ts'
import { CoreHasher } from '../../../../lib/core/artifact/core-hasher.ts'
import { memoryCache, PackCache, type WorkCache } from '../../../../lib/core/artifact/work-cache.ts'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { concat, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import { CompressPool } from '../../../../lib/host/workers/compress-pool.ts'
import { disk, noise, prose, writeTree } from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

const large = prose(MIB)
const small = Array.from({ length: 40 }, (_, i) => [`src/${i}.js`, prose(5 * KIB, i + 1)] as const)

const asIs: Compressor = async (bytes) => ({ codec: 0, bytes })

async function setUp(t: TestContext) {
  const folder = await writeTree(await t.tmp(), { large, ...Object.fromEntries(small) })
  const entries = new Map<string, Bytes>()
  const cache: WorkCache = {
    get: async (key) => entries.get(toHex(key)) ?? null,
    keep: async (key) => entries.has(toHex(key)),
    put: async (key, value) => void entries.set(toHex(key), value)
  }
  const pack = async (through: Disk = disk) => {
    let compressed = 0
    const encode: Compressor = (raw) => {
      compressed += raw.byteLength
      return compressOnThisThread(raw)
    }
    return { ...(await packTree(through, folder, '', { cache, encode })), compressed }
  }
  return { folder, entries, cache, pack }
}

async function coreOf(blocks: AsyncIterable<Bytes>) {
  const hasher = new CoreHasher()
  for await (const block of blocks) hasher.push(block)
  return hasher.core()
}

test('only what changed is compressed again', async (t) => {
  const { folder, pack } = await setUp(t)
  t.ok((await pack()).compressed > MIB)
  t.ok((await pack()).compressed < 4 * KIB, 'the manifest alone')
  await writeFile(`${folder}/src/7.js`, 'one line')
  await writeFile(`${folder}/large`, concat([noise(10), large]))
  const next = await pack()
  t.ok(next.compressed < 400 * KIB, `${next.compressed} bytes`)
  t.alike(next.core, (await packTree(disk, folder)).core)
})

test("the chunks of a large file's last version never change its core", async (t) => {
  const folder = await t.tmp()
  const edit = fc.tuple(fc.nat(2 * MIB), fc.nat(100 * KIB), fc.nat(100 * KIB), fc.boolean())
  const property = fc.property(fc.array(edit, { minLength: 2, maxLength: 3 }), async (edits) => {
    const cache = memoryCache(32 * MIB)
    let bytes = concat([noise(MIB), new Uint8Array(600 * KIB)])
    for (const [at, removed, added, isAtEnd] of edits) {
      const start = isAtEnd ? bytes.length : at
      bytes = concat([bytes.subarray(0, start), noise(added, at), bytes.subarray(start + removed)])
      await writeFile(`${folder}/large`, bytes)
      const cached = await packTree(disk, folder, '', { cache, encode: asIs })
      const plain = await packTree(disk, folder, '', { encode: asIs })
      if (toHex(cached.core.key) !== toHex(plain.core.key)) return false
    }
    return true
  })
  await t.execution(fc.assert(property, { numRuns: 15 }))
})

test('any part of the cache may be lost', async (t) => {
  const { entries, pack } = await setUp(t)
  const { core } = await pack()
  for (const step of [2, 3, 5]) {
    for (const [i, key] of [...entries.keys()].entries()) if (i % step === 1) entries.delete(key)
    const again = await pack()
    t.alike([again.core, await coreOf(again.blocks())], [core, core])
  }
})

test('a packed core can be built without its files, while the cache is complete', async (t) => {
  const { folder, entries, cache, pack } = await setUp(t)
  const { core } = await pack()
  await rm(`${folder}/large`)
  const blocks = await new PackCache(cache).getCore(core)
  if (blocks === null) return t.fail('the core is cached')
  t.alike(await coreOf(blocks()), core)
  entries.delete([...entries.keys()][0] ?? '')
  t.is(await codeOf(coreOf(blocks())), 'INCOMPLETE')
})

test('a file that changes while it is packed leaves no wrong entry', async (t) => {
  const { folder, pack } = await setUp(t)
  let reads = 0
  const readAt: Disk['readAt'] = async (path, offset, size, into) =>
    path.endsWith('/large') && (reads += 1) === 2
      ? prose(size, 99)
      : await disk.readAt(path, offset, size, into)
  t.is(await codeOf(pack({ ...disk, readAt })), 'HASH_MISMATCH')
  t.alike((await pack()).core, (await packTree(disk, folder)).core)
})

test('threads give the same core as one thread, and progress advances', async (t) => {
  const folder = await writeTree(await t.tmp(), { a: large, b: noise(5 * MIB), c: prose(MIB, 2) })
  const pool = new CompressPool(3)
  t.teardown(() => pool.close())
  const done: number[] = []
  const { core } = await packTree(disk, folder, '', {
    encode: pool.compress,
    concurrency: pool.concurrency,
    onProgress: (bytes, total) => done.push(bytes / total)
  })
  t.alike(core, (await packTree(disk, folder)).core)
  t.ok(done.every((share, i) => share > (done[i - 1] ?? -1)) && (done.at(-1) ?? 0) > 0.9)
})
