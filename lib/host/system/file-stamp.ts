/** Decides when a file's identity and times prove that its content is unchanged. */
import { statfsSync, statSync, type BigIntStats } from 'node:fs'
import { tmpdir } from 'node:os'
import { bestEffort } from './system-errors.ts'

/** Inode numbers exceed 2^53 on NTFS and overlays, where doubles would confuse neighbours. */
export type FileIdentity = Pick<BigIntStats, 'dev' | 'ino' | 'size' | 'mtimeNs' | 'ctimeNs'>

/**
 * By their numbers in `statfs`, the Linux file systems that set a change time at every write, from
 * this machine's clock. Network and FUSE file systems may report old or invented values, FAT has no
 * change time, and tmpfs misses writes through a memory mapping.
 */
const reliableTypes: ReadonlySet<bigint> = new Set([
  0xef53n, // ext4
  0x58465342n, // XFS
  0x9123683en, // Btrfs
  0x2fc12fc1n, // ZFS
  0xf2f52010n, // F2FS
  0x794c7630n // overlay
])
const nsPerMs = 1_000_000n
/** A multiple of this comes from a coarse clock, or is the fixed time of a file system image. */
const coarseNs = 10n * nsPerMs
/** Another file system can be mounted under the same device number. */
const deviceMemoryMs = 1_000

/**
 * As in git's index, the change time reveals any write, because no program can set it back. It does
 * not while a second write could still fall into the same tick, which is for at most `settleMs`.
 */
export class FileStamps {
  readonly #settleMs: number
  readonly #now: () => number
  readonly #devices = new Map<bigint, { readonly isReliable: boolean; readonly atMs: number }>()

  constructor(settleMs: number, now = (): number => Date.now()) {
    this.#settleMs = settleMs
    this.#now = now
  }

  /**
   * Text that differs once the file at `path` has been written or replaced. Undefined if that is
   * not certain. Take it before reading the file, and never compare those of different names.
   */
  of(path: string, stats: FileIdentity): string | undefined {
    return this.isCertain(path, stats) ? identityOf(stats) : undefined
  }

  /** Whether any later write is certain to change the file's identity. */
  isCertain(path: string, stats: FileIdentity): boolean {
    const nowMs = this.#now()
    if (stats.ctimeNs % coarseNs === 0n) return false
    if (Number(stats.ctimeNs / nsPerMs) >= nowMs - this.#settleMs) return false
    let device = this.#devices.get(stats.dev)
    if (device === undefined || Math.abs(nowMs - device.atMs) > deviceMemoryMs) {
      device = { isReliable: hasReliableChangeTimes(path), atMs: nowMs }
      this.#devices.set(stats.dev, device)
    }
    return device.isReliable
  }
}

/** Equal for the hard links of a file. */
export function identityOf({ dev, ino, size, mtimeNs, ctimeNs }: FileIdentity): string {
  return `${dev} ${ino} ${size} ${mtimeNs} ${ctimeNs}`
}

/**
 * macOS has no fixed numbers for file systems, so only its system disk counts. On Windows a program
 * can set a change time.
 */
export function hasReliableChangeTimes(path: string, platform = process.platform): boolean {
  let isReliable = false
  bestEffort(() => {
    if (platform === 'darwin') isReliable = statSync(path).dev === statSync(tmpdir()).dev
    if (platform !== 'linux') return
    isReliable = reliableTypes.has(BigInt.asUintN(32, statfsSync(path, { bigint: true }).type))
  })
  return isReliable
}
