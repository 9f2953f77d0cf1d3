/** Builds a release tree on disk from the blocks of its tree core. */
import { alloc, concat, equal, hashKey, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { chunkBytesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import type { Artifact } from '../records/authority/release.ts'
import { hash, Hasher } from '../trust/hash.ts'
import { checkContentHash, ContentReader } from './content-reader.ts'
import { readHead, type TreeHead } from './tree-head.ts'
import { TaskPool } from './task-pool.ts'
import { LocalTreeIndex } from './local-tree-index.ts'
import type { FileContent } from './content-sequence.ts'
import {
  copyVerified,
  makeFolders,
  makeLinks,
  installedFileMode,
  prepareStagingFolder,
  writeBufferBytes,
  sealStagingFolder
} from './staging-folder.ts'
import type { FileEntry } from './manifest.ts'
import { verifyTree, type QuickCheck } from './scan.ts'
import { withShippedFiles } from './shipped-files.ts'

export interface UnpackOptions {
  readonly artifact: Artifact
  /** Reads a block of the tree core. Only called with indices below the signed length. */
  readonly readBlock: (index: number) => Promise<Bytes>
  /** Must be absent or empty, and on the same disk as the version folders. */
  readonly into: string
  /** Local trees whose files and chunks are reused after being hashed. */
  readonly reuse: readonly string[]
  /** Called once, before any chunk is read, with the blocks needed in addition to the head. */
  readonly onNeed?: (blocks: readonly number[]) => Promise<void> | void
  readonly signal?: AbortSignal | undefined
  readonly matches?: QuickCheck
}

/**
 * Builds the signed tree in `into`. Validates the head before writing, checks each file's hash,
 * then rereads the folder and compares its digest. Files are synced and get mode 0444 or 0555.
 * Folders get 0555, except the root, which the caller still has to rename. Removes `into` on error.
 *
 * Throws `NO_SPACE` if the tree would take more than half of the free space, `USAGE` if `into` is
 * not empty, and the errors of `readHead`, `verifyTree` and `readBlock`.
 */
export async function unpackTree(source: Disk, options: UnpackOptions): Promise<TreeHead> {
  const disk = await withShippedFiles(source, options.reuse)
  const head = await readHead(options.artifact, (index) => boundedRead(options, index))
  await prepareStagingFolder(disk, options.into, options.artifact)
  options.signal?.throwIfAborted()
  const local = await LocalTreeIndex.open(disk, options.reuse)
  try {
    await makeFolders(disk, options.into, head.manifest.entries)
    await new TreeUnpacker(disk, options, head, local).run()
    await sealStagingFolder(disk, options.into, head.manifest.entries)
  } catch (error) {
    await disk.remove(options.into)
    throw error
  }
  return head
}

/** Enforces the signed block count and size on every read. */
async function boundedRead(options: UnpackOptions, index: number): Promise<Bytes> {
  const { tree } = options.artifact
  if (index >= tree.blocks) {
    const message = `block ${index} is beyond the signed length of ${tree.blocks}`
    throw new OtaError('LENGTH_EXCEEDED', message, { facts: { index, blocks: tree.blocks } })
  }
  options.signal?.throwIfAborted()
  const block = await options.readBlock(index)
  if (block.byteLength > tree.bytes) {
    const facts = { index, have: block.byteLength, need: tree.bytes }
    throw new OtaError('LENGTH_EXCEEDED', `block ${index} is longer than its whole core`, { facts })
  }
  return block
}

class TreeUnpacker {
  readonly #disk: Disk
  readonly #into: string
  readonly #options: UnpackOptions
  readonly #head: TreeHead
  readonly #local: LocalTreeIndex
  readonly #contents: ContentReader
  readonly #pool = new TaskPool()
  /** Destination of each distinct content, by hash. Those in `#unfinished` are being written. */
  readonly #pathByHash = new Map<string, string>()
  readonly #unfinished = new Set<string>()

  constructor(disk: Disk, options: UnpackOptions, head: TreeHead, local: LocalTreeIndex) {
    this.#disk = disk
    this.#into = options.into
    this.#options = options
    this.#head = head
    this.#local = local
    const readBlock = (index: number): Promise<Bytes> => boundedRead(options, index)
    this.#contents = new ContentReader({ artifact: options.artifact, head, local, readBlock })
  }

  async run(): Promise<void> {
    await this.#plan()
    try {
      await this.#writeFiles()
    } finally {
      // Pending writes must not race with removing the folder after an error.
      await this.#pool.settle()
    }
    const { manifest } = this.#head
    await makeLinks(this.#disk, this.#into, manifest.entries)
    if (await this.#options.matches?.(this.#into, manifest, 'content')) return
    await verifyTree(this.#disk, this.#into, this.#options.artifact, manifest)
  }

  async #plan(): Promise<void> {
    const missing = this.#head.sequence.contents.filter(
      (content) => this.#local.findFile(content.hash) === null
    )
    if (missing.length > 0) await this.#local.indexChunks()
    await this.#options.onNeed?.(this.#contents.blocksFor(missing))
  }

  async #writeFiles(): Promise<void> {
    const contents = new Map(
      this.#head.sequence.contents.map((content) => [hashKey(content.hash), content])
    )
    for (const entry of this.#head.manifest.entries) {
      this.#options.signal?.throwIfAborted()
      if (entry.tag === 'file')
        await this.#createFile(entry, contents.get(hashKey(entry.hash)) ?? null)
    }
    await this.#pool.end()
  }

  /** Chunks are read sequentially, while files are written concurrently. */
  async #createFile(entry: FileEntry, content: FileContent | null): Promise<void> {
    const path = `${this.#into}/${entry.path}`
    const mode = installedFileMode(entry)
    if (content === null) {
      await this.#pool.start(async () => await this.#disk.create(path, emptyBytes, mode))
      return
    }
    const key = hashKey(entry.hash)
    if (this.#unfinished.has(key)) await this.#pool.end()
    const from = this.#pathByHash.get(key) ?? this.#local.findFile(entry.hash)?.path ?? null
    this.#pathByHash.set(key, path)
    if (from !== null) {
      await this.#startWrite(key, async () => {
        if (await copyVerified(this.#disk, path, from, { ...content, mode })) return
        await this.#write(path, content, mode)
      })
    } else if (content.size <= writeBufferBytes) {
      const bytes = await this.#readVerified(content)
      await this.#startWrite(key, async () => await this.#disk.create(path, bytes, mode))
    } else {
      await this.#write(path, content, mode)
    }
  }

  async #startWrite(key: string, task: () => Promise<void>): Promise<void> {
    this.#unfinished.add(key)
    await this.#pool.start(async () => {
      await task()
      this.#unfinished.delete(key)
    })
  }

  /** Writes a file from chunks. A local chunk may be wrong, so a mismatch retries from the core. */
  async #write(path: string, content: FileContent, mode: number): Promise<void> {
    if (content.size <= writeBufferBytes) {
      await this.#disk.create(path, await this.#readVerified(content), mode)
      return
    }
    if (!equal(await this.#streamToFile(path, content, false), content.hash)) {
      await this.#disk.remove(path)
      checkContentHash(content, await this.#streamToFile(path, content, true))
    }
    await this.#disk.chmod(path, mode)
  }

  /** Reads a small file into memory and verifies it before it is written. */
  async #readVerified(content: FileContent): Promise<Bytes> {
    const bytes = await this.#readAll(content, false)
    if (equal(hash([bytes]), content.hash)) return bytes
    const fromCore = await this.#readAll(content, true)
    checkContentHash(content, hash([fromCore]))
    return fromCore
  }

  async #readAll(content: FileContent, coreOnly: boolean): Promise<Bytes> {
    const parts: Bytes[] = []
    for await (const part of this.#contents.read(content, coreOnly)) parts.push(part)
    return parts.length === 1 && parts[0] !== undefined ? parts[0] : concat(parts)
  }

  /** Streams a file to disk and returns the hash of the bytes written. */
  async #streamToFile(path: string, content: FileContent, coreOnly: boolean): Promise<Bytes> {
    const hasher = new Hasher()
    // Reuse one buffer, since allocating costs more than filling it.
    const buffer = alloc(Math.min(content.size, writeBufferBytes + chunkBytesMax))
    let buffered = 0
    let isNew = true
    const flush = async (): Promise<void> => {
      const bytes = buffer.subarray(0, buffered)
      if (isNew) await this.#disk.create(path, bytes, 0o600)
      else await this.#disk.append(path, bytes)
      isNew = false
      buffered = 0
    }
    for await (const part of this.#contents.read(content, coreOnly)) {
      hasher.update(part)
      buffer.set(part, buffered)
      buffered += part.byteLength
      if (buffered >= writeBufferBytes) await flush()
    }
    if (buffered > 0) await flush()
    return hasher.final()
  }
}

const emptyBytes = new Uint8Array(0)
