import { alloc, equal, type Bytes } from '../base/bytes.ts'
import { treeEntriesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import type { Artifact } from '../records/authority/release.ts'
import { Hasher } from '../trust/hash.ts'
import { encodeManifest, treeDigest, type Manifest, type TreeEntry } from './manifest.ts'
import { badPath } from './paths.ts'
import { scanTree } from './scan.ts'
import { readExactly } from './sequence.ts'
import { makeFolders, makeLinks, modeOf, openStage, pieceBytes, sealStage } from './stage.ts'

/** What is wanted, and the folder that holds it afterwards, or nothing after an error. */
export interface Copying {
  readonly artifact: Artifact
  readonly into: string
}

/**
 * A tree from the folder of somebody else on this machine, who may be broken or hostile: nothing
 * larger than what was signed is read, no link followed, nothing but files opened, and each byte is
 * hashed as it is written here. It shares no file with that folder. `BAD_TREE` or `HASH_MISMATCH`
 * for what is not the signed tree.
 */
export async function copyTree(
  disk: Disk,
  from: string,
  { artifact, into }: Copying
): Promise<void> {
  await checkSize(disk, from, artifact)
  const manifest = await scanTree(disk, from)
  const digest = treeDigest(encodeManifest(manifest, artifact.platform))
  if (!equal(digest, artifact.treeDigest)) throw badPath(from, 'is not the signed tree')
  await openStage(disk, into, artifact)
  try {
    await write(disk, { from, into }, manifest)
  } catch (error) {
    await disk.remove(into)
    throw error
  }
}

async function write(
  disk: Disk,
  { from, into }: { readonly from: string; readonly into: string },
  { entries }: Manifest
): Promise<void> {
  await makeFolders(disk, into, entries)
  for (const entry of entries) {
    if (entry.tag !== 'file') continue
    const at = `${into}/${entry.path}`
    const hash = await copyFile(disk, { from: `${from}/${entry.path}`, at }, entry)
    // It may have been changed since it was looked at.
    if (!equal(hash, entry.hash)) throw badPath(`${from}/${entry.path}`, 'changes while it is read')
  }
  await makeLinks(disk, into, entries)
  await sealStage(disk, into, entries)
}

type FileEntry = Extract<TreeEntry, { readonly tag: 'file' }>

async function copyFile(
  disk: Disk,
  { from, at }: { readonly from: string; readonly at: string },
  entry: FileEntry
): Promise<Bytes> {
  const hasher = new Hasher()
  await disk.create(at, alloc(0), 0o600)
  for (let done = 0; done < entry.size; done += pieceBytes) {
    const piece = await readExactly(disk, from, done, Math.min(pieceBytes, entry.size - done))
    hasher.update(piece)
    await disk.append(at, piece)
  }
  await disk.chmod(at, modeOf(entry))
  return hasher.final()
}

/** Before anything is opened: neither more entries nor more bytes than were signed. */
async function checkSize(disk: Disk, top: string, { bytes }: Artifact): Promise<void> {
  const folders = [top]
  let [entries, sum] = [0, 0]
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for (const name of await disk.list(folder)) {
      const path = `${folder}/${name}`
      const stat = await disk.stat(path)
      if (stat?.type === 'other') throw badPath(path, 'is neither a file, a folder nor a link')
      if (stat?.type === 'folder') folders.push(path)
      if (stat?.type === 'file') sum += stat.size
      entries += 1
      if (sum > bytes || entries > 2 * treeEntriesMax) {
        throw badPath(top, 'holds more than was signed')
      }
    }
  }
}
