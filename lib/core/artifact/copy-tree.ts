import { alloc, equal, type Bytes } from '../base/bytes.ts'
import { treeEntriesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import type { Artifact } from '../records/authority/release.ts'
import { hash, Hasher } from '../trust/hash.ts'
import { encodeManifest, treeDigest, type Manifest, type FileEntry } from './manifest.ts'
import { badPath } from './path-rules.ts'
import { scanTree } from './scan.ts'
import { readExactly } from './content-sequence.ts'
import {
  makeFolders,
  makeLinks,
  installedFileMode,
  prepareStagingFolder,
  writeBufferBytes,
  sealStagingFolder
} from './staging-folder.ts'

interface CopyOptions {
  readonly artifact: Artifact
  readonly into: string
  /** From a scan that the caller has just made. Only its entries are copied. */
  readonly manifest?: Manifest
}

/**
 * Copies a signed tree from an untrusted folder on this machine. Reads no more than the signed
 * size, follows no links, opens only regular files and hashes each byte as it is written. The copy
 * shares no files with the source. Throws `BAD_TREE` or `HASH_MISMATCH` if the folder is not the
 * signed tree. Removes `into` on error.
 */
export async function copyTree(
  disk: Disk,
  from: string,
  { artifact, into, manifest: known }: CopyOptions
): Promise<void> {
  if (known === undefined) await checkSize(disk, from, artifact)
  const manifest = known ?? (await scanTree(disk, from))
  const digest = treeDigest(encodeManifest(manifest, artifact.platform))
  if (!equal(digest, artifact.treeDigest)) throw badPath(from, 'is not the signed tree')
  await prepareStagingFolder(disk, into, artifact)
  try {
    await writeTree(disk, from, into, manifest)
  } catch (error) {
    await disk.remove(into)
    throw error
  }
}

async function writeTree(
  disk: Disk,
  from: string,
  into: string,
  { entries }: Manifest
): Promise<void> {
  await makeFolders(disk, into, entries)
  for (const entry of entries) {
    if (entry.tag !== 'file') continue
    const source = `${from}/${entry.path}`
    const copied = await copyFile(disk, source, `${into}/${entry.path}`, entry)
    // The file may have changed since the scan.
    if (!equal(copied, entry.hash)) throw badPath(source, 'changed while it was read')
  }
  await makeLinks(disk, into, entries)
  await sealStagingFolder(disk, into, entries)
}

async function copyFile(disk: Disk, from: string, at: string, entry: FileEntry): Promise<Bytes> {
  if (entry.size <= writeBufferBytes) {
    const whole = await readExactly(disk, from, 0, entry.size)
    await disk.create(at, whole, installedFileMode(entry))
    return hash([whole])
  }
  const hasher = new Hasher()
  await disk.create(at, alloc(0), 0o600)
  for (let offset = 0; offset < entry.size; offset += writeBufferBytes) {
    const size = Math.min(writeBufferBytes, entry.size - offset)
    const piece = await readExactly(disk, from, offset, size)
    hasher.update(piece)
    await disk.append(at, piece)
  }
  await disk.chmod(at, installedFileMode(entry))
  return hasher.final()
}

/** Bounds the entry count and total size before any file is opened. */
async function checkSize(disk: Disk, root: string, { bytes }: Artifact): Promise<void> {
  const folders = [root]
  let [entries, totalBytes] = [0, 0]
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for (const name of await disk.list(folder)) {
      const path = `${folder}/${name}`
      const stat = await disk.stat(path)
      if (stat?.type === 'other') throw badPath(path, 'is neither a file, a folder nor a link')
      if (stat?.type === 'folder') folders.push(path)
      if (stat?.type === 'file') totalBytes += stat.size
      entries += 1
      if (totalBytes > bytes || entries > 2 * treeEntriesMax) {
        throw badPath(root, 'is larger than the signed tree')
      }
    }
  }
}
