import { randomUUID } from 'node:crypto'
import { join, dirname, isAbsolute, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { readlink, rename, symlink, unlink } from 'node:fs/promises'
import { assert } from '../../core/base/assert.ts'
import { errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { FileLock } from '../../host/system/file-lock.ts'
import { nullIfMissing } from '../../host/system/disk.ts'
import { advanceFileTimes } from '../../host/system/file-times.ts'
import { EventStream } from '../subscribe/event-stream.ts'
import type { FailureCause } from '../subscribe/subscribe-types.ts'
import { Coordinator, toError } from './coordinator.ts'
import { MetricRecorder } from './metric-recorder.ts'
import { checkTimeouts } from './options.ts'
import {
  afterConfirm,
  afterFailure,
  afterStart,
  lastConfirmed,
  needsRepair,
  type StoredVersion,
  type UpdaterState
} from './state.ts'
import type {
  CheckResult,
  UpdateOptions,
  Updater,
  UpdaterEvent,
  UpdaterOptions,
  Version
} from './types.ts'
import type { VersionStore } from './version-store.ts'

const pollMs = SECOND
/** Longer than the minute that a join string without a checkpoint needs. */
const firstInstallMs = 1.5 * MINUTE

/** One instance's view of the shared folder: the version it runs, and that version's trial. */
export class AppUpdater implements Updater {
  readonly #store: VersionStore
  readonly #options: UpdaterOptions
  readonly #coordinator: Coordinator
  readonly #metrics: MetricRecorder
  readonly #events = new EventStream<UpdaterEvent>()
  readonly #closed = new AbortController()
  readonly #errorListeners = new Set<unknown>()
  #current: Version | null = null
  #next: Version | null = null
  /** The path of the version in the last `update` event. */
  #announced: string | null = null
  #rollbackTime = { atMs: 0, steadyMs: 0 }
  #useLock: FileLock | null = null
  /** Held by the instance that began a trial. Once it is free, the trial is over. */
  #trialLock: FileLock | null = null
  #lastError: Error | null = null
  #background: Promise<void> | null = null
  #closing: Promise<void> | null = null

  constructor(store: VersionStore, options: UpdaterOptions) {
    this.#store = store
    this.#options = options
    this.#coordinator = new Coordinator({ store, options, emit: (event) => this.#emit(event) })
    this.#metrics = new MetricRecorder(store, this.#report)
    const close = (): void => void this.close().catch(this.#report)
    options.signal?.addEventListener('abort', close, { signal: this.#closed.signal })
  }

  async open(): Promise<void> {
    this.#options.signal?.throwIfAborted()
    const state = await this.#tryChange((stored) => this.#endAbandonedTrial(stored))
    if (this.#toVersion(state.staged ?? state.current) === null) await this.#installFirst()
    else if (needsRepair(state)) {
      await this.#coordinator.update({ downloadMs: MINUTE }).catch(this.#report)
    }
    await this.#select()
    if (this.#options.background !== false) this.#background = this.#runInBackground()
  }

  get current(): Version {
    assert(this.#current !== null, 'a version is selected')
    return this.#current
  }

  get next(): Version | null {
    return this.#next
  }

  url(file: string): string {
    return pathToFileURL(join(this.current.path, file)).href
  }

  async confirm(): Promise<void> {
    this.#requireOpen()
    const { id } = this.current
    this.#observe(await this.#tryChange((state) => afterConfirm(state, id, Date.now())))
    await this.#store.cleanUp().catch(this.#report)
  }

  async fail(cause: FailureCause = 'health'): Promise<void> {
    this.#requireOpen()
    if (!['crash', 'health', 'migration'].includes(cause)) {
      throw new OtaError('USAGE', `the cause must be crash, health or migration, found "${cause}"`)
    }
    const { id } = this.current
    const state = await this.#store.change((stored) =>
      stored.current?.id === id ? this.#failCurrent(stored, cause) : stored
    )
    this.#observe(state)
  }

  async apply(): Promise<boolean> {
    return await this.#select()
  }

  metric(name: string, value: number): void {
    if (!this.#closed.signal.aborted) this.#metrics.add(this.current.id, name, value)
  }

  async check(options: UpdateOptions = {}): Promise<CheckResult> {
    return await this.#ask('check', options)
  }

  async update(options: UpdateOptions = {}): Promise<CheckResult> {
    return await this.#ask('update', options)
  }

  on<T extends UpdaterEvent['tag']>(
    tag: T,
    listener: (event: Extract<UpdaterEvent, { readonly tag: T }>) => void
  ): () => void {
    const remove = this.#events.on(tag, listener)
    if (tag === 'error') this.#errorListeners.add(remove)
    // An update may have been staged while the app was starting.
    if (tag === 'update') this.#announced = null
    return () => {
      this.#errorListeners.delete(remove)
      remove()
    }
  }

  async close(): Promise<void> {
    this.#closing ??= this.#close()
    await this.#closing
  }

  async #close(): Promise<void> {
    this.#closed.abort()
    try {
      await this.#metrics.flush()
      await this.#coordinator.close()
      await this.#background
      await this.#store.cleanUp().catch(this.#report)
    } finally {
      this.#trialLock?.close()
      this.#useLock?.close()
      this.#events.end()
    }
  }

  async #ask(method: 'check' | 'update', options: UpdateOptions): Promise<CheckResult> {
    this.#requireOpen()
    checkTimeouts(options)
    await this.#metrics.flush()
    const result = await this.#coordinator[method](options)
    await this.#refresh()
    return result
  }

  async #installFirst(): Promise<void> {
    const untilMs = performance.now() + (this.#options.timeoutMs ?? firstInstallMs)
    for (;;) {
      const timeoutMs = Math.max(5 * SECOND, untilMs - performance.now())
      const { status, reason } = await this.#coordinator.update({
        timeoutMs: this.#options.timeoutMs ?? timeoutMs
      })
      const { current, staged } = await this.#store.locked(() => this.#store.read())
      if ((current ?? staged) !== null) return
      if (status !== 'not-your-turn' || performance.now() > untilMs) {
        const code = status === 'offline' ? 'NO_PEERS' : 'NOTHING_PERMITTED'
        const hint = 'try again while a release is being seeded, or ship one as "bundled"'
        throw this.#lastError ?? new OtaError(code, `no version is installed: ${reason}`, { hint })
      }
      await delay(5 * SECOND, undefined, { signal: this.#closed.signal })
    }
  }

  /** Switches this instance to the version it should run. Returns false if it already runs it. */
  async #select(): Promise<boolean> {
    const store = this.#store
    return await store.locked(async () => {
      this.#requireOpen()
      const stored = await store.read()
      const before = await this.#endAbandonedTrial(stored)
      const after = afterStart(before)
      let selected = after.current
      if (this.#current !== null && before.staged === null && this.#isCurrent(selected))
        return false
      try {
        await store.write(stored, after)
      } catch (error) {
        // A full disk must not stop the app, but a trial that cannot be recorded is unsafe.
        if (!isOtaError(error, 'NO_SPACE') || this.#current !== null) throw error
        selected = lastConfirmed(before)
        if (this.#toVersion(selected) === null) throw error
      }
      const version = this.#toVersion(selected)
      if (version === null) throw new OtaError('NOTHING_PERMITTED', 'no version is installed')
      this.#useLock?.close()
      this.#trialLock?.close()
      if (selected !== null) this.#useLock = await store.hold(selected.id)
      if (selected?.confirmedMs === null && after.starts === 1) {
        this.#trialLock = await store.hold(`${selected.id}.trial`)
      }
      const target = version.id === null ? version.path : join('versions', version.id)
      await updateLink(store.path('current'), target).catch((error: unknown) => {
        store.log('updater.link-failed', { text: errorMessage(error) })
      })
      this.#current = version
      this.#next = null
      this.#announced = null
      return true
    })
  }

  async #endAbandonedTrial(state: UpdaterState): Promise<UpdaterState> {
    const { current, starts } = state
    if (current?.confirmedMs !== null || starts === 0) return state
    const isUnderWay = await this.#store.isHeld(`${current.id}.trial`)
    return isUnderWay ? state : this.#failCurrent(state, 'crash')
  }

  #failCurrent(state: UpdaterState, cause: FailureCause): UpdaterState {
    if (state.current === null) return state
    const failure = { id: randomUUID(), release: state.current.id, cause }
    this.#store.log('updater.failed', { release: failure.release, cause })
    return afterFailure(state, failure, this.#options.bundled !== undefined)
  }

  /** On a full disk, reports the error and returns the unchanged state. */
  async #tryChange(transition: Parameters<VersionStore['change']>[0]): Promise<UpdaterState> {
    try {
      return await this.#store.change(transition)
    } catch (error) {
      if (!isOtaError(error, 'NO_SPACE')) throw error
      this.#report(error)
      return await this.#store.locked(() => this.#store.read())
    }
  }

  async #runInBackground(): Promise<void> {
    const { signal } = this.#closed
    while (!signal.aborted) {
      try {
        await this.#coordinator.poll(await this.#refresh())
      } catch (error) {
        this.#report(error)
      }
      await delay(pollMs, undefined, { signal }).catch(noop)
    }
  }

  async #refresh(): Promise<UpdaterState> {
    return await this.#store.locked(async () => {
      const state = await this.#store.read()
      this.#observe(state)
      return state
    })
  }

  #isRollbackDue(atMs: number): boolean {
    // Converted once, so that setting the clock does not change the delay.
    if (atMs !== this.#rollbackTime.atMs) {
      this.#rollbackTime = { atMs, steadyMs: performance.now() + atMs - Date.now() }
    }
    return performance.now() >= this.#rollbackTime.steadyMs
  }

  /** Updates `next` from the shared state, and announces it once. */
  #observe(state: UpdaterState): void {
    if (state.current?.confirmedMs !== null || !this.#isCurrent(state.current)) {
      this.#trialLock?.close()
    }
    const target = state.staged ?? state.current
    const version = this.#isCurrent(target) ? null : this.#toVersion(target)
    this.#next = version
    if (version === null) this.#announced = null
    if (version === null || version.path === this.#announced) return
    const rollback = state.staged === null && state.rollback?.from === this.current.id
    if (rollback && !this.#isRollbackDue(state.rollback?.atMs ?? 0)) return
    this.#announced = version.path
    this.#emit({ tag: 'update', version, rollback })
  }

  #isCurrent(stored: StoredVersion | null): boolean {
    return (stored?.id ?? null) === this.current.id
  }

  #toVersion(stored: StoredVersion | null): Version | null {
    const { bundled, version = '' } = this.#options
    if (stored === null)
      return bundled === undefined ? null : { id: null, label: version, path: bundled }
    return { id: stored.id, label: stored.label, path: this.#store.path('versions', stored.id) }
  }

  readonly #report = (error: unknown): void => this.#emit({ tag: 'error', error: toError(error) })

  #emit(event: UpdaterEvent): void {
    if (event.tag === 'error') {
      const text = event.error.message
      const isHandled = this.#errorListeners.size > 0 || this.#options.log !== undefined
      if (!isHandled && text !== this.#lastError?.message) {
        process.emitWarning(text, { code: 'UPSWELL_UPDATE_FAILED' })
      }
      this.#lastError = event.error
      this.#store.log('updater.error', { text })
    }
    this.#events.emit(event)
  }

  #requireOpen(): void {
    if (this.#closed.signal.aborted) throw new OtaError('USAGE', 'the updater is closed')
  }
}

/**
 * Points `link` at `target`, for other programs; the updater never reads it. Windows gets a
 * junction, which needs no privilege but cannot be replaced atomically. Throws a system error if
 * links are unsupported or `link` is something else.
 */
export async function updateLink(link: string, target: string): Promise<void> {
  const absolute = (path: string): string => resolve(dirname(link), path)
  const existing = await nullIfMissing(readlink(link))
  if (existing !== null && absolute(existing) === absolute(target)) return
  const temporary = `${link}.tmp`
  await nullIfMissing(unlink(temporary))
  await symlink(target, temporary, 'junction')
  if (process.platform === 'win32' && existing !== null) await unlink(link)
  await rename(temporary, link)
  // An absolute target is the app's own installation.
  if (existing !== null && !isAbsolute(target))
    await advanceFileTimes(absolute(target), absolute(existing))
}
