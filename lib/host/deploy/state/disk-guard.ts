import { diskMarginBytes } from '../../../core/base/limits.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { measureState } from '../home/walk.ts'
import { noop } from '../../../core/base/noop.ts'
import { freeDiskBytes } from '../../system/files.ts'

const POLL_MS = 200

/** The abort reason; never leaves this file. */
class OutOfSpace extends Error {}

/** `over`: the hook exceeded its limit; `none`: the disk filled up for another reason. */
export type DiskSpace = 'enough' | 'over' | 'none'

interface GuardOptions {
  readonly folder: string
  /** Limits the size of `folder`; null allows all but the disk margin. */
  readonly limit: number | null
  readonly signal: AbortSignal | undefined
}

/**
 * Stops a hook before it fills the disk, which would break the journal and the running app.
 * `result` is null if `work` was aborted for lack of space.
 */
export async function guardDisk<T>(
  clock: Clock,
  { folder, limit, signal: outer }: GuardOptions,
  work: (signal: AbortSignal) => Promise<T>
): Promise<{ readonly result: T | null; readonly space: DiskSpace }> {
  const controller = new AbortController()
  const abort = (reason: unknown): void => controller.abort(reason)
  const forward = (): void => abort(outer?.reason)
  outer?.addEventListener('abort', forward, { once: true })
  if (outer?.aborted === true) forward()
  const startFree = await freeDiskBytes(folder)
  const maxBytes = limit ?? Math.max(startFree / 2, startFree - diskMarginBytes)
  let space: DiskSpace = 'enough'
  let cancel = noop
  let isStopped = false
  /** Walks the folder only if free space has dropped enough, and once at the end. */
  const isFull = async (atEnd: boolean): Promise<boolean> => {
    if (space !== 'enough') return true
    const free = await freeDiskBytes(folder)
    const isLow = free < diskMarginBytes / 2
    if (!isLow && !atEnd && startFree - free < maxBytes) return false
    const { bytes } = await measureState(folder)
    if (bytes > maxBytes || (isLow && bytes > Math.max(startFree / 4, diskMarginBytes / 8)))
      space = 'over'
    else if (isLow) space = 'none'
    return space !== 'enough'
  }
  const poll = async (): Promise<void> => {
    if (await isFull(false)) abort(new OutOfSpace())
    else if (!isStopped) cancel = clock.after(POLL_MS, () => void poll().catch(abort))
  }
  void poll().catch(abort)
  let result: T | null = null
  try {
    result = await work(controller.signal)
  } catch (error) {
    if (!(error instanceof OutOfSpace)) throw error
  } finally {
    isStopped = true
    cancel()
    outer?.removeEventListener('abort', forward)
    await isFull(true)
  }
  return { result, space }
}
