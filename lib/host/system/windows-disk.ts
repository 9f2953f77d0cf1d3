/** Adapts a `Disk` to the ways in which Windows differs from POSIX. */
import { win32 } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk, Stat } from '../../core/base/ports.ts'

/**
 * What Windows reports while another process, often a virus scanner, has a file open. A deleted file
 * stays in its folder until it is closed.
 */
const busyErrnos: readonly unknown[] = ['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY']
const retryDelaysMs = [10, 20, 50, 100, 200, 400, 800, 1_600]
const ownerWrite = 0o200

/** Returns `disk` itself on every platform but Windows. */
export function forPlatform(disk: Disk, platform: NodeJS.Platform): Disk {
  return platform === 'win32' ? windowsDisk(disk) : disk
}

export function windowsDisk(disk: Disk, wait: (ms: number) => Promise<void> = sleep): Disk {
  async function retrying(run: () => Promise<void>): Promise<void> {
    for (const delayMs of retryDelaysMs) {
      try {
        return await run()
      } catch (error) {
        if (!isBusyError(error)) throw error
      }
      await wait(delayMs)
    }
    await run()
  }

  const isFolder = async (path: string): Promise<boolean> =>
    (await disk.stat(path))?.type === 'folder'

  /** Windows replaces neither a read-only file nor an empty folder. */
  async function rename(from: string, to: string): Promise<void> {
    const found = await disk.stat(to)
    if (found?.type === 'file' && (found.mode & ownerWrite) === 0) await disk.chmod(to, 0o600)
    if (found?.type === 'folder' && (await isFolder(from)) && (await disk.list(to)).length === 0) {
      await disk.remove(to)
    }
    await disk.rename(from, to)
  }

  return {
    ...disk,
    isWindows: true,
    async stat(path) {
      const found = await disk.stat(path)
      return found && { ...found, mode: modeOf(found) }
    },
    async readLink(path) {
      const target = await disk.readLink(path)
      // A junction, which npm creates in place of a relative link, is always absolute.
      const relative = win32.isAbsolute(target)
        ? win32.relative(win32.dirname(path), target)
        : target
      return relative.replaceAll('\\', '/')
    },
    writeDurable: async (path, bytes) => await retrying(() => disk.writeDurable(path, bytes)),
    rename: async (from, to) => await retrying(() => rename(from, to)),
    remove: async (path) => await retrying(() => disk.remove(path)),
    async makeFolder(path, mode) {
      // Creating the root of a drive fails although it exists.
      if (!(await isFolder(path))) await disk.makeFolder(path, mode)
    },
    async chmod(path, mode) {
      // The read-only attribute does not protect a folder's content, but prevents its removal.
      if (!(await isFolder(path))) await disk.chmod(path, mode)
    },
    // Windows cannot flush a folder.
    syncFolder: async () => await Promise.resolve()
  }
}

/** Whether a `Disk` error can mean that another process is using the file. */
export function isBusyError(error: unknown): boolean {
  return error instanceof OtaError && busyErrnos.includes(error.facts['errno'])
}

/** Windows stores only whether a file is read-only. */
function modeOf({ type, mode }: Stat): number {
  if (type === 'folder') return 0o755
  return (mode & ownerWrite) === 0 ? 0o444 : 0o644
}
