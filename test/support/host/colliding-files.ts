/** Real files whose inode numbers and times are reported as other file systems would. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname } from 'node:path'
import * as fc from 'fast-check'

const fixedNs = 315_532_800_000_000_000n
const tick = (nowMs: number, tickMs: number): bigint =>
  BigInt(nowMs - (nowMs % tickMs)) * 1_000_000n
const [ext4, fuse] = [0xef53n, 0x65735546n]

/** The device and inode number of the nth file. */
const numberings = {
  small: (n: bigint) => [1n, n],
  /** Equal as doubles, as on an overlay with `xino`. */
  large: (n: bigint) => [1n, 2n ** 63n + n],
  /** As on an overlay without `xino`, or across Btrfs subvolumes. */
  perDevice: (n: bigint) => [n, 2n],
  none: () => [1n, 0n]
} satisfies Record<string, (n: bigint) => readonly [bigint, bigint]>

/** The change time of a write. */
const clocks = {
  fine: (nowMs: number) => tick(nowMs, 4) + 250_001n,
  exfat: (nowMs: number) => tick(nowMs, 10),
  fat: (nowMs: number) => tick(nowMs, 2_000),
  image: () => fixedNs,
  /** Looks precise and never moves. Only the type of the file system gives it away. */
  remote: () => fixedNs + 250_001n
}

export interface FileSystemKind {
  readonly numbering: keyof typeof numberings
  readonly clock: keyof typeof clocks
}

export const everyNumbering = Object.keys(numberings) as readonly FileSystemKind['numbering'][]
export const everyClock = Object.keys(clocks) as readonly FileSystemKind['clock'][]

/** Half have the one clock with which anything may be remembered. */
export const fileSystemKinds: fc.Arbitrary<FileSystemKind> = fc.record({
  numbering: fc.constantFrom(...everyNumbering),
  clock: fc.oneof(fc.constant('fine' as const), fc.constantFrom(...everyClock))
})

/** Every file has the same modification time until it is set, and time passes only by `nowMs`. */
export class CollidingFiles {
  nowMs = 1_700_000_000_001
  readonly #kind: FileSystemKind
  /** By real inode number. */
  readonly #files = new Map<string, { readonly n: bigint; readonly ctimeNs: bigint }>()
  readonly #lstat = fs.lstatSync

  private constructor(kind: FileSystemKind) {
    this.#kind = kind
  }

  /** Replaces `stat`, `statfs` and the clock of this thread while `use` runs. */
  static async with<T>(
    kind: FileSystemKind,
    use: (files: CollidingFiles) => Promise<T>
  ): Promise<T> {
    const files = new CollidingFiles(kind)
    const { lstatSync, statSync, statfsSync, promises } = fs
    const [{ lstat }, now] = [promises, Date.now.bind(Date)]
    const type = kind.clock === 'remote' ? fuse : ext4
    const reporting = (real: typeof statSync) => (path: string, options?: fs.StatSyncOptions) =>
      files.#report(path, real(path, options))
    Object.assign(fs, {
      lstatSync: reporting(lstatSync),
      statSync: reporting(statSync),
      statfsSync: () => ({ type })
    })
    Object.assign(promises, {
      lstat: async (path: string, options?: fs.StatOptions) =>
        files.#report(path, await lstat(path, options))
    })
    Date.now = () => files.nowMs
    syncBuiltinESMExports()
    try {
      return await use(files)
    } finally {
      Object.assign(fs, { lstatSync, statSync, statfsSync })
      Object.assign(promises, { lstat })
      Date.now = now
      syncBuiltinESMExports()
    }
  }

  /** Creates a file, or writes it in place. A new file takes the lowest free number. */
  write(path: string, content: Uint8Array | string): void {
    fs.mkdirSync(dirname(path), { recursive: true })
    fs.writeFileSync(path, content)
    const taken = new Set([...this.#files.values()].map(({ n }) => n))
    let free = 1n
    while (taken.has(free)) free += 1n
    const n = this.#files.get(this.#idOf(path))?.n ?? free
    this.#files.set(this.#idOf(path), { n, ctimeNs: clocks[this.#kind.clock](this.nowMs) })
  }

  remove(path: string): void {
    if (!fs.existsSync(path)) return
    if (this.#lstat(path).nlink === 1) this.#files.delete(this.#idOf(path))
    fs.rmSync(path)
  }

  /** Keeps their change times, as renaming their folders would. */
  swap(a: string, b: string): void {
    if (a === b || !fs.existsSync(a) || !fs.existsSync(b)) return
    fs.renameSync(a, `${a}.moved`)
    fs.renameSync(b, a)
    fs.renameSync(`${a}.moved`, b)
  }

  #idOf(path: string): string {
    return String(this.#lstat(path, { bigint: true }).ino)
  }

  #report<T extends fs.Stats | fs.BigIntStats | undefined>(path: string, stats: T): T {
    const file = stats?.isFile() === true ? this.#files.get(this.#idOf(path)) : undefined
    if (stats === undefined || file === undefined) return stats
    const [dev, ino] = numberings[this.#kind.numbering](file.n)
    const { ctimeNs } = file
    const [ctimeMs, mtimeMs] = [ctimeNs / 1_000_000n, fixedNs / 1_000_000n]
    if (typeof stats.ino === 'bigint')
      return Object.assign(stats, { dev, ino, ctimeNs, ctimeMs, mtimeNs: fixedNs, mtimeMs })
    const times = { ctimeMs: Number(ctimeNs) / 1e6, mtimeMs: Number(mtimeMs) }
    return Object.assign(stats, { dev: Number(dev), ino: Number(ino), ...times })
  }
}
