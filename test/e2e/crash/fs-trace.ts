/** Traces file system calls to find data that is not yet durable. */
import type * as promises from 'node:fs/promises'
import { createRequire, syncBuiltinESMExports } from 'node:module'
import { dirname } from 'node:path'

/** A call that changed the disk. Calls are reported in completion order. */
export interface FileOperation {
  readonly do: 'write' | 'sync' | 'rename' | 'name'
  readonly path: string
  /** Destination of a rename. */
  readonly to?: string
  readonly bytes?: Uint8Array
}

type Fs = typeof promises

/** Reports this process's writes, syncs, renames and new directory entries until `stop`. */
export function traceFiles(report: (operation: FileOperation) => void): {
  readonly stop: () => void
} {
  const load = createRequire(import.meta.url)
  const fs = load('node:fs/promises') as Fs
  const original = { open: fs.open, rename: fs.rename, mkdir: fs.mkdir, symlink: fs.symlink }
  const open: Fs['open'] = async (path, flags, mode) => {
    const handle = await original.open(path, flags, mode)
    const name = String(path)
    const isNew = typeof flags === 'number' && (flags & 0o100) !== 0
    if (isNew) report({ do: 'name', path: name })
    const sync = handle.sync.bind(handle)
    const writeFile = handle.writeFile.bind(handle)
    const truncate = handle.truncate.bind(handle)
    return Object.assign(handle, {
      async sync() {
        await sync()
        report({ do: 'sync', path: name })
      },
      async writeFile(data: Uint8Array) {
        await writeFile(data)
        report({ do: 'write', path: name, bytes: data })
      },
      async truncate(size: number) {
        await truncate(size)
        report({ do: 'write', path: name })
      }
    })
  }
  Object.assign(fs, {
    open,
    async rename(from: string, to: string) {
      await original.rename(from, to)
      report({ do: 'rename', path: from, to })
    },
    async mkdir(path: string, options: object) {
      const first = await original.mkdir(path, options)
      // Undefined means the folder already existed.
      if (first !== undefined) report({ do: 'name', path })
      return first
    },
    async symlink(target: string, path: string) {
      await original.symlink(target, path)
      report({ do: 'name', path })
    }
  })
  syncBuiltinESMExports()
  return {
    stop() {
      Object.assign(fs, original)
      syncBuiltinESMExports()
    }
  }
}

/** Tracks the traced changes that a power cut could still lose. */
export class UnsyncedPaths {
  /** Files whose bytes are not synced. */
  readonly files = new Set<string>()
  /** Names in folders that are not synced. */
  readonly names = new Set<string>()

  record({ do: kind, path, to = '' }: FileOperation): void {
    if (kind === 'write') this.files.add(path)
    else if (kind === 'name') this.names.add(path)
    else if (kind === 'sync') {
      this.files.delete(path)
      for (const name of this.names) if (dirname(name) === path) this.names.delete(name)
    } else {
      for (const paths of [this.files, this.names]) {
        for (const name of paths) {
          if (!isBelow(name, path)) continue
          paths.delete(name)
          paths.add(to + name.slice(path.length))
        }
      }
      this.names.delete(path)
      this.names.add(to)
    }
  }

  /** Unsynced paths at or below `path`. Its own directory entry counts only if `withName`. */
  below(path: string, withName: boolean): readonly string[] {
    const names = [...this.names].filter((name) => isBelow(name, path))
    return [
      ...[...this.files].filter((name) => isBelow(name, path)),
      ...names.filter((name) => withName || name !== path)
    ]
  }
}

function isBelow(name: string, path: string): boolean {
  return name === path || name.startsWith(`${path}/`)
}
