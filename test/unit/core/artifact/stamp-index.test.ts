/** A changed file is never missed, and a release has the same bytes with and without a cache. */
import * as fs from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import * as fc from 'fast-check'
import type { Compressor } from '../../../../lib/core/artifact/compression.ts'
import { packTree, type Pack } from '../../../../lib/core/artifact/pack.ts'
import { makePatch, type TreeOnDisk } from '../../../../lib/core/artifact/patch/make-patch.ts'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import {
  memoryCache,
  noCache,
  StampIndex,
  type WorkCache
} from '../../../../lib/core/artifact/work-cache.ts'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import { blockingDisk } from '../../../../lib/host/system/blocking-disk.ts'
import { hasReliableChangeTimes } from '../../../../lib/host/system/file-stamp.ts'
import { findSecrets } from '../../../../lib/publisher/pack/secrets.ts'
import { disk, noise, writeTree } from '../../../support/core/artifact/trees.ts'
import {
  CollidingFiles,
  everyClock,
  everyNumbering,
  fileSystemKinds,
  type FileSystemKind
} from '../../../support/host/colliding-files.ts'
import { skipTest } from '../../../support/skip.ts'

const names = ['a', 'b', 'c', 'dir/d']
const privateKey = `-----BEGIN PRIVATE KEY-----\n${'A'.repeat(64)}\n`

/** The publisher's disk, and the paths that it has read. */
function publisherDisk(stampClock = (): number => Date.now()): { disk: Disk; reads: string[] } {
  const [real, reads] = [blockingDisk({ stampClock }), [] as string[]]
  const readAt: Disk['readAt'] = (path, ...rest) => {
    reads.push(path)
    return real.readAt(path, ...rest)
  }
  return { disk: { ...real, readAt }, reads }
}

async function bytesOf({ core, treeDigest, blocks }: Pack): Promise<string> {
  const parts = [core.key, treeDigest]
  for await (const block of blocks()) parts.push(block)
  return parts.map(toHex).join()
}

/** Compression would take most of the time. */
const stored: Compressor = async (bytes) => ({ codec: 0, bytes })

/** What a release makes of a folder: its core, a patch from `base` and warnings of secrets. */
async function release(through: Disk, folder: string, base: TreeOnDisk, cache: WorkCache) {
  const pack = await packTree(through, folder, '', { cache, encode: stored })
  const patch = await makePatch(through, base, { folder, ...pack }, { cache, compression: 'fast' })
  const secrets = await findSecrets(through, folder, pack.manifest, cache)
  return JSON.stringify([await bytesOf(pack), patch && toHex(patch.bytes), secrets])
}

type Step =
  | readonly ['write', string, number, number]
  | readonly ['wait' | 'lose', number]
  | readonly ['swap', string, string]
  | readonly ['remove' | 'leak' | 'replace', string]
  | readonly ['release']

const name = fc.constantFrom(...names)
const small = privateKey.length
const sizes = fc.constantFrom(small, small, small, 70 * KIB)
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: fc.tuple(fc.constant('write'), name, sizes, fc.nat(3)) },
  { weight: 5, arbitrary: fc.tuple(fc.constant('release')) },
  { weight: 3, arbitrary: fc.tuple(fc.constant('wait'), fc.constantFrom(1, 999, 1_500, 9_000)) },
  { weight: 2, arbitrary: fc.tuple(fc.constantFrom('remove', 'leak', 'replace'), name) },
  fc.tuple(fc.constant('swap'), name, name),
  fc.tuple(fc.constant('lose'), fc.integer({ min: 2, max: 5 }))
)

/** Returns how many releases left a file unread, or throws if the cache changed one. */
async function play(top: string, kind: FileSystemKind, steps: readonly Step[]): Promise<number> {
  const entries = new Map<string, Bytes>()
  const cache: WorkCache = {
    get: async (key) => entries.get(toHex(key)) ?? null,
    keep: async (key) => entries.has(toHex(key)),
    put: async (key, value) => void entries.set(toHex(key), value)
  }
  const [folder, other] = [`${top}/app`, `${top}/other`]
  await writeTree(`${top}/base`, { a: noise(20 * KIB, 1), b: noise(small, 2) })
  const base = { folder: `${top}/base`, manifest: await scanTree(disk, `${top}/base`) }
  return await CollidingFiles.with(kind, async (files) => {
    let unread = 0
    for (const [seed, each] of names.entries()) {
      files.write(`${folder}/${each}`, noise(small, seed + 1))
      files.write(`${other}/${each}`, noise(small, seed + 11))
    }
    files.write(`${folder}/ota.json`, '{}')
    for (const next of steps) {
      const path = `${folder}/${next[1]}`
      if (next[0] === 'write') files.write(path, noise(next[2], next[3] + 1))
      else if (next[0] === 'leak') files.write(path, privateKey)
      else if (next[0] === 'wait') files.nowMs += next[1]
      else if (next[0] === 'remove') files.remove(path)
      else if (next[0] === 'swap') files.swap(path, `${folder}/${next[2]}`)
      else if (next[0] === 'replace') {
        // Without inode numbers, nothing tells a file from one that no scan has seen.
        if (kind.numbering !== 'none') files.swap(path, `${other}/${next[1]}`)
      } else if (next[0] === 'lose') {
        for (const [i, key] of [...entries.keys()].entries())
          if (i % next[1] === 0) entries.delete(key)
      } else {
        const { disk: through, reads } = publisherDisk()
        const cached = await release(through, folder, base, cache)
        if (!reads.includes(`${folder}/ota.json`)) unread += 1
        if (cached !== (await release(blockingDisk(), folder, base, noCache)))
          throw new Error('the cache changed a release')
      }
    }
    return unread
  })
}

test('in any history of edits, on any file system, the cache changes no byte', async (t) => {
  const top = await t.tmp()
  let count = 0
  const [again, settle] = [['release'] as const, ['wait', 1_500] as const]
  const edits: Step[][] = [
    [again, ['leak', 'a'], settle, again, ['swap', 'a', 'b'], again],
    [settle, again, ['replace', 'c'], again, ['leak', 'a'], settle, again],
    [['write', 'a', 9, 1], ['wait', 1_200], again, ['write', 'a', 9, 2], again]
  ]
  const kinds: FileSystemKind[] = [
    ...everyNumbering.map((numbering) => ({ numbering, clock: 'fine' as const })),
    ...everyClock.map((clock) => ({ numbering: 'small' as const, clock }))
  ]
  await fc.assert(
    fc.property(
      fileSystemKinds,
      fc.array(step, { maxLength: 16, size: 'max' }),
      async (kind, steps) => {
        await play(`${top}/${count++}`, kind, steps)
      }
    ),
    {
      numRuns: 45,
      examples: kinds.flatMap((kind) =>
        edits.map((steps): [FileSystemKind, Step[]] => [kind, steps])
      )
    }
  )
  for (const numbering of ['small', 'large', 'perDevice'] as const) {
    const unread = await play(`${top}/${numbering}`, { numbering, clock: 'fine' }, [
      settle,
      again,
      again
    ])
    t.is(unread, 1, `the cache is used with ${numbering} inode numbers`)
  }
})

const stampedBySize: Disk = {
  ...disk,
  async stat(path) {
    const found = await disk.stat(path)
    return found && { ...found, stamp: String(found.size) }
  }
}

test('a hash is not taken from another name, whatever the stamps say', async (t) => {
  const folder = await writeTree(await t.tmp(), { a: 'one' })
  const cache = memoryCache(MIB)
  await packTree(stampedBySize, folder, '', { cache })
  fs.rmSync(`${folder}/a`)
  fs.writeFileSync(`${folder}/b`, 'two')
  const { manifest } = await packTree(stampedBySize, folder, '', { cache })
  t.alike(manifest, await scanTree(disk, folder))
})

test('once a remembered hash proves wrong, every file is read again', async (t) => {
  for (const isAmbiguous of [false, true]) {
    const folder = await writeTree(await t.tmp(), { a: 'one', b: noise(70 * KIB, 1) })
    const cache = memoryCache(MIB)
    await packTree(stampedBySize, folder, '', { cache })
    // The new file either shares a chunk with `a`, or has the stamp of `b`.
    await writeTree(folder, {
      a: 'two',
      b: noise(70 * KIB, 2),
      ...(isAmbiguous ? { c: noise(70 * KIB, 3) } : { a2: 'other' })
    })
    const expected = await bytesOf(await packTree(disk, folder))
    for (const turn of ['first', 'later'])
      t.is(await bytesOf(await packTree(stampedBySize, folder, '', { cache })), expected, turn)
  }
})

test('a file that is swapped while it is read is not remembered', async (t) => {
  const [folder, cache] = [await t.tmp(), memoryCache(MIB)]
  await CollidingFiles.with({ numbering: 'large', clock: 'fine' }, async (files) => {
    for (const [seed, each] of names.entries()) files.write(`${folder}/${each}`, noise(9, seed + 1))
    files.nowMs += 9_000
    const swap = (): void => files.swap(`${folder}/a`, `${folder}/c`)
    const { disk: real } = publisherDisk()
    const readAt: Disk['readAt'] = (path, ...rest) => {
      if (path === `${folder}/c`) swap()
      return real.readAt(path, ...rest)
    }
    await (await StampIndex.load(cache, folder)).scan({ ...real, readAt })
    swap()
    t.alike(await (await StampIndex.load(cache, folder)).scan(real), await scanTree(disk, folder))
  })
})

test('on a real disk, only a rewritten file is read, despite its size and time', async (t) => {
  const folder = await writeTree(await t.tmp(), { a: 'old', b: 'same' })
  if (!hasReliableChangeTimes(folder))
    return skipTest(t, 'needs a temporary folder on a local disk')
  const cache = memoryCache(MIB)
  const { disk: real, reads } = publisherDisk(() => Date.now() + 5_000)
  const scan = async () => await (await StampIndex.load(cache, folder)).scan(real)
  fs.utimesSync(`${folder}/a`, 1, 1)
  await scan()
  const { ctimeMs } = fs.statSync(`${folder}/a`)
  while (fs.statSync(`${folder}/a`).ctimeMs === ctimeMs) {
    await sleep(5)
    fs.writeFileSync(`${folder}/a`, 'new')
    fs.utimesSync(`${folder}/a`, 1, 1)
  }
  reads.length = 0
  t.alike(await scan(), await scanTree(disk, folder))
  t.alike(reads, [`${folder}/a`])
})
