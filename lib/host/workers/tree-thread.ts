import { getPriority, setPriority } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../core/base/assert.ts'
import { copy, type Bytes } from '../../core/base/bytes.ts'
import { errorStack, isOtaError } from '../../core/base/errors.ts'
import { compressOnThisThread } from '../../core/artifact/compression.ts'
import { encodeManifest, type Manifest } from '../../core/artifact/manifest.ts'
import type { Pack } from '../../core/artifact/pack.ts'
import { repackTree } from '../../core/artifact/repack.ts'
import { unpackPatch } from '../../core/artifact/unpack-patch.ts'
import { unpackTree } from '../../core/artifact/unpack.ts'
import { memoryCache } from '../../core/artifact/work-cache.ts'
import { MIB } from '../../core/base/units.ts'
import { buildFolder } from '../system/batch-disk.ts'
import { blockingDisk } from '../system/blocking-disk.ts'
import { fileClockTickMs, isUnchanged } from '../system/compare-tree.ts'
import type {
  VerifiedTree,
  WorkerRequest,
  WorkerError,
  TreeJob,
  ToTreeWorker,
  FromTreeWorker
} from './tree-messages.ts'

/** Blocks beyond this are compressed twice: for the core key, and when they are stored. */
const retainedBlockBytes = 32 * MIB

/** Entry point of the low-priority thread that packs, unpacks or patches one tree. */
const port = parentPort
assert(port !== null, 'running in a worker thread')
const aborted = new AbortController()
/** Unanswered requests by number. */
const pending = new Map<
  number,
  { resolve: (bytes: Bytes) => void; fail: (error: unknown) => void }
>()
const disk = blockingDisk()
let verified: VerifiedTree | null = null
let count = 0
let blocks: AsyncIterator<Bytes> | null = null

/** The main thread holds the actual error. */
class Refused extends Error {}

function send(message: FromTreeWorker, bytes: Bytes | null = null): void {
  port?.postMessage(message, bytes === null ? [] : [bytes.buffer as ArrayBuffer])
}

async function request(body: WorkerRequest): Promise<Bytes> {
  count += 1
  const number = count
  return await new Promise<Bytes>((resolve, reject) => {
    pending.set(number, { resolve, fail: reject })
    send({ tag: 'ask', number, ask: body })
  })
}

function readBlock(index: number): Promise<Bytes> {
  return request({ tag: 'block', index })
}

function readPatch(offset: number, size: number): Promise<Bytes> {
  return request({ tag: 'patch', offset, size })
}

async function onNeed(needed: readonly number[]): Promise<void> {
  await request({ tag: 'need', blocks: [...needed] })
}

function onMessage(message: ToTreeWorker): void {
  if (message.tag === 'abort') aborted.abort(new Refused('aborted by the main thread'))
  else if (message.tag === 'next') sendNextBlock().catch((error: unknown) => fail(error))
  else {
    const waiting = pending.get(message.number)
    pending.delete(message.number)
    if (message.tag === 'refusal')
      waiting?.fail(new Refused('the request failed on the main thread'))
    else waiting?.resolve(message.bytes ?? new Uint8Array(0))
  }
}

async function matches(
  folder: string,
  manifest: Manifest,
  compared: 'types' | 'content'
): Promise<boolean> {
  const baseline = { manifest, installedMs: Infinity, intact: new Map<string, string>() }
  if (compared === 'types') return await isUnchanged(disk, folder, baseline, 'none')
  // Otherwise the newest files would be too recent to be remembered.
  await sleep(2 * fileClockTickMs)
  if (!(await isUnchanged(disk, folder, baseline, 'all'))) return false
  verified = { folder, manifestBytes: encodeManifest(manifest), intact: baseline.intact }
  return true
}

async function runJob(job: TreeJob): Promise<void> {
  const { signal } = aborted
  if (job.do === 'pack') {
    const cache = memoryCache(retainedBlockBytes)
    const { earlier: artifact, ...rest } = job
    const tree = { ...rest, ...(artifact && { earlier: { artifact, readBlock } }) }
    return sendPack(await repackTree(disk, tree, { encode: compressOnThisThread, cache }))
  }
  await buildFolder(job.into, (batch) =>
    job.do === 'tree'
      ? unpackTree(batch, { ...job, signal, matches, readBlock, onNeed })
      : unpackPatch(batch, { ...job, signal, matches, patch: { size: job.size, read: readPatch } })
  )
  send({ tag: 'done', verified })
}

function sendPack({ blocks: generate, treeDigest, core }: Pack): void {
  blocks = generate()[Symbol.asyncIterator]()
  send({ tag: 'packed', pack: { treeDigest, core } })
}

async function sendNextBlock(): Promise<void> {
  assert(blocks !== null, 'blocks are asked for after the pack')
  const next = await blocks.next()
  if (next.done === true) send({ tag: 'block', bytes: null })
  else {
    // Copy, because transferring a view would transfer its whole buffer.
    const bytes = copy(next.value)
    send({ tag: 'block', bytes }, bytes)
  }
}

function fail(error: unknown): void {
  send({ tag: 'failed', fault: serializeError(error) })
}

function serializeError(error: unknown): WorkerError {
  if (error instanceof Refused || aborted.signal.aborted) return { tag: 'yours' }
  if (isOtaError(error)) {
    const { code, message, hint, facts } = error
    return { tag: 'ours', code, message, hint, facts }
  }
  const text = errorStack(error)
  return { tag: 'broken', text }
}

/** Beside an app that uses every core, this gets a quarter of one. The lowest priority would get 1.5%. */
const nice = 5

// Priority is per thread on Linux; elsewhere this would affect the whole process.
if (process.platform === 'linux') setPriority(Math.max(nice, getPriority()))
port.on('message', onMessage)
// The main thread always passes a job.
runJob(workerData as TreeJob).catch(fail)
