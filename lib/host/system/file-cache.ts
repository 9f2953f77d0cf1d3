import * as fs from 'node:fs'
import type { WorkCache } from '../../core/artifact/work-cache.ts'
import { equal, fromText, plain, toHex, type Bytes } from '../../core/base/bytes.ts'
import { VERSION } from '../../core/base/package-version.ts'
import { DAY, MIB, SECOND } from '../../core/base/units.ts'
import { hash } from '../../core/trust/hash.ts'
import { errnoOf } from './system-errors.ts'
import { withFileSync } from './files.ts'

const checksumBytes = 32
const minBudgetBytes = 16 * MIB
/** The most that is reserved for other apps of the home, which may be larger than the last one. */
const sharedBudgetBytes = 256 * MIB
/** Leaves room for the builds of several platforms, and for the patches between them. */
const budgetPerUsedByte = 4
const budgetName = 'budget'
const maxAgeMs = 30 * DAY
/** Raising it makes all earlier entries unreachable, and pruning then removes them. */
const format = 2
/** Other versions may produce other bytes from the same input. */
const currentProducer = `upswell ${VERSION}, format ${format}, brotli ${process.versions['brotli']}`

export interface FileCacheOptions {
  readonly isReadOnly?: boolean
  /** Receives the first failure of the file system. The cache is optional, so none is thrown. */
  readonly onError: (error: unknown) => void
  readonly producer?: string
}

/**
 * One file per entry, with a checksum of its name and content. Files are neither synced nor locked:
 * after a crash or a concurrent write, an entry is at worst missing.
 */
export class FileCache implements WorkCache {
  readonly #folder: string
  readonly #options: FileCacheOptions
  /** Sizes of the entries that were read or written, by name. */
  readonly #used = new Map<string, number>()
  #hasWritten = false
  #hasFailed = false

  constructor(folder: string, options: FileCacheOptions) {
    this.#folder = folder
    this.#options = options
  }

  get(key: Bytes): Promise<Bytes | null> {
    const name = this.#nameOf(key)
    const path = `${this.#folder}/${name}`
    const stored = this.#attempt(() => plain(fs.readFileSync(path)))
    if (stored === null) return Promise.resolve(null)
    const value = stored.subarray(checksumBytes)
    if (!equal(stored.subarray(0, checksumBytes), checksum(name, value))) {
      return Promise.resolve(null)
    }
    this.#markUsed(name, stored.byteLength)
    return Promise.resolve(value)
  }

  keep(key: Bytes): Promise<boolean> {
    const name = this.#nameOf(key)
    const stats = this.#attempt(() => fs.lstatSync(`${this.#folder}/${name}`))
    if (stats === null) return Promise.resolve(false)
    this.#markUsed(name, stats.size)
    return Promise.resolve(true)
  }

  put(key: Bytes, value: Bytes): Promise<void> {
    if (!this.#isWritable) return Promise.resolve()
    const name = this.#nameOf(key)
    this.#attempt(() => {
      if (!this.#hasWritten) fs.mkdirSync(this.#folder, { recursive: true, mode: 0o700 })
      this.#hasWritten = true
      withFileSync(`${this.#folder}/${name}`, 'w', (file) => {
        for (const part of [checksum(name, value), value]) fs.writeFileSync(file, part)
      })
      this.#used.set(name, checksumBytes + value.byteLength)
    })
    return Promise.resolve()
  }

  /** If anything was added, removes old entries, and the least recently used beyond the budget. */
  prune(minBytes?: number): void {
    if (!this.#hasWritten) return
    const usedBytes = [...this.#used.values()].reduce((sum, size) => sum + size, 0)
    minBytes ??= Math.min(sharedBudgetBytes, this.#recentBudget(usedBytes))
    const others = (this.#attempt(() => fs.readdirSync(this.#folder)) ?? [])
      .filter((name) => !this.#used.has(name) && name !== budgetName)
      .flatMap((name) => {
        const path = `${this.#folder}/${name}`
        const stat = this.#attempt(() => fs.lstatSync(path))
        return stat === null ? [] : [{ path, size: stat.size, usedMs: stat.mtimeMs }]
      })
    let left = Math.max(minBytes, budgetPerUsedByte * usedBytes) - usedBytes
    for (const { path, size, usedMs } of others.toSorted((a, b) => b.usedMs - a.usedMs)) {
      left -= size
      if (left < 0 || usedMs < Date.now() - maxAgeMs) this.#attempt(() => fs.unlinkSync(path))
    }
  }

  /** The largest budget of the last 30 days. */
  #recentBudget(usedBytes: number): number {
    const path = `${this.#folder}/${budgetName}`
    const stored = this.#attempt(() => fs.readFileSync(path, 'utf8')) ?? ''
    const [bytes = 0, atMs = 0] = stored.split(' ').map(Number)
    const own = Math.max(minBudgetBytes, budgetPerUsedByte * usedBytes)
    if (bytes > own && atMs > Date.now() - maxAgeMs) return bytes
    this.#attempt(() => fs.writeFileSync(path, `${own} ${Date.now()}\n`))
    return own
  }

  #markUsed(name: string, size: number): void {
    this.#used.set(name, size)
    const now = Date.now() / SECOND
    if (this.#isWritable) this.#attempt(() => fs.utimesSync(`${this.#folder}/${name}`, now, now))
  }

  get #isWritable(): boolean {
    return this.#options.isReadOnly !== true && !this.#hasFailed
  }

  #nameOf(key: Bytes): string {
    return toHex(hash([fromText(this.#options.producer ?? currentProducer), key]))
  }

  #attempt<T>(action: () => T): T | null {
    try {
      return action()
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return null
      if (!this.#hasFailed) this.#options.onError(error)
      this.#hasFailed = true
      return null
    }
  }
}

function checksum(name: string, value: Bytes): Bytes {
  return hash([fromText(name), value])
}
