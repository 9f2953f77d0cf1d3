/**
 * Runs the updater's checks and downloads, on request or in the background, with their deadlines and retries.
 * It also implements the user's pause of all traffic. A session is one period online.
 */

import { errorMessage } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { sleep } from '../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { FileLock } from '../../host/system/file-lock.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import type { OnlineSession, SessionDeps } from './io.ts'
import { staysOnline } from './options.ts'
import { offline, paused, statusFile, statusFormat } from './shared-status.ts'
import type { UpdaterState } from './state.ts'
import type { CheckResult, UpdateOptions } from './types.ts'

const defaultTimeoutMs = 10 * SECOND
/** Delay before background work is retried after an error. */
const retryMs = MINUTE
const prefetchRetryMs = 10 * MINUTE
const pollMs = 100
/** How soon a call notices that another instance has paused. */
const pauseWatchMs = SECOND
/** After a pause: the time allowed for telling the peers, and for another instance to go offline. */
const holdMs = 2 * SECOND
const leaveMs = 10 * SECOND

/**
 * Lets one instance of the app be online at a time, since all share one identity. The others read
 * its results, and take over when it ends.
 */
export class Coordinator {
  /** Whether a check of this process has found any release on the channel. */
  hasSeenRelease = false
  readonly #deps: SessionDeps
  readonly #clock: Clock
  #isClosed = false
  /** Of the checks and downloads under way, which a pause or `close` aborts. */
  readonly #running = new Set<AbortController>()
  /** A call of `setPaused` that is not stored yet. It holds for this instance even on a full disk. */
  #choice: { readonly isPaused: boolean } | null = null
  /** Serializes going online and offline. */
  readonly #queue = new SerialQueue()
  readonly #calls = new Set<Promise<unknown>>()
  #online: { readonly session: OnlineSession; readonly lock: FileLock } | null = null
  /** Resolves to the error message, or null. */
  #download: Promise<string | null> | null = null
  #connectAtMs = 0
  #downloadAtMs = 0
  #prefetchAtMs = 0
  #ignoresPause = false

  constructor(deps: SessionDeps) {
    this.#deps = { ...deps, ignoresPause: () => this.#ignoresPause }
    this.#clock = deps.io.clock
  }

  isPaused(state: Pick<UpdaterState, 'isPaused'>): boolean {
    return !this.#ignoresPause && (this.#choice?.isPaused ?? state.isPaused === true)
  }

  /** After a pause, it returns once no instance is online. Throws if the choice cannot be stored. */
  async setPaused(isPaused: boolean): Promise<void> {
    const { store } = this.#deps
    const choice = (this.#choice = { isPaused })
    if (isPaused) this.#abortAll()
    else this.#connectAtMs = this.#downloadAtMs = 0
    try {
      await store.change((state) => ({ ...state, isPaused: isPaused || undefined }))
      if (this.#choice === choice) this.#choice = null
    } finally {
      // A later call may have resumed already.
      if (this.isPaused({ isPaused })) await this.#leave()
    }
    if (!isPaused) return
    const untilMs = this.#clock.steadyMs() + leaveMs
    const isOnline = (): Promise<boolean> =>
      store.locked(async () => this.isPaused(await store.read()) && store.isHeld('network'))
    while (this.#clock.steadyMs() < untilMs && (await isOnline())) {
      await this.#leave()
      await sleep(this.#clock, pollMs)
    }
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

  /** One `update` for an app that cannot start, and so cannot end a pause. The pause then goes on. */
  async updateDespitePause(options: UpdateOptions): Promise<void> {
    this.#ignoresPause = true
    try {
      await this.update(options)
    } finally {
      this.#ignoresPause = false
      if (await this.#readsPaused()) await this.#leave()
    }
  }

  /** One step of background work. A download continues after it returns. */
  async poll(state: UpdaterState): Promise<void> {
    if (this.isPaused(state)) return await this.#leave()
    if (this.#clock.steadyMs() < this.#connectAtMs) return
    try {
      await this.#call(async () => {
        const session = await this.#connect()
        if (session === null) return
        const result = await this.#withDeadline(MINUTE, (signal) => session.poll(state, signal))
        if (result.status === 'not-your-turn') this.#prefetch(session)
        if (result.status !== 'available' || (await this.#isInstalled(result.release))) return
        if (this.#download !== null || this.#clock.steadyMs() < this.#downloadAtMs) return
        const { release } = result
        void this.#withDeadline(Infinity, (signal) => this.#startDownload(session, release, signal))
      })
    } catch (error) {
      this.#connectAtMs = this.#clock.steadyMs() + retryMs
      throw error
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#stopCalls()
    await this.#disconnect()
  }

  #abortAll(): void {
    for (const controller of this.#running) controller.abort()
  }

  async #stopCalls(): Promise<void> {
    this.#abortAll()
    await Promise.allSettled(this.#calls)
    await this.#download
  }

  /** Goes offline for a pause, unless a call has begun since, which may follow a resume. */
  async #leave(): Promise<void> {
    if (this.#online === null) return
    await this.#stopCalls()
    await this.#queue.run(async () => {
      if (this.#calls.size > 0 || this.#download !== null) return
      const limit = new AbortController()
      const cancel = this.#clock.after(holdMs, () => limit.abort())
      await this.#online?.session.announceHold(limit.signal).catch(noop)
      cancel()
      await this.#closeSession()
    })
  }

  async #readsPaused(): Promise<boolean> {
    return this.isPaused(await this.#deps.store.read())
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
      while (!signal.aborted && !(await this.#readsPaused())) {
        const session = await this.#connect()
        if (session !== null) {
          const result = await session.check(signal)
          if (signal.aborted && (await this.#readsPaused())) return paused
          this.hasSeenRelease ||= result.status !== 'offline' && session.hasReleases()
          return result
        }
        const shared = await store.locked(() => store.readFile(statusFile, statusFormat))
        if (shared !== null && shared.status !== 'offline') return shared
        await sleep(this.#clock, pollMs)
      }
      return (await this.#readsPaused()) ? paused : offline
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

  /** Nobody waits for this download, so its errors are only logged. */
  #prefetch(session: OnlineSession): void {
    const release = session.upcoming
    if (release === null || this.#download !== null) return
    if (this.#clock.steadyMs() < this.#prefetchAtMs) return
    const run = async (signal: AbortSignal): Promise<null> => {
      try {
        await session.prefetch(release, signal)
      } catch (error) {
        this.#prefetchAtMs = this.#clock.steadyMs() + prefetchRetryMs
        if (!signal.aborted) this.#deps.store.log('updater.error', { text: errorMessage(error) })
      }
      this.#download = null
      return null
    }
    this.#download = this.#withDeadline(Infinity, run)
  }

  async #isInstalled({ id }: ReleaseInfo): Promise<boolean> {
    const { store } = this.#deps
    const { current, staged } = await store.locked(() => store.read())
    return current?.id === id || staged?.id === id
  }

  /** Null if another instance is online, and during a pause. */
  async #connect(): Promise<OnlineSession | null> {
    const { store } = this.#deps
    return await this.#queue.run(async () => {
      if (this.#isClosed) return null
      if (this.#online !== null) return this.#online.session
      const lock = await store.locked(async () => {
        if (store.isHeld('network') || (await this.#readsPaused())) return null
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
    await this.#queue.run(() => this.#closeSession())
  }

  async #closeSession(): Promise<void> {
    const online = this.#online
    this.#online = null
    try {
      await online?.session.close()
    } finally {
      online?.lock.close()
    }
  }

  /** The signal aborts after `limitMs`, at `close`, and at a pause by any instance. */
  async #withDeadline<T>(limitMs: number, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController()
    const cancel = this.#clock.after(limitMs, () => controller.abort())
    let cancelWatch = noop
    const watch = (): void => {
      cancelWatch = this.#clock.after(pauseWatchMs, () => {
        watch()
        this.#readsPaused().then((isPaused) => isPaused && controller.abort(), noop)
      })
    }
    watch()
    if (this.#isClosed || this.#choice?.isPaused === true) controller.abort()
    this.#running.add(controller)
    try {
      return await task(controller.signal)
    } finally {
      cancel()
      cancelWatch()
      this.#running.delete(controller)
    }
  }
}

export function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(errorMessage(error))
}
