/** Builds a manifest by walking a folder and hashing its files. */
import { alloc, compareText, type Bytes } from '../base/bytes.ts'
import { fileBytesMax, pathDepthMax, treeEntriesMax } from '../base/limits.ts'
import { MIB } from '../base/units.ts'
import type { Disk } from '../base/ports.ts'
import { hash, Hasher } from '../trust/hash.ts'
import { TaskPool } from './task-pool.ts'
import { checkTree, tooManyEntries, type Manifest, type TreeEntry } from './manifest.ts'
import { badPath, fileTooLarge, tooDeep } from './path-rules.ts'
import { Refusals } from './refusals.ts'
import { readInto } from './content-sequence.ts'
import { persistTarget } from './symlink-rules.ts'
import type { WindowsScan } from './windows-scan.ts'

/** Read buffer size, so that large files are never fully in memory. */
const bufferBytes = MIB
const setIdBits = 0o6000
const ownerExec = 0o100
const setIdHint = 'releases cannot have one: chmod u-s,g-s FILE'
const utf8Hint = 'convert such names: convmv -f latin1 -t utf8'

/**
 * Returns the manifest of a folder. Throws `BAD_TREE` for a device, FIFO, socket, set-id file or
 * non-UTF-8 name, or if a tree limit is exceeded (S33). The error then also covers the path and
 * link rules, which are otherwise left to `encodeManifest`. Links to persistent paths are left out.
 */
export async function scanTree(disk: Disk, folder: string): Promise<Manifest> {
  const root = await disk.stat(folder)
  if (root === null || root.type !== 'folder') throw badPath(folder, 'is not a folder')
  const windows =
    disk.isWindows === true
      ? await (await import('./windows-scan.ts')).openWindowsScan(disk, folder)
      : null
  const [pool, refusals] = [new TaskPool(), new Refusals()]
  const walk: Walk = { disk, folder, windows, entries: [], pool, refusals, buffers: [], count: 0 }
  try {
    await scanFolder(walk, '')
    await walk.pool.end()
  } finally {
    await walk.pool.settle()
  }
  const entries = sortEntries(windows?.withLinks(walk.entries) ?? walk.entries)
  if (!refusals.isEmpty) checkTree(entries, '', refusals)
  return { entries }
}

/** Sorts in manifest order, by the bytes of the full path: `a-b` comes before `a/b`. */
function sortEntries(entries: readonly TreeEntry[]): readonly TreeEntry[] {
  return entries.toSorted((a, b) => compareText(a.path, b.path))
}

interface Walk {
  readonly disk: Disk
  readonly folder: string
  readonly windows: WindowsScan | null
  readonly entries: TreeEntry[]
  /** Hashes files concurrently, so entries are appended in completion order. */
  readonly pool: TaskPool
  /** Idle read buffers. Allocating one per file would take as long as reading the file. */
  readonly buffers: Bytes[]
  readonly refusals: Refusals
  /** Entries found so far, including those that are being hashed or were refused. */
  count: number
}

async function scanFolder(walk: Walk, path: string): Promise<void> {
  const prefix = path === '' ? '' : `${path}/`
  const names = await walk.disk.list(`${walk.folder}/${path}`)
  const countBefore = walk.count
  for (const name of names) {
    if (walk.windows?.isHidden(prefix + name) !== true) await scanEntry(walk, prefix + name)
  }
  if (walk.count > countBefore || path === '') return
  countEntry(walk)
  walk.entries.push({ tag: 'folder', path })
}

function countEntry(walk: Walk): void {
  walk.count += 1
  if (walk.count > treeEntriesMax) throw tooManyEntries(walk.count)
}

async function scanEntry(walk: Walk, path: string): Promise<void> {
  const { disk, entries, refusals } = walk
  const fullPath = `${walk.folder}/${path}`
  const stat = await disk.stat(fullPath)
  const target = stat?.type === 'link' ? await disk.readLink(fullPath) : ''
  if (target !== '' && target === persistTarget(path)) return
  if (stat?.type !== 'folder') countEntry(walk)
  // A name that is not UTF-8 no longer refers to the file once decoded.
  if (stat === null) return refusals.add(badPath(path, 'has a name that is not UTF-8', utf8Hint))
  switch (stat.type) {
    case 'file':
      if ((stat.mode & setIdBits) !== 0) refusals.add(badPath(path, 'has a set-id bit', setIdHint))
      if (stat.size > fileBytesMax) refusals.add(fileTooLarge(path))
      await walk.pool.start(async () => {
        const buffer = walk.buffers.pop() ?? alloc(bufferBytes)
        // After a refusal, the rest is listed only to find the other refused paths.
        const fileHash = await hashFile(disk, fullPath, refusals.isEmpty ? stat.size : 0, buffer)
        walk.buffers.push(buffer)
        const exec =
          stat.exec ?? (await walk.windows?.isExecutable(path)) ?? (stat.mode & ownerExec) !== 0
        entries.push({ tag: 'file', path, exec, size: stat.size, hash: fileHash })
      })
      return
    case 'link':
      entries.push({ tag: 'link', path, target })
      return
    case 'folder':
      if (path.split('/').length < pathDepthMax) await scanFolder(walk, path)
      else refusals.add(tooDeep(path))
      return
    case 'other':
      refusals.add(badPath(path, 'is a device, fifo or socket', 'leave it out of the folder'))
  }
}

/** BLAKE2b-256 of the first `size` bytes of a file, read through one buffer. */
export async function hashFile(
  disk: Disk,
  path: string,
  size: number,
  buffer = alloc(Math.min(bufferBytes, size))
): Promise<Bytes> {
  if (size > 0 && size <= buffer.byteLength) {
    // For a small file, the state of a hasher costs as much as hashing.
    const whole = buffer.subarray(0, size)
    await readInto(disk, path, 0, whole)
    return hash([whole])
  }
  const hasher = new Hasher()
  for (let offset = 0; offset < size; offset += buffer.byteLength) {
    const part = buffer.subarray(0, size - offset)
    await readInto(disk, path, offset, part)
    hasher.update(part)
  }
  return hasher.final()
}
