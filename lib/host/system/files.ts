/** Small operations on files that need no `Disk`. They throw system errors. */
import { closeSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import type { WriteFileOptions } from 'node:fs'
import { access, statfs, type FileHandle } from 'node:fs/promises'
import { fs } from './release-files.ts'
import { errnoOf } from './system-errors.ts'

/** Keeps a file open during `use`. A new file gets mode 0600. */
export async function withFile<T>(
  path: string,
  flags: string | number,
  use: (file: FileHandle) => Promise<T>
): Promise<T> {
  const file = await fs.open(path, flags, 0o600)
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

export function withFileSync<T>(
  path: string | Buffer,
  flags: string | number,
  use: (fd: number) => T
): T {
  const fd = openSync(path, flags, 0o600)
  try {
    return use(fd)
  } finally {
    closeSync(fd)
  }
}

/** Flushes a file or folder to the disk. */
export async function syncPath(path: string): Promise<void> {
  await withFile(path, 'r', (file) => file.sync())
}

export function syncPathSync(path: string): void {
  withFileSync(path, 'r', fsyncSync)
}

/** Replaces a file so that no reader sees a part of it. A new file gets mode 0600 by default. */
export function replaceFileSync(
  path: string,
  content: string | Uint8Array,
  options: Exclude<WriteFileOptions, string> = {}
): void {
  writeFileSync(`${path}.tmp`, content, { mode: 0o600, ...options })
  renameSync(`${path}.tmp`, path)
}

/** `mode` is `R_OK`, `W_OK` or `X_OK`; by default, the path only has to exist. */
export async function isAccessible(path: string, mode?: number): Promise<boolean> {
  return await access(path, mode).then(
    () => true,
    () => false
  )
}

/** Free bytes on the folder's file system. */
export async function freeDiskBytes(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder)
  return bavail * bsize
}

/** Null on `ENOENT`. */
export async function unlessGone<T>(operation: Promise<T>): Promise<T | null> {
  try {
    return await operation
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return null
    throw error
  }
}

/** Null on any system error. */
export function unlessUnreadable<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (errnoOf(error) === null) throw error
    return null
  }
}

export function readOrNull(path: string): Buffer | null {
  return unlessUnreadable(() => readFileSync(path))
}
