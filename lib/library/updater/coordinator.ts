import { errorMessage } from '../../core/base/errors.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { sleep } from '../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { FileLock } from '../../host/system/file-lock.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import type { OnlineSession, SessionDeps } from './io.ts'
import { staysOnline } from './options.ts'
import { offline, statusFile, statusFormat } from './shared-status.ts'
import type { UpdaterState } from './state.ts'
import type { CheckResult, UpdateOptions } from './types.ts'

const defaultTimeoutMs = 10 * SECOND
/** Delay before background work is retried after an error. */
const retryMs = MINUTE
const pollMs = 100

/**
 * Lets one instance of the app be online at a time, since all share one identity. The others read
 * its results, and take over when it ends.
 */
export class Coordinator {
  /** Whether a check of this process has found any release on the channel. */
  hasSeenRelease = false
  readonly #deps: SessionDeps
  readonly #clock: Clock
  readonly #closed = new AbortController()
  /** Serializes going online and offline. */
  readonly #queue = new SerialQueue()
  readonly #calls = new Set<Promise<unknown>>()
  #online: { readonly session: OnlineSession; readonly lock: FileLock } | null = null
  /** Resolves to the error message, or null. */
  #download: Promise<string | null> | null = null
  #connectAtMs = 0
  #downloadAtMs = 0

  constructor(deps: SessionDeps) {
    this.#deps = deps
    this.#clock = deps.io.clock
  }

  async check(options: UpdateOptions): Promise<CheckResult> {
    return await this.#call(() => this.#check(options))
  }

  async update(options: UpdateOptions): Promise<CheckResult> {
    return await this.#call(async () => {
      const first = await this.#check(options)
      return await this.#withDeadline(options.downloadMs ?? Infinity, async (signal) => {
        let result = first
        while (result.status === 'available' && !(await this.#isInstalled(result.release))) {
          if (signal.aborted) return { ...result, reason: 'the download has not finished' }
          if (this.#online === null) {
            await sleep(this.#clock, pollMs)
            result = await this.#check(options)
          } else if (this.#download !== null) await sleep(this.#clock, pollMs)
          else {
            const problem = await this.#startDownload(this.#online.session, result.release, signal)
            if (problem !== null) return { ...result, reason: problem }
            return (await this.#isInstalled(result.release)) ? result : await this.#check(options)
          }
        }
        return result
      })
    })
  }

  /** One step of background work. A download continues after it returns. */
  async poll(state: UpdaterState): Promise<void> {
    if (this.#clock.steadyMs() < this.#connectAtMs) return
    try {
      await this.#call(async () => {
        const session = await this.#connect()
        if (session === null) return
        const result = await this.#withDeadline(MINUTE, (signal) => session.poll(state, signal))
        if (result.status !== 'available' || (await this.#isInstalled(result.release))) return
        if (this.#download !== null || this.#clock.steadyMs() < this.#downloadAtMs) return
        void this.#startDownload(session, result.release, this.#closed.signal)
      })
    } catch (error) {
      this.#connectAtMs = this.#clock.steadyMs() + retryMs
      throw error
    }
  }

  async close(): Promise<void> {
    this.#closed.abort()
    await Promise.allSettled(this.#calls)
    await this.#download
    await this.#disconnect()
  }

  /** Without background work, the last call to end goes offline. */
  async #call<T>(task: () => Promise<T>): Promise<T> {
    const call = task()
    this.#calls.add(call)
    try {
      return await call
    } finally {
      this.#calls.delete(call)
      if (!staysOnline(this.#deps.options) && this.#calls.size === 0) await this.#disconnect()
    }
  }

  async #check({ timeoutMs }: UpdateOptions): Promise<CheckResult> {
    const { store, options } = this.#deps
    const limitMs = timeoutMs ?? options.timeoutMs ?? defaultTimeoutMs
    return await this.#withDeadline(limitMs, async (signal) => {
      while (!signal.aborted) {
        const session = await this.#connect()
        if (session !== null) {
          const result = await session.check(signal)
          this.hasSeenRelease ||= result.status !== 'offline' && session.hasReleases()
          return result
        }
        const shared = await store.locked(() => store.readFile(statusFile, statusFormat))
        if (shared !== null && shared.status !== 'offline') return shared
        await sleep(this.#clock, pollMs)
      }
      return offline
    })
  }

  async #startDownload(
    session: OnlineSession,
    release: ReleaseInfo,
    signal: AbortSignal
  ): Promise<string | null> {
    const run = async (): Promise<string | null> => {
      try {
        await session.download(release, signal)
        return null
      } catch (error) {
        if (signal.aborted) return 'the download has not finished'
        this.#downloadAtMs = this.#clock.steadyMs() + retryMs
        this.#deps.emit({ tag: 'error', error: toError(error) })
        return `the download failed: ${errorMessage(error)}`
      } finally {
        this.#download = null
      }
    }
    this.#download = run()
    return await this.#download
  }

  async #isInstalled({ id }: ReleaseInfo): Promise<boolean> {
    const { store } = this.#deps
    const { current, staged } = await store.locked(() => store.read())
    return current?.id === id || staged?.id === id
  }

  /** Null if another instance is online. */
  async #connect(): Promise<OnlineSession | null> {
    const { store } = this.#deps
    return await this.#queue.run(async () => {
      if (this.#closed.signal.aborted) return null
      if (this.#online !== null) return this.#online.session
      const lock = await store.locked(async () => {
        if (store.isHeld('network')) return null
        await store.disk.remove(store.path(statusFile))
        return store.tryLock(store.path('locks', 'network'))
      })
      if (lock === null) return null
      try {
        const session = await this.#deps.io.openSession(this.#deps)
        this.#online = { session, lock }
        return session
      } catch (error) {
        lock.close()
        throw error
      }
    })
  }

  async #disconnect(): Promise<void> {
    await this.#queue.run(async () => {
      const online = this.#online
      this.#online = null
      try {
        await online?.session.close()
      } finally {
        online?.lock.close()
      }
    })
  }

  /** The signal aborts after `limitMs` or at `close`. */
  async #withDeadline<T>(limitMs: number, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController()
    const abort = (): void => controller.abort()
    const cancel = this.#clock.after(limitMs, abort)
    const closed = this.#closed.signal
    if (closed.aborted) abort()
    closed.addEventListener('abort', abort)
    try {
      return await task(controller.signal)
    } finally {
      cancel()
      closed.removeEventListener('abort', abort)
    }
  }
}

export function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(errorMessage(error))
}
