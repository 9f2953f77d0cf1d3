import type { TreeWorker } from '../../../core/artifact/tree-worker.ts'
import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { headBytesMax } from '../../../core/base/limits.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'
import { ProgressTracker } from '../download/progress.ts'
import type { FetchTreeOptions } from '../static-cores.ts'
import { openBlock } from './folder-blocks.ts'
import type { FolderLink } from './folder-link.ts'
import type { FolderDeps } from './folder-server.ts'

/** Blocks requested ahead of the one that is being unpacked. */
const readAhead = 16

/** A peer that says it has a tree, and the number of its plain blocks. */
export interface FolderSource {
  readonly link: FolderLink
  readonly blocks: number
}

export interface FolderDownloadDeps extends FolderDeps {
  readonly work: TreeWorker
  /** Keeps the blocks as they were received, so that an interrupted download resumes. */
  readonly partial: string
}

/**
 * Builds a tree from one peer's folder and from local files. The peer's blocks are not signed, so
 * the unpacker checks the manifest against the signed digest, and each file against the manifest.
 * Throws `NO_PEERS` if the peer stops serving, and the errors of `unpackTree`.
 */
export async function downloadFolder(
  { clock, disk, log, work, cipherOf, partial }: FolderDownloadDeps,
  { link, blocks }: FolderSource,
  artifact: Artifact,
  { into, bases = [], reuse = [], signal, onProgress }: FetchTreeOptions
): Promise<void> {
  const tree = artifact.tree.key
  const cipher = await cipherOf(artifact.tree)
  await disk.makeFolder(partial, 0o700)
  const stored = new Set((await disk.list(partial)).map(Number))
  const requested = new Map<number, Promise<Bytes | null>>()
  const reads = new SerialQueue()
  const progress = new ProgressTracker(clock, onProgress)
  const status = { blocks: 0, blocksNeeded: 0, bytesLeft: 0, peers: 1 }
  progress.setRoute('chunks', { status })
  let missing = new Set<number>()
  const count = (): void => {
    status.blocks = status.blocksNeeded - missing.size
    status.bytesLeft = Math.round((missing.size * artifact.tree.bytes) / artifact.tree.blocks)
  }
  const request = (block: number): void => {
    if (!requested.has(block)) requested.set(block, link.ask({ tree, block }))
  }
  const receive = async (index: number): Promise<Bytes> => {
    request(index)
    for (const block of missing) {
      if (requested.size > readAhead) break
      request(block)
    }
    const body = await unlessAborted(requested.get(index), signal)
    if (!body) throw new OtaError('NO_PEERS', 'the peer has stopped sending its files')
    await disk.create(`${partial}/${index}`, body, 0o600)
    stored.add(index)
    requested.delete(index)
    missing.delete(index)
    count()
    progress.add(body.byteLength)
    return body
  }
  await work.unpackTree({
    artifact: { ...artifact, tree: { key: tree, blocks, bytes: artifact.bytes + headBytesMax } },
    readBlock: (index) =>
      reads.run(async () => {
        const kept = stored.has(index) ? await disk.read(`${partial}/${index}`) : null
        return openBlock(kept ?? (await receive(index)), cipher)
      }),
    onNeed: (needed) => {
      missing = new Set(needed.filter((index) => !stored.has(index)))
      status.blocksNeeded = needed.length
      count()
      progress.report()
    },
    into,
    reuse: [...bases.map(({ folder }) => folder), ...reuse],
    signal
  })
  log('fetched', { core: toHex(tree), route: 'folder', bytes: progress.bytes })
}

/** Throws the abort reason without waiting for `result`. */
export async function unlessAborted<T>(result: Promise<T> | T, signal?: AbortSignal): Promise<T> {
  signal?.throwIfAborted()
  return await new Promise<T>((resolve, reject) => {
    const onAbort = (): void => reject(signal?.reason)
    signal?.addEventListener('abort', onAbort, { once: true })
    void Promise.resolve(result)
      .then(resolve, reject)
      .finally(() => signal?.removeEventListener('abort', onAbort))
  })
}
