import * as fs from 'node:fs/promises'
import { diskMarginBytes } from '../../../core/base/limits.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { measureState } from '../home/walk.ts'

const POLL_MS = 200

/** The abort reason; never leaves this file. */
class OutOfSpace extends Error {}

/**
 * Stops a hook before it fills the disk, which would break the journal and the running app.
 * `over` means that the hook exceeded its limit; `none` that the disk filled up for another reason.
 */
export class DiskGuard {
  space: 'enough' | 'over' | 'none' = 'enough'
  readonly #clock: Clock
  readonly #folder: string
  readonly #maxBytes: number | null

  /** `maxBytes` limits the size of `folder`; null allows all but the disk margin. */
  constructor(clock: Clock, folder: string, maxBytes: number | null) {
    this.#clock = clock
    this.#folder = folder
    this.#maxBytes = maxBytes
  }

  /** Runs `work`. Returns null if it was aborted for lack of space; `space` gives the cause. */
  async during<T>(
    work: (signal: AbortSignal) => Promise<T>,
    outer: AbortSignal | undefined
  ): Promise<T | null> {
    const controller = new AbortController()
    const forward = (): void => controller.abort(outer?.reason)
    outer?.addEventListener('abort', forward, { once: true })
    if (outer?.aborted === true) forward()
    const startFree = await freeDiskBytes(this.#folder)
    const stop = this.#startPolling(startFree, (reason) => controller.abort(reason))
    try {
      return await work(controller.signal)
    } catch (error) {
      if (error instanceof OutOfSpace) return null
      throw error
    } finally {
      stop()
      outer?.removeEventListener('abort', forward)
      await this.#isFull({ startFree, atEnd: true })
    }
  }

  /** Polls until the returned function is called. */
  #startPolling(startFree: number, abort: (reason: unknown) => void): () => void {
    let cancel: (() => void) | null = null
    let stopped = false
    const poll = async (): Promise<void> => {
      if (await this.#isFull({ startFree, atEnd: false })) abort(new OutOfSpace())
      else if (!stopped) cancel = this.#clock.after(POLL_MS, () => void poll().catch(abort))
    }
    void poll().catch(abort)
    return () => {
      stopped = true
      cancel?.()
    }
  }

  /** Walks the folder only if free space has dropped enough, and once at the end. */
  async #isFull(when: { readonly startFree: number; readonly atEnd: boolean }): Promise<boolean> {
    if (this.space !== 'enough') return true
    const folder = this.#folder
    const { startFree, atEnd } = when
    const free = await freeDiskBytes(folder)
    const isLow = free < diskMarginBytes / 2
    const maxBytes = this.#maxBytes ?? Math.max(startFree / 2, startFree - diskMarginBytes)
    if (!isLow && !atEnd && startFree - free < maxBytes) return false
    const { bytes } = await measureState(folder)
    if (bytes > maxBytes || (isLow && bytes > Math.max(startFree / 4, diskMarginBytes / 8)))
      this.space = 'over'
    else if (isLow) this.space = 'none'
    return this.space !== 'enough'
  }
}

/** Free bytes on the folder's file system. */
export async function freeDiskBytes(folder: string): Promise<number> {
  const { bavail, bsize } = await fs.statfs(folder)
  return bavail * bsize
}
