/** Turns the plain files of an image release into the image's file system. */
import * as fs from 'node:fs'
import { OtaError } from '../../base/errors.ts'
import type { ImageEntry, Inode } from '../../records/image/types.ts'
import { errnoOf } from '../system/system-errors.ts'

/**
 * Applies decoded `entries` to the working directory, which holds the release's files. Paths are
 * relative, since they may be as long as Linux allows. Parents come first and each is checked to be
 * a real folder, so no symlink is followed. Throws `BAD_TREE` if the files do not match.
 */
export function applyMetadata(entries: readonly ImageEntry[]): void {
  for (const entry of entries) create(entry)
  // Creating an entry changes the time of its folder.
  for (const entry of entries) if (entry.tag === 'folder') setAttributes(pathOf(entry), entry)
}

function create(entry: ImageEntry): void {
  const path = pathOf(entry)
  const found = fs.lstatSync(path, { throwIfNoEntry: false })
  if (entry.tag === 'folder') {
    if (found === undefined) fs.mkdirSync(path)
    else if (!found.isDirectory()) refuse(path, 'is not a folder')
    return
  }
  const isInPlace = entry.tag === 'file' && entry.storedAs === null
  if (!isInPlace && found !== undefined) refuse(path, 'is in the way of another entry')
  if (entry.tag === 'hardlink') return linkOrCopy(Buffer.from(entry.target), path)
  if (entry.tag === 'symlink') fs.symlinkSync(Buffer.from(entry.target), path)
  else if (entry.storedAs !== null) moveFile(entry.storedAs, path)
  else if (found?.isFile() !== true) refuse(path, 'is not a file')
  setAttributes(path, entry)
}

function moveFile(from: string, to: Buffer): void {
  if (fs.lstatSync(from, { throwIfNoEntry: false })?.isFile() !== true) refuse(to, 'is not a file')
  fs.renameSync(from, to)
}

/** An overlay cannot refer to the data of a file with a long path, unless that data is copied. */
function linkOrCopy(target: Buffer, path: Buffer): void {
  try {
    fs.linkSync(target, path)
  } catch (error) {
    if (errnoOf(error) !== 'EXDEV') throw error
    fs.closeSync(fs.openSync(target, 'r+'))
    fs.linkSync(target, path)
  }
}

function setAttributes(path: Buffer, { uid, gid, mtime, mode }: Inode & { mode?: number }): void {
  fs.lchownSync(path, uid, gid)
  if (mode !== undefined) fs.chmodSync(path, mode)
  fs.lutimesSync(path, mtime, mtime)
}

function pathOf({ path }: ImageEntry): Buffer {
  return Buffer.from(path.byteLength === 0 ? '.' : path)
}

function refuse(path: Buffer, reason: string): never {
  throw new OtaError('BAD_TREE', `the image's ${JSON.stringify(path.toString())} ${reason}`)
}
