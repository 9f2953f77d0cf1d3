import { join } from 'node:path'
import { Worker, type ResourceLimits } from 'node:worker_threads'
import { assert } from '../../core/base/assert.ts'
import { copy, type Bytes } from '../../core/base/bytes.ts'
import { errorCode, isOtaError, OtaError } from '../../core/base/errors.ts'
import { treeEntriesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { KIB, MIB } from '../../core/base/units.ts'
import type { TreeToPack } from '../../core/artifact/repack.ts'
import { inlineTreeWorker, type TreeWorker } from '../../core/artifact/tree-worker.ts'
import { trimMemory } from '../system/trim-memory.ts'
import type {
  VerifiedTree,
  WorkerRequest,
  WorkerError,
  TreeJob,
  ToTreeWorker,
  PackMetadata,
  FromTreeWorker
} from './tree-messages.ts'

/** A tree up to these sizes takes less time than starting a thread. */
const smallBytes = 4 * MIB
const smallEntries = 500

/** JavaScript heap limits. File contents are in bounded buffers outside the heap. */
function heapFor(entries: number): ResourceLimits {
  const maxOldGenerationSizeMb = Math.max(192, Math.ceil((entries * 4 * KIB) / MIB))
  return { maxOldGenerationSizeMb, maxYoungGenerationSizeMb: 8 }
}

export interface TreeWorkerOptions {
  /** Trees up to this size are processed on the main thread; 4 MiB by default. */
  readonly smallBytes?: number
  /** Called before a job that ran in a thread resolves. */
  readonly onVerified?: (tree: VerifiedTree) => void
}

/**
 * Packs and unpacks trees in a low-priority thread per job, whose memory is freed afterwards. The
 * main thread supplies the blocks that it requests.
 */
export function threadedTreeWork(disk: Disk, options: TreeWorkerOptions = {}): TreeWorker {
  const inline = inlineTreeWorker(disk)
  const isSmall = ({ bytes, entries = 0 }: Pick<TreeToPack, 'bytes' | 'entries'>): boolean =>
    bytes <= (options.smallBytes ?? smallBytes) && entries <= smallEntries
  const unpack = async (
    job: Extract<TreeJob, { readonly into: string }>,
    handler: RequestHandler,
    signal: AbortSignal | undefined
  ): Promise<void> => {
    const run = async (entries: number): Promise<void> => {
      const verified = await new Thread(job, handler, entries).finish(signal)
      if (verified) options.onVerified?.(verified)
    }
    try {
      await run(job.artifact.entries)
    } catch (error) {
      // The local trees, which the job lists too, may be much larger than the new one.
      if (!isOtaError(error) || errorCode(error.cause) !== 'ERR_WORKER_OUT_OF_MEMORY') throw error
      await disk.remove(job.into)
      await run(treeEntriesMax)
    }
  }
  return {
    unpackTree: async (job) => {
      const { artifact, into, reuse, readBlock, onNeed, signal } = job
      if (isSmall(artifact)) return await inline.unpackTree(job)
      const handler = async (request: WorkerRequest): Promise<Bytes | null> => {
        if (request.tag === 'block') return await readBlock(request.index)
        if (request.tag === 'need') await onNeed?.(request.blocks)
        return null
      }
      await unpack({ do: 'tree', artifact, into, reuse }, handler, signal)
    },
    unpackPatch: async (job) => {
      const { artifact, into, from, patch, signal } = job
      if (isSmall(artifact)) return await inline.unpackPatch(job)
      const handler = async (request: WorkerRequest): Promise<Bytes | null> =>
        request.tag === 'patch' ? await patch.read(request.offset, request.size) : null
      await unpack({ do: 'patch', artifact, into, from, size: patch.size }, handler, signal)
    },
    packed: async (tree, use) => {
      if (isSmall(tree)) return await inline.packed(tree, use)
      const { earlier, ...rest } = tree
      const thread = new Thread(
        { ...rest, do: 'pack', earlier: earlier?.artifact ?? null },
        async (request) =>
          request.tag === 'block' && earlier ? await earlier.readBlock(request.index) : null,
        (tree.entries ?? 0) + (earlier?.artifact.entries ?? 0)
      )
      try {
        const found = await thread.packed()
        return await use({ ...found, blocks: () => thread.blocks() })
      } finally {
        await thread.close()
      }
    }
  }
}

type RequestHandler = (request: WorkerRequest) => Promise<Bytes | null>

interface Waiting {
  readonly tag: FromTreeWorker['tag']
  readonly resolve: (message: FromTreeWorker) => void
  readonly fail: (error: unknown) => void
}

class Thread {
  readonly #worker: Worker
  readonly #handler: RequestHandler
  readonly #ended: Promise<void>
  #waiting: Waiting | null = null
  #early: FromTreeWorker | null = null
  #failed: { readonly error: unknown } | null = null
  /** The error raised on this side by a request or an abort. */
  #localError: { readonly error: unknown } | null = null

  constructor(job: TreeJob, handler: RequestHandler, entries: number) {
    this.#handler = handler
    this.#worker = new Worker(join(import.meta.dirname, 'tree-thread.js'), {
      workerData: job,
      resourceLimits: heapFor(entries),
      stdin: false
    })
    this.#ended = new Promise((resolve) => this.#worker.once('exit', () => resolve()))
    this.#worker.on('message', (message: FromTreeWorker) => this.#onMessage(message))
    this.#worker.once('error', (cause) => this.#fail(workerError('the tree worker failed', cause)))
    this.#worker.once('exit', () => this.#fail(workerError('the tree worker exited early')))
  }

  /** Waits for the job. Throws its error or the abort reason. */
  async finish(signal: AbortSignal | undefined): Promise<VerifiedTree | null> {
    const abort = (): void => {
      this.#localError ??= { error: signal?.reason }
      this.#send({ tag: 'abort' })
    }
    if (signal?.aborted === true) abort()
    signal?.addEventListener('abort', abort, { once: true })
    try {
      const message = await this.#next('done')
      return message.tag === 'done' ? message.verified : null
    } finally {
      signal?.removeEventListener('abort', abort)
      await this.close()
    }
  }

  async packed(): Promise<PackMetadata> {
    const message = await this.#next('packed')
    assert(message.tag === 'packed', 'a pack job reports its pack')
    return message.pack
  }

  /** Can be iterated only once. */
  async *blocks(): AsyncGenerator<Bytes> {
    for (;;) {
      this.#send({ tag: 'next' })
      const message = await this.#next('block')
      assert(message.tag === 'block', 'a block was asked for')
      if (message.bytes === null) return
      yield message.bytes
    }
  }

  async close(): Promise<void> {
    await this.#worker.terminate()
    await this.#ended
    trimMemory()
  }

  async #next(tag: FromTreeWorker['tag']): Promise<FromTreeWorker> {
    if (this.#failed !== null) throw this.#failed.error
    const early = this.#early
    this.#early = null
    if (early !== null) return early
    return await new Promise<FromTreeWorker>((resolve, reject) => {
      this.#waiting = { tag, resolve, fail: reject }
    })
  }

  #onMessage(message: FromTreeWorker): void {
    if (message.tag === 'ask') this.#reply(message.number, message.ask)
    else if (message.tag === 'failed') this.#fail(this.#deserializeError(message.fault))
    else if (this.#waiting === null) this.#early = message
    else {
      const { resolve } = this.#waiting
      this.#waiting = null
      resolve(message)
    }
  }

  #reply(number: number, request: WorkerRequest): void {
    this.#handler(request)
      .then((bytes) => {
        // Copy, because transferring a view would transfer its whole buffer.
        this.#send({ tag: 'answer', number, bytes: bytes === null ? null : copy(bytes) })
      })
      .catch((error: unknown) => {
        this.#localError ??= { error }
        this.#send({ tag: 'refusal', number })
      })
  }

  #send(message: ToTreeWorker): void {
    const bytes = message.tag === 'answer' ? message.bytes : null
    this.#worker.postMessage(message, bytes === null ? [] : [bytes.buffer as ArrayBuffer])
  }

  #fail(error: unknown): void {
    this.#failed ??= { error }
    this.#waiting?.fail(this.#failed.error)
    this.#waiting = null
  }

  #deserializeError(error: WorkerError): unknown {
    if (error.tag === 'broken') return new Error(error.text)
    if (error.tag === 'yours')
      return this.#localError?.error ?? workerError('the tree worker was aborted')
    const { code, message, hint, facts } = error
    return new OtaError(code, message, { ...(hint !== null && { hint }), facts })
  }
}

function workerError(text: string, cause?: unknown): OtaError {
  const hint = 'it may have run out of memory; the job will be retried'
  return new OtaError('INTERNAL', text, { hint, cause })
}
