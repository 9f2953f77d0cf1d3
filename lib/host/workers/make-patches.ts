import { fork, type ChildProcess } from 'node:child_process'
import { setPriority } from 'node:os'
import { join } from 'node:path'
import { EXIT, type Code } from '../../base/error-codes.ts'
import { OtaError } from '../../base/errors.ts'
import { KIB, MIB } from '../../base/units.ts'
import { totalFileBytes } from '../../artifact/manifest.ts'
import type { PackStep } from '../../artifact/patch/pack-patches.ts'
import type { PatchJobResult, PatchProcessMessage, PatchJob } from './patch-messages.ts'
import { runPatchJob } from './patch-job.ts'

/** Trees up to this combined size take less than a second. */
const SMALL_BYTES = MIB
/** Baseline memory of the patch process (measured: 73 to 86 MiB). */
const BASE_BYTES = 88 * MIB
/** Memory per tree entry (measured with 10,000 entries: 164 MiB of a 166 MiB budget). */
const ENTRY_BYTES = 2 * KIB
/** Memory for the smallest window. */
const MIN_WINDOW_BYTES = 28 * MIB
/** Makes glibc return freed memory to the system, so that the memory limit holds. */
const MALLOC_ENV = { MALLOC_ARENA_MAX: '1', MALLOC_MMAP_THRESHOLD_: '131072' }
const NICENESS = 10

export interface MakePatchesOptions {
  readonly signal: AbortSignal
  readonly onStep: (step: PackStep) => void
}

/** Throws `USAGE` if the limit is too low for any patch. */
export function checkPatchMemory(memoryBytes: number): void {
  const min = BASE_BYTES + MIN_WINDOW_BYTES
  if (memoryBytes >= min) return
  throw new OtaError('USAGE', `patches need ${min / MIB} MiB of memory or more`)
}

/**
 * Makes patches in a child process, or in this one for small trees. Aborting `signal` kills the
 * child and throws the abort reason. Throws like `packPatches`, `USAGE` if the memory limit is too
 * low, and `INTERNAL` if the child exits without a result.
 */
export async function makePatches(
  job: PatchJob,
  options: MakePatchesOptions
): Promise<PatchJobResult> {
  options.signal.throwIfAborted()
  const bytes = job.bases.reduce((sum, { manifest }) => sum + totalFileBytes(manifest), 0)
  const bounded = { ...job, memoryBytes: windowBudget(job) }
  return bytes + job.to.pack.bytes <= SMALL_BYTES
    ? await runPatchJob(bounded, options.onStep)
    : await inChild(bounded, options)
}

async function inChild(job: PatchJob, options: MakePatchesOptions): Promise<PatchJobResult> {
  const { signal, onStep } = options
  const child = fork(join(import.meta.dirname, 'patch-process.js'), [], {
    serialization: 'advanced',
    execArgv: ['--expose-gc'],
    env: { ...process.env, ...MALLOC_ENV },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc']
  })
  lowerPriority(child)
  return await new Promise<PatchJobResult>((resolve, reject) => {
    let settle: (() => void) | null = null
    // Settle only after the child has exited and stopped writing.
    const end = (action: () => void): void => {
      settle ??= action
      child.kill('SIGKILL')
    }
    const onAbort = (): void => end(() => reject(abortError(signal)))
    signal.addEventListener('abort', onAbort, { once: true })
    child.on('message', (message: PatchProcessMessage) => {
      if (message.tag === 'ready') child.send(job)
      else if (message.tag === 'step') onStep(message.step)
      else if (message.tag === 'made') end(() => resolve(message.made))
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
function windowBudget({ memoryBytes, bases, to }: PatchJob): number | null {
  if (memoryBytes === null) return null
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
