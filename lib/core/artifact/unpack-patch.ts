/** Builds a release tree on disk by applying a patch to an older tree. */
import { equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { fileBytesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import type { Artifact } from '../records/authority/release.ts'
import { Hasher } from '../trust/hash.ts'
import { TaskPool } from './task-pool.ts'
import {
  decodeIfSigned,
  checkTree,
  encodeChecked,
  encodeManifest,
  treeDigest,
  type Manifest,
  type StoredTree
} from './manifest.ts'
import { matchesDigestPrefix } from './patch/apply-window.ts'
import { completeManifest, decodeDelta, type NewTree } from './patch/tree-delta-reader.ts'
import { ConcatenatedFiles } from './patch/concatenated-files.ts'
import { readStream, readTargets, type PatchSource } from './patch/read-patch.ts'
import {
  decodePatchHeader,
  payloadSize,
  maxPatchHeaderBytes,
  type PatchHeader
} from './patch/format.ts'
import { badPatch } from './byte-codec.ts'
import { hashesOfManifest, scanTree, verifyTree, type QuickCheck } from './scan.ts'
import {
  makeFolders,
  makeLinks,
  installedFileMode,
  prepareStagingFolder,
  writeBufferBytes,
  sealStagingFolder
} from './staging-folder.ts'
import { withShippedFiles } from './shipped-files.ts'

/** A local tree that can be the base of a patch. */
export interface LocalTree extends StoredTree {
  readonly folder: string
}

export interface UnpackPatchOptions {
  readonly artifact: Artifact
  readonly patch: PatchSource
  /** The base tree, which is checked first. Null for a solid stream. */
  readonly from: LocalTree | null
  /** Must be absent or empty, and on the same disk as the version folders. */
  readonly into: string
  readonly signal?: AbortSignal | undefined
  readonly matches?: QuickCheck
}

/**
 * Builds the signed tree in `into`. The manifest is derived from the patched files and must match
 * the signed digest. Memory is bounded by two windows. Removes `into` on error.
 *
 * Throws `PATCH_FAILED`, `BAD_TREE` or `HASH_MISMATCH` if the patch or base is invalid; the caller
 * should then try another route. Throws `NO_SPACE` and `USAGE` like `unpackTree`.
 */
export async function unpackPatch(source: Disk, options: UnpackPatchOptions): Promise<Manifest> {
  const { artifact, into, from } = options
  const disk = await withShippedFiles(source, from === null ? [] : [from.folder])
  const base = await verifyBase(disk, options)
  const head = await options.patch.read(0, Math.min(maxPatchHeaderBytes, options.patch.size))
  const header = decodePatchHeader(head)
  if (
    !matchesDigestPrefix(header.from, from?.treeDigest ?? null) ||
    !matchesDigestPrefix(header.to, artifact.treeDigest)
  ) {
    throw badPatch('is for another pair of trees')
  }
  if (header.size + payloadSize(header) !== options.patch.size) {
    throw badPatch('does not have its declared length')
  }
  const delta = await readStream(options.patch, header.size, header.delta)
  const tree = decodeDelta(delta, base)
  checkTotals(tree, header, artifact)
  await prepareStagingFolder(disk, into, artifact)
  options.signal?.throwIfAborted()
  try {
    const unpacker = new PatchUnpacker(disk, options, { base, header, tree })
    const manifest = await unpacker.run()
    await sealStagingFolder(disk, into, manifest.entries)
    return manifest
  } catch (error) {
    await disk.remove(into)
    // A base file of another size can cause any error, and must not count against the patch.
    if (options.matches && options.signal?.aborted !== true) await verifyBase(disk, { from })
    throw error
  }
}

/** With a manifest, the files are not read: damage then shows when the result is verified. */
async function verifyBase(
  disk: Disk,
  { from, matches }: Pick<UnpackPatchOptions, 'from' | 'matches'>
): Promise<Manifest> {
  if (from === null) return { entries: [] }
  const stored = decodeIfSigned(from)
  if (stored !== null && (await matches?.(from.folder, stored, 'types'))) return stored
  const scanned = await scanTree(disk, from.folder, stored && hashesOfManifest(stored))
  if (equal(treeDigest(encodeManifest(scanned)), from.treeDigest)) return scanned
  throw new OtaError('HASH_MISMATCH', `"${from.folder}" is not the base tree of the patch`)
}

/** Checks the signed sizes and counts before anything is written. */
function checkTotals(
  { entries, sizes, sources }: NewTree,
  header: PatchHeader,
  artifact: Artifact
) {
  const target = sizes.reduce((sum, size) => sum + size, 0)
  const source = sources.reduce((sum, { size }) => sum + size, 0)
  if (target !== header.targetSize || source !== header.sourceSize) {
    throw badPatch('declares sizes that do not match its tree delta')
  }
  const total = entries.reduce((sum, item) => sum + entrySize(item, sizes), 0)
  if (entries.length === artifact.entries && total === artifact.bytes) return
  throw badPatch('does not produce the signed number of files and bytes')
}

function entrySize(item: NewTree['entries'][number], sizes: readonly number[]): number {
  if (item.tag === 'target') return sizes[item.target] ?? fileBytesMax
  return item.entry.tag === 'file' ? item.entry.size : 0
}

interface DecodedPatch {
  readonly base: Manifest
  readonly header: PatchHeader
  readonly tree: NewTree
}

/** A target file being written through a buffer. */
interface OutputFile {
  readonly path: string
  readonly mode: number
  remaining: number
  readonly hasher: Hasher
  /** The first `size` bytes have not been flushed yet. */
  buffer: Uint8Array
  size: number
  isNew: boolean
}

class PatchUnpacker {
  readonly #disk: Disk
  readonly #options: UnpackPatchOptions
  readonly #decoded: DecodedPatch
  readonly #source: ConcatenatedFiles
  readonly #hashes: Bytes[] = []
  /** For each target content, the first entry that uses it. It is written to that path. */
  readonly #targets: readonly TargetEntry[]
  readonly #pool = new TaskPool()
  #currentFile: OutputFile | null = null

  constructor(disk: Disk, options: UnpackPatchOptions, decoded: DecodedPatch) {
    this.#disk = disk
    this.#options = options
    this.#decoded = decoded
    this.#source = new ConcatenatedFiles(disk, options.from?.folder ?? '', decoded.tree.sources)
    this.#targets = firstEntryPerTarget(decoded.tree)
  }

  async run(): Promise<Manifest> {
    const { tree, header } = this.#decoded
    const drafts = tree.entries.map((item) =>
      item.tag === 'known'
        ? item.entry
        : { tag: 'file' as const, path: item.path, exec: item.exec, size: 0, hash: noHash }
    )
    // Validate paths and links before the first write. Hashes are checked once known.
    checkTree(drafts, this.#platform)
    await makeFolders(this.#disk, this.#options.into, drafts)
    let manifest: Manifest
    try {
      manifest = await this.#writeFiles(header)
    } finally {
      // Pending writes must not race with removing the folder after an error.
      await this.#pool.settle()
    }
    const { into, artifact, matches } = this.#options
    await makeLinks(this.#disk, into, manifest.entries)
    if (await matches?.(into, manifest, 'content')) return manifest
    await verifyTree(this.#disk, into, artifact, manifest)
    return manifest
  }

  async #writeFiles(header: PatchHeader): Promise<Manifest> {
    for await (const piece of readTargets(this.#options.patch, header, this.#source)) {
      this.#options.signal?.throwIfAborted()
      await this.#write(piece)
    }
    await this.#createEmptyFiles()
    const manifest = completeManifest(this.#decoded.tree, this.#hashes)
    const digest = treeDigest(encodeChecked(manifest))
    if (!equal(digest, this.#options.artifact.treeDigest)) {
      throw new OtaError('PATCH_FAILED', 'the patch does not produce the signed tree')
    }
    // Finish writing first, because duplicates are copied from the new files.
    await this.#pool.end()
    await this.#copyExisting(manifest)
    await this.#pool.end()
    return manifest
  }

  get #platform(): string {
    return this.#options.artifact.platform
  }

  /** Distributes patched bytes to the target files in order. */
  async #write(piece: Bytes): Promise<void> {
    for (let offset = 0; offset < piece.byteLength;) {
      const file = this.#currentFile ?? (await this.#openNextFile())
      const capacity = file.buffer.byteLength - file.size
      const part = piece.subarray(offset, offset + Math.min(file.remaining, capacity))
      file.hasher.update(part)
      file.buffer.set(part, file.size)
      file.size += part.byteLength
      file.remaining -= part.byteLength
      offset += part.byteLength
      if (file.remaining === 0) await this.#finish(file)
      else if (file.size === file.buffer.byteLength) await this.#flush(file)
    }
  }

  async #openNextFile(): Promise<OutputFile> {
    await this.#createEmptyFiles()
    const index = this.#hashes.length
    const targetEntry = this.#targets[index]
    const remaining = this.#decoded.tree.sizes[index]
    if (targetEntry === undefined || remaining === undefined)
      throw badPatch('produces too many bytes')
    const path = `${this.#options.into}/${targetEntry.path}`
    const buffer = new Uint8Array(Math.min(remaining, writeBufferBytes))
    const hasher = new Hasher()
    this.#currentFile = {
      path,
      mode: installedFileMode(targetEntry),
      remaining,
      hasher,
      buffer,
      size: 0,
      isNew: true
    }
    return this.#currentFile
  }

  async #flush(file: OutputFile): Promise<void> {
    const bytes = file.buffer.subarray(0, file.size)
    if (file.isNew) await this.#disk.create(file.path, bytes, 0o600)
    else await this.#disk.append(file.path, bytes)
    file.isNew = false
    file.size = 0
  }

  async #finish(file: OutputFile): Promise<void> {
    const { path, mode, buffer } = file
    this.#hashes.push(file.hasher.final())
    this.#currentFile = null
    if (file.isNew) {
      await this.#pool.start(async () => await this.#disk.create(path, buffer, mode))
    } else {
      await this.#flush(file)
      await this.#disk.chmod(path, mode)
    }
  }

  /** Creates empty files, which no window covers. */
  async #createEmptyFiles(): Promise<void> {
    const { sizes } = this.#decoded.tree
    for (let index = this.#hashes.length; sizes[index] === 0; index += 1) {
      const targetEntry = this.#targets[index]
      if (targetEntry === undefined) throw badPatch('produces too many files')
      const path = `${this.#options.into}/${targetEntry.path}`
      await this.#disk.create(path, new Uint8Array(0), installedFileMode(targetEntry))
      this.#hashes.push(new Hasher().final())
    }
  }

  /** Copies unchanged files from the base, and duplicates within the new tree. */
  async #copyExisting(manifest: Manifest): Promise<void> {
    const { into, signal } = this.#options
    for (const [index, entry] of manifest.entries.entries()) {
      const item = this.#decoded.tree.entries[index]
      const source = item?.tag === 'target' ? this.#targets[item.target]?.path : item?.source
      if (entry.tag !== 'file' || (item?.tag === 'target' && source === entry.path)) continue
      signal?.throwIfAborted()
      const from = `${item?.tag === 'target' ? into : this.#options.from?.folder}/${source}`
      const [path, mode] = [`${into}/${entry.path}`, installedFileMode(entry)]
      // The copy is hashed with the whole tree.
      await this.#pool.start(() =>
        entry.size === 0
          ? this.#disk.create(path, new Uint8Array(0), mode)
          : this.#disk.clone(path, from, mode)
      )
    }
  }
}

type TargetEntry = Extract<NewTree['entries'][number], { tag: 'target' }>

function firstEntryPerTarget({ entries, sizes }: NewTree): readonly TargetEntry[] {
  const targets: TargetEntry[] = []
  for (const item of entries) if (item.tag === 'target') targets[item.target] ??= item
  if (targets.length !== sizes.length) throw badPatch('produces content that no file uses')
  return targets
}

const noHash = new Uint8Array(32)
