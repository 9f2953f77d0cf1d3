/**
 * Usage: `layer-main.js TREE FOLDER`. Writes the metadata layer of an image to `FOLDER/layer`, in the
 * format of Linux's overlay file system. Applying the metadata through a mount would be slower, and
 * would record each file's origin, which costs a disk block on ext4.
 */
import * as fs from 'node:fs'
import { lstatSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { execFileSync } from 'node:child_process'
import { OtaError } from '../../core/base/errors.ts'
import {
  decodeImageMetadata,
  imageMetadataFile,
  imageRootFolder
} from '../../core/records/image/metadata.ts'
import { toChars } from '../../core/base/bytes.ts'
import type { ImageEntry, Inode } from '../../core/records/image/types.ts'
import { withFileSync } from '../system/files.ts'
import { ignoreDebugSignal } from '../system/debug-signal.ts'
import { runHelper } from './helper.ts'
import { metacopy, only64BitMark } from './job.ts'
import { setAttribute } from './syscalls.ts'

type FileEntry = Extract<ImageEntry, { tag: 'file' }>

/** Names the file that has the data of a `metacopy`, unless that is the one below it. */
const redirect = 'trusted.overlay.redirect'
/** Below every file system's limit of links to one inode. */
const whiteoutsPerInode = 1_000
const elf32Start = Buffer.from('\x7fELF\x01', 'latin1')

/**
 * Fills the empty folder `layer` for decoded `entries`, whose data is in `files`. Changes the working
 * directory, since paths may be as long as Linux allows. Throws `BAD_TREE` if the files do not match.
 */
function writeLayer(entries: readonly ImageEntry[], files: string, layer: string): void {
  process.chdir(files)
  const sizes = entries.map(measure)
  process.chdir(layer)
  const linked = new Set(
    entries.flatMap((entry) => (entry.tag === 'hardlink' ? toChars(entry.target) : []))
  )
  for (const [index, entry] of entries.entries()) {
    const path = pathOf(entry)
    // The first entry is the root.
    if (index === 0) continue
    if (entry.tag === 'folder') fs.mkdirSync(path)
    else if (entry.tag === 'hardlink') fs.linkSync(Buffer.from(entry.target), path)
    else if (entry.tag === 'symlink') fs.symlinkSync(Buffer.from(entry.target), path)
    else createReference(entry, sizes[index] ?? 0, linked.has(toChars(entry.path)))
  }
  hide(entries.flatMap((entry) => (entry.tag === 'file' ? (entry.storedAs ?? []) : [])))
  // Last, because creating an entry changes the time of its folder.
  for (const entry of entries) if (entry.tag !== 'hardlink') setInode(pathOf(entry), entry)
}

/** The size of an entry's data. Parents come first, so no symlink is followed. */
function measure(entry: ImageEntry): number {
  if (entry.tag !== 'file' && entry.tag !== 'folder') return 0
  const path = entry.tag === 'file' ? storedPath(entry) : pathOf(entry)
  const found = fs.lstatSync(path, { throwIfNoEntry: false })
  const isRight = entry.tag === 'file' ? found?.isFile() === true : found?.isDirectory() !== false
  if (isRight) return found?.size ?? 0
  const name = JSON.stringify(pathOf(entry).toString())
  throw new OtaError('BAD_TREE', `the image's ${name} is not a ${entry.tag}`)
}

function createReference(entry: FileEntry, size: number, isLinked: boolean): void {
  const fd = fs.openSync(pathOf(entry), 'wx')
  try {
    fs.ftruncateSync(fd, size)
    setAttribute(fd, metacopy, Buffer.alloc(0))
    if (!isLinked && entry.storedAs === null) return
    setAttribute(fd, redirect, Buffer.concat([Buffer.from('/'), storedPath(entry)]))
  } finally {
    fs.closeSync(fd)
  }
}

/** A whiteout, which is a device numbered 0:0, hides the entry below it. */
function hide(names: readonly string[]): void {
  for (const [index, name] of names.entries()) {
    const first = names[index - (index % whiteoutsPerInode)] ?? name
    if (first === name) execFileSync('mknod', [name, 'c', '0', '0'])
    else fs.linkSync(first, name)
  }
}

function setInode(path: Buffer, { uid, gid, mtime, mode }: Inode & { mode?: number }): void {
  fs.lchownSync(path, uid, gid)
  if (mode !== undefined) fs.chmodSync(path, mode)
  fs.lutimesSync(path, mtime, mtime)
}

function is32BitProgram(entry: ImageEntry): boolean {
  if (entry.tag !== 'file' || (entry.mode & 0o111) === 0) return false
  const start = Buffer.alloc(elf32Start.length)
  withFileSync(storedPath(entry), 'r', (fd) => fs.readSync(fd, start))
  return start.equals(elf32Start)
}

function storedPath(entry: FileEntry): Buffer {
  return entry.storedAs === null ? pathOf(entry) : Buffer.from(entry.storedAs)
}

function pathOf({ path }: ImageEntry): Buffer {
  return Buffer.from(path.byteLength === 0 ? '.' : path)
}

ignoreDebugSignal()
await runHelper('', () => {
  const [tree = '', folder = ''] = process.argv.slice(2)
  const [metadata, files] = [join(tree, imageMetadataFile), join(tree, imageRootFolder)]
  if (!lstatSync(metadata).isFile() || !lstatSync(files).isDirectory()) {
    throw new OtaError('BAD_TREE', `${imageMetadataFile} or ${imageRootFolder} has the wrong type`)
  }
  const { entries } = decodeImageMetadata(readFileSync(metadata))
  const layer = join(folder, 'layer')
  mkdirSync(layer, { recursive: true, mode: 0o700 })
  writeLayer(entries, files, layer)
  process.chdir(files)
  if (!entries.some(is32BitProgram)) fs.writeFileSync(join(folder, only64BitMark), '')
})
