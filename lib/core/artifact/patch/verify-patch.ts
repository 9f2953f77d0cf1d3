/** Applies a generated patch without writing files, so that a generator bug cannot break a release. */
import { equal, type Bytes } from '../../base/bytes.ts'
import { isOtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { Hasher } from '../../trust/hash.ts'
import type { Manifest } from '../manifest.ts'
import { hashFile } from '../scan.ts'
import { ConcatenatedFiles } from './concatenated-files.ts'
import { decodePatchHeader, payloadSize, type PatchHeader } from './format.ts'
import { readStream, readTargets, type PatchSource } from './read-patch.ts'
import { completeManifest, decodeDelta } from './tree-delta-reader.ts'
import { isSameEntry, type FileEntry } from './tree-delta.ts'

interface Check {
  readonly from: { readonly folder: string; readonly manifest: Manifest }
  readonly to: Manifest
  /** The new contents, and for each window whether an earlier check saw it produce its part. */
  readonly verified?: {
    readonly targets: readonly FileEntry[]
    readonly windows: readonly boolean[]
  }
  readonly signal?: AbortSignal | undefined
}

/** Whether `bytes` turns one tree into the other. Reads only the old files that it replaces. */
export async function verifyPatch(disk: Disk, bytes: Bytes, check: Check): Promise<boolean> {
  try {
    return await reproducesTree(disk, bytes, check)
  } catch (error) {
    const codes = ['PATCH_FAILED', 'BAD_TREE', 'HASH_MISMATCH'] as const
    if (codes.some((code) => isOtaError(error, code))) return false
    throw error
  }
}

async function reproducesTree(
  disk: Disk,
  bytes: Bytes,
  { from, to, verified, signal }: Check
): Promise<boolean> {
  const patch: PatchSource = {
    size: bytes.byteLength,
    read: (offset, size) => Promise.resolve(bytes.subarray(offset, offset + size))
  }
  const header = decodePatchHeader(bytes)
  if (header.size + payloadSize(header) !== patch.size) return false
  const tree = decodeDelta(await readStream(patch, header.size, header.delta), from.manifest)
  for (const { path, size, hash } of tree.sources) {
    if (!equal(await hashFile(disk, `${from.folder}/${path}`, size), hash)) return false
  }
  const source = new ConcatenatedFiles(disk, from.folder, tree.sources)
  if (source.size !== header.sourceSize) return false
  const { skipped, known } = findVerified(header, verified)
  if ([...known].some(([index, { size }]) => tree.sizes[index] !== size)) return false
  const sizes = tree.sizes.filter((_, index) => !known.has(index))
  const computed = await hashContents(readTargets(patch, header, source, skipped), sizes, signal)
  if (computed?.length !== sizes.length) return false
  const rest = computed.values()
  const hashes = tree.sizes.flatMap((_, index) => known.get(index)?.hash ?? rest.next().value ?? [])
  const { entries } = completeManifest(tree, hashes)
  const matches = to.entries.every((entry, index) => {
    const produced = entries[index]
    return produced?.path === entry.path && isSameEntry(produced, entry)
  })
  return matches && entries.length === to.entries.length
}

/** The verified windows that hold only whole files, and those files by their index. */
function findVerified(
  header: PatchHeader,
  { targets, windows }: Check['verified'] = { targets: [], windows: [] }
): { readonly skipped: ReadonlySet<number>; readonly known: ReadonlyMap<number, FileEntry> } {
  const [skipped, known] = [new Set<number>(), new Map<number, FileEntry>()]
  let [next, filesEnd, windowEnd] = [0, 0, 0]
  for (const [index, { targetSize }] of header.windows.entries()) {
    const [first, startsWithFile] = [next, filesEnd === windowEnd]
    windowEnd += targetSize
    for (; filesEnd < windowEnd && next < targets.length; next += 1) {
      filesEnd += targets[next]?.size ?? 0
    }
    if (windows[index] !== true || !startsWithFile || filesEnd !== windowEnd) continue
    skipped.add(index)
    for (const [offset, file] of targets.slice(first, next).entries())
      known.set(first + offset, file)
  }
  return { skipped, known }
}

/** Hashes consecutive contents of the given sizes. Returns null if bytes are left over. */
async function hashContents(
  pieces: AsyncIterable<Bytes>,
  sizes: readonly number[],
  signal: AbortSignal | undefined
): Promise<readonly Bytes[] | null> {
  const hashes: Bytes[] = []
  let hasher = new Hasher()
  let hashed = 0
  const finishComplete = (): void => {
    while (hashed === sizes[hashes.length]) {
      hashes.push(hasher.final())
      hasher = new Hasher()
      hashed = 0
    }
  }
  finishComplete()
  for await (const piece of pieces) {
    signal?.throwIfAborted()
    for (let at = 0; at < piece.byteLength;) {
      const size = sizes[hashes.length]
      if (size === undefined) return null
      const part = piece.subarray(at, at + size - hashed)
      hasher.update(part)
      hashed += part.byteLength
      at += part.byteLength
      finishComplete()
    }
  }
  return hashes
}
