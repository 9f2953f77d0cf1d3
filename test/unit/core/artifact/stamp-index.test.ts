/** A changed file is never missed, and packing gives the same bytes with and without a cache. */
import * as fs from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import * as fc from 'fast-check'
import { packTree, scanWithCache, type Pack } from '../../../../lib/core/artifact/pack.ts'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { memoryCache, type WorkCache } from '../../../../lib/core/artifact/work-cache.ts'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import { blockingDisk, stampOf } from '../../../../lib/host/system/blocking-disk.ts'
import { disk, noise, writeTree } from '../../../support/core/artifact/trees.ts'

const fixedMs = 315_532_800_000
const names = ['a', 'b', 'c', 'd']

/** How file systems date a change. */
const clocks = {
  fine: (nowMs: number) => nowMs - (nowMs % 4) + 0.25,
  exfat: (nowMs: number) => nowMs - (nowMs % 10),
  fat: (nowMs: number) => nowMs - (nowMs % 2_000),
  image: () => fixedMs
}

interface Inode {
  readonly ino: number
  readonly content: Bytes
  readonly ctimeMs: number
}

/** A folder whose files all have the same modification time, and reuse their inode numbers. */
class Folder {
  readonly files = new Map<string, Inode>()
  nowMs = 2 * fixedMs + 1
  reads = 0
  readonly #date: (nowMs: number) => number

  constructor(date: (nowMs: number) => number) {
    this.#date = date
  }

  write(name: string, content: Bytes): void {
    const taken = new Set([...this.files.values()].map(({ ino }) => ino))
    const ino = this.files.get(name)?.ino ?? names.findIndex((_, free) => !taken.has(free))
    this.files.set(name, { ino, content, ctimeMs: this.#date(this.nowMs) })
  }

  /** Renaming a parent folder moves a file without changing its times. */
  swap(a: string, b: string): void {
    const [first, second] = [this.files.get(a), this.files.get(b)]
    if (first && second) this.files.set(a, second).set(b, first)
  }

  readonly disk: Disk = {
    ...disk,
    list: async () => [...this.files.keys()].toSorted(),
    stat: async (path) => {
      const file = this.files.get(path.slice(2))
      if (file === undefined) return { type: 'folder', size: 0, mode: 0o755 }
      const size = file.content.length
      const stamp = stampOf({ ...file, dev: 1, size, mtimeMs: fixedMs }, this.nowMs)
      return { type: 'file', size, mode: 0o644, stamp }
    },
    readAt: async (path, offset, size) => {
      this.reads += 1
      return this.files.get(path.slice(2))?.content.slice(offset, offset + size) ?? noise(0)
    }
  }
}

async function bytesOf({ core, treeDigest, blocks }: Pack): Promise<string> {
  const parts = [core.key, treeDigest]
  for await (const block of blocks()) parts.push(block)
  return parts.map(toHex).join()
}

const name = fc.constantFrom(...names)
const sizes = fc.constantFrom(9, 9, 9, 20 * KIB, 70 * KIB)
const step = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(fc.constant('write'), name, sizes, fc.nat(3)) },
  { weight: 4, arbitrary: fc.tuple(fc.constant('pack')) },
  { weight: 3, arbitrary: fc.tuple(fc.constant('wait'), fc.constantFrom(1, 999, 1_500, 9_000)) },
  fc.tuple(fc.constant('remove'), fc.constantFrom(...names.slice(1))),
  fc.tuple(fc.constant('swap'), name, name),
  fc.tuple(fc.constant('lose'), fc.integer({ min: 2, max: 5 }))
)

test('in any history of edits, on any file system, the cache changes no byte', async (t) => {
  let unread = 0
  const history = fc.array(step, { maxLength: 40, size: 'max' })
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(...Object.values(clocks)), history, async (date, steps) => {
      const folder = new Folder(date)
      const entries = new Map<string, Bytes>()
      const cache: WorkCache = {
        get: async (key) => entries.get(toHex(key)) ?? null,
        keep: async (key) => entries.has(toHex(key)),
        put: async (key, value) => void entries.set(toHex(key), value)
      }
      for (const [seed, each] of names.entries()) folder.write(each, noise(9, seed + 1))
      for (const next of steps) {
        if (next[0] === 'write') folder.write(next[1], noise(next[2], next[3] + 1))
        else if (next[0] === 'wait') folder.nowMs += next[1]
        else if (next[0] === 'remove') folder.files.delete(next[1])
        else if (next[0] === 'swap') folder.swap(next[1], next[2])
        else if (next[0] === 'lose') {
          for (const [i, key] of [...entries.keys()].entries())
            if (i % next[1] === 0) entries.delete(key)
        } else {
          folder.reads = 0
          const cached = await packTree(folder.disk, 'f', '', { cache })
          if (folder.reads === 0) unread += 1
          const fresh = await packTree(folder.disk, 'f')
          if ((await bytesOf(cached)) !== (await bytesOf(fresh))) return false
        }
      }
      return true
    }),
    { numRuns: 80 }
  )
  t.ok(unread > 10, `${unread} packs read no file`)
})

test('a file that is swapped while it is read is not remembered', async (t) => {
  const [folder, cache] = [new Folder(clocks.fine), memoryCache(MIB)]
  for (const [seed, each] of names.entries()) folder.write(each, noise(9, seed + 1))
  folder.nowMs += 9_000
  const readAt: Disk['readAt'] = (path, offset, size) => {
    if (path === 'f/d') folder.swap('a', 'd')
    return folder.disk.readAt(path, offset, size)
  }
  await scanWithCache({ ...folder.disk, readAt }, 'f', cache)
  t.alike(await scanWithCache(folder.disk, 'f', cache), await scanTree(folder.disk, 'f'))
})

test('on a real disk, only a rewritten file is read, despite its size and time', async (t) => {
  const folder = await writeTree(await t.tmp(), { a: 'old', b: 'same' })
  const [cache, read] = [memoryCache(MIB), new Set<string>()]
  const real = blockingDisk({ stampClock: () => Date.now() + 5_000 })
  const readAt: Disk['readAt'] = (path, ...rest) => {
    read.add(path)
    return real.readAt(path, ...rest)
  }
  fs.utimesSync(`${folder}/a`, 1, 1)
  await scanWithCache(real, folder, cache)
  const { ctimeMs } = fs.statSync(`${folder}/a`)
  while (fs.statSync(`${folder}/a`).ctimeMs === ctimeMs) {
    await sleep(5)
    fs.writeFileSync(`${folder}/a`, 'new')
    fs.utimesSync(`${folder}/a`, 1, 1)
  }
  t.alike(await scanWithCache({ ...real, readAt }, folder, cache), await scanTree(disk, folder))
  t.alike([...read], [`${folder}/a`])
})
