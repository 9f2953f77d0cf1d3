/** Reads single files of a tree from its core, without unpacking the others. */
import { alloc, concat, equal, hashKey, type Bytes } from '../base/bytes.ts'
import type { Disk, Stat } from '../base/ports.ts'
import type { Artifact } from '../records/authority/release.ts'
import { Hasher } from '../trust/hash.ts'
import { checkContentHash, ContentReader, type BlockSource } from './content-reader.ts'
import type { FileContent } from './content-sequence.ts'
import { entriesByPath, type FileEntry } from './manifest.ts'
import { installedFileMode, makeFolders, writeBufferBytes } from './staging-folder.ts'
import { readHead, type TreeHead } from './tree-head.ts'

const noChunks: BlockSource['local'] = { has: () => false, readChunk: async () => null }

export class CoreFiles {
  readonly head: TreeHead
  readonly #reader: ContentReader
  readonly #contents: ReadonlyMap<string, FileContent>

  private constructor(source: BlockSource) {
    this.head = source.head
    this.#reader = new ContentReader(source)
    this.#contents = new Map(this.head.sequence.contents.map((one) => [hashKey(one.hash), one]))
  }

  /** Chunks that are `local` are not read from the core. Throws the errors of `readHead`. */
  static async open(
    artifact: Artifact,
    readBlock: BlockSource['readBlock'],
    local = noChunks
  ): Promise<CoreFiles> {
    return new CoreFiles({ artifact, head: await readHead(artifact, readBlock), local, readBlock })
  }

  /** Writes those of `files` that the folder lacks. Throws `HASH_MISMATCH`. */
  async extract(
    disk: Disk,
    into: string,
    files: readonly FileEntry[],
    signal: AbortSignal
  ): Promise<void> {
    await makeFolders(disk, into, files)
    // Allocating a buffer for each write costs more than filling it.
    const buffer = alloc(writeBufferBytes)
    for (const file of files) {
      const [path, content] = [`${into}/${file.path}`, this.#contentOf(file)]
      if ((await disk.stat(path)) !== null) continue
      const write = (coreOnly: boolean): Promise<Bytes> =>
        writeParts(disk, path, this.#reader.read(content, coreOnly), { signal, buffer })
      if (equal(await write(false), file.hash)) continue
      // A local chunk is matched by only a part of its hash, and its file may have changed.
      await disk.remove(path)
      checkContentHash(content, await write(true))
    }
  }

  /** A disk on which `stat` and the reads find the tree's files in `folder`. */
  view(disk: Disk, folder: string): Disk {
    const fileAt = (path: string): FileEntry | null => {
      if (!path.startsWith(`${folder}/`)) return null
      const entry = entriesByPath(this.head.manifest).get(path.slice(folder.length + 1))
      return entry?.tag === 'file' ? entry : null
    }
    return {
      ...disk,
      stat: async (path): Promise<Stat | null> => {
        const file = fileAt(path)
        if (file === null) return await disk.stat(path)
        return { type: 'file', size: file.size, mode: installedFileMode(file) }
      },
      read: async (path, bytesMax) => {
        const file = fileAt(path)
        return await (file === null ? disk.read(path, bytesMax) : this.#read(file, 0, file.size))
      },
      readAt: async (path, offset, size, into) => {
        const file = fileAt(path)
        if (file === null) return await disk.readAt(path, offset, size, into)
        return await this.#read(file, offset, Math.max(0, Math.min(size, file.size - offset)))
      }
    }
  }

  async #read(file: FileEntry, offset: number, size: number): Promise<Bytes> {
    const range = { start: this.#contentOf(file).start + offset, size }
    const parts: Bytes[] = []
    for await (const part of this.#reader.read(range, true)) parts.push(part)
    return concat(parts)
  }

  /** An empty file has no place in the content sequence. */
  #contentOf(file: FileEntry): FileContent {
    return this.#contents.get(hashKey(file.hash)) ?? { ...file, start: 0 }
  }
}

/** Returns the hash of what it has written. */
async function writeParts(
  disk: Disk,
  path: string,
  parts: AsyncIterable<Bytes>,
  { signal, buffer }: { readonly signal: AbortSignal; readonly buffer: Bytes }
): Promise<Bytes> {
  const hasher = new Hasher()
  let buffered = 0
  for await (const part of parts) {
    signal.throwIfAborted()
    hasher.update(part)
    if (buffered + part.length > buffer.length) {
      await disk.append(path, buffer.subarray(0, buffered))
      buffered = 0
    }
    buffer.set(part, buffered)
    buffered += part.length
  }
  await disk.append(path, buffer.subarray(0, buffered))
  return hasher.final()
}
