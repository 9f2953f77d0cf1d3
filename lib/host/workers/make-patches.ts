import { fork, type ChildProcess } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { availableParallelism, setPriority } from 'node:os'
import { join } from 'node:path'
import pLimit from 'p-limit'
import { EXIT, type Code } from '../../core/base/error-codes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { GIB, KIB, MIB } from '../../core/base/units.ts'
import type { Disk } from '../../core/base/ports.ts'
import {
  encodeWindow,
  type WindowEncoder,
  type WindowJob,
  type WindowStreams
} from '../../core/artifact/patch/encode-window.ts'
import { inTurn } from '../../core/artifact/patch/make-patch.ts'
import {
  packPatches,
  type PatchPack,
  type PatchPackOptions
} from '../../core/artifact/patch/pack-patches.ts'
import { availableMemory } from './decoder-window.ts'
import type { PatchProcessMessage } from './patch-messages.ts'

/** A window up to this size, with its source, takes less than a second. */
const SMALL_BYTES = MIB
/** Twice the peak of a process with the largest window, so that half of the memory stays free. */
const BYTES_PER_PROCESS = { urgent: GIB, fast: GIB, best: 4 * GIB }
/** Baseline memory of the patch process (measured: 73 to 86 MiB). */
const BASE_BYTES = 88 * MIB
/** Memory per tree entry (measured with 10,000 entries: 164 MiB of a 166 MiB budget). */
const ENTRY_BYTES = 2 * KIB
/** Memory for the smallest window. */
const MIN_WINDOW_BYTES = 28 * MIB
/** Makes glibc return freed memory to the system, so that the memory limit holds. */
const MALLOC_ENV = { MALLOC_ARENA_MAX: '1', MALLOC_MMAP_THRESHOLD_: '131072' }
const NICENESS = 10

export interface MakePatchesOptions extends Omit<PatchPackOptions, 'memoryBytes' | 'encode'> {
  /** Limits patching to one process of this size; null allows one per core, of any size. */
  readonly memoryBytes: number | null
  readonly signal: AbortSignal
}

/** Throws `USAGE` if the limit is too low for any patch. */
export function checkPatchMemory(memoryBytes: number): void {
  const min = BASE_BYTES + MIN_WINDOW_BYTES
  if (memoryBytes >= min) return
  throw new OtaError('USAGE', `patches need ${min / MIB} MiB of memory or more`)
}

/**
 * Runs `packPatches` with a child process for each slow window. Aborting `signal` kills them and
 * throws the abort reason. Throws `USAGE` if the memory limit is too low, and `INTERNAL` if a child
 * exits without a result.
 */
export async function makePatches(
  disk: Disk,
  options: MakePatchesOptions
): Promise<PatchPack | null> {
  options.signal.throwIfAborted()
  const { memoryBytes, ...rest } = options
  const budget = memoryBytes === null ? {} : { memoryBytes: windowBudget(options, memoryBytes) }
  const fitting = Math.floor(availableMemory() / BYTES_PER_PROCESS[options.compression ?? 'best'])
  const cores = memoryBytes === null ? availableParallelism() : 1
  const limit = pLimit(Math.max(1, Math.min(cores, fitting)))
  const env = { ...process.env, ...(memoryBytes !== null && MALLOC_ENV) }
  const ended = new AbortController()
  const signal = AbortSignal.any([options.signal, ended.signal])
  setMaxListeners(0, signal)
  const inThisProcess = inTurn(disk)
  const children: Promise<WindowStreams>[] = []
  const encode: WindowEncoder = async (job, onProgress) => {
    const parts = [...job.source.parts, ...job.target.parts]
    const bytes = parts.reduce((sum, { size }) => sum + size, 0)
    if (bytes <= SMALL_BYTES) return await inThisProcess(job, onProgress)
    // With nothing to diff, the work is on the thread pool, and quick enough to await.
    const isQuickEffort = job.effort === 'fast' || job.effort === 'urgent'
    const isQuick = isQuickEffort && job.source.parts.length === 0 && memoryBytes === null
    const child = limit(async () => {
      if (!isQuick) return await inChild(job, { signal, env }, onProgress)
      signal.throwIfAborted()
      return await encodeWindow(disk, job, (share) => {
        signal.throwIfAborted()
        onProgress(share)
      })
    })
    children.push(child)
    return await child
  }
  try {
    return await packPatches(disk, { ...rest, ...budget, signal, encode })
  } finally {
    // After one failure, the other windows are of no use.
    ended.abort()
    await Promise.allSettled(children)
  }
}

async function inChild(
  job: WindowJob,
  { signal, env }: { readonly signal: AbortSignal; readonly env: NodeJS.ProcessEnv },
  onProgress: (share: number) => void
): Promise<WindowStreams> {
  signal.throwIfAborted()
  const child = fork(join(import.meta.dirname, 'patch-process.js'), [], {
    serialization: 'advanced',
    execArgv: [],
    env,
    stdio: ['ignore', 'ignore', 'inherit', 'ipc']
  })
  lowerPriority(child)
  return await new Promise<WindowStreams>((resolve, reject) => {
    let settle: (() => void) | null = null
    // Settle only after the child has exited and its memory is free.
    const end = (action: () => void): void => {
      settle ??= action
      child.kill('SIGKILL')
    }
    const onAbort = (): void => end(() => reject(abortError(signal)))
    signal.addEventListener('abort', onAbort, { once: true })
    child.on('message', (message: PatchProcessMessage) => {
      if (message.tag === 'ready') child.send(job)
      else if (message.tag === 'progress') onProgress(message.share)
      else if (message.tag === 'made') end(() => resolve(message.streams))
      else end(() => reject(failure(message)))
    })
    child.once('error', (cause) => reject(processError('could not be started', cause)))
    child.once('close', (code, exitSignal) => {
      signal.removeEventListener('abort', onAbort)
      if (settle === null) reject(processError(`ended with ${exitSignal ?? code}`))
      else settle()
    })
  })
}

/** The memory left for windows. Throws `USAGE` if not even the smallest fits. */
function windowBudget({ bases, to }: MakePatchesOptions, memoryBytes: number): number {
  const trees = [to.pack, ...bases]
  const entries = trees.reduce((sum, { manifest }) => sum + manifest.entries.length, 0)
  const overhead = BASE_BYTES + ENTRY_BYTES * entries
  if (memoryBytes >= overhead + MIN_WINDOW_BYTES) return memoryBytes - overhead
  const min = Math.ceil((overhead + MIN_WINDOW_BYTES) / MIB)
  throw new OtaError('USAGE', `patches of trees with ${entries} files need ${min} MiB of memory`, {
    hint: 'raise --patch-memory, or leave patches out with --no-patches'
  })
}

function lowerPriority({ pid }: ChildProcess): void {
  if (pid === undefined) return
  try {
    setPriority(pid, NICENESS)
  } catch {
    // The priority is optional, and the process may have exited.
    return
  }
}

function abortError(signal: AbortSignal): Error {
  const { reason }: { reason: unknown } = signal
  return reason instanceof Error ? reason : new Error(String(reason))
}

function failure({ code, message }: Extract<PatchProcessMessage, { tag: 'failed' }>): OtaError {
  return new OtaError(isCode(code) ? code : 'INTERNAL', message)
}

function isCode(text: string): text is Code {
  return Object.hasOwn(EXIT, text)
}

function processError(how: string, cause?: unknown): OtaError {
  return new OtaError('INTERNAL', `the process that makes patches ${how}`, {
    hint: 'it may have run out of memory: try again with a smaller --patch-memory',
    cause
  })
}
