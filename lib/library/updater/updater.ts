/**
 * Implements the public `Updater`. At start it judges how earlier runs ended, and selects a version: a staged
 * (downloaded) update, the current one, or the bundled one that the installer shipped. A new version is on
 * trial until the app calls `confirm`, and is rolled back if it fails. Instances share one folder.
 */

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { assert } from '../../core/base/assert.ts'
import { errorMessage, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { sleep } from '../../core/base/sleep.ts'
import { isOlderRelease } from '../../core/base/version-order.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { FileLock } from '../../host/system/file-lock.ts'
import { EventStream } from '../subscribe/event-stream.ts'
import { failureMessage } from '../subscribe/failure-notes.ts'
import type { FailureCause, Notices } from '../subscribe/subscribe-types.ts'
import { Coordinator, toError } from './coordinator.ts'
import { failureAfter, isMeantToStayUp } from './exit-loop.ts'
import type { UpdaterIo } from './io.ts'
import { MetricRecorder } from './metric-recorder.ts'
import { checkUpdateOptions, staysOnline } from './options.ts'
import { RunWatch } from './run-watch.ts'
import { otherInstances, settleRuns } from './runs.ts'
import { offline } from './shared-status.ts'
import {
  afterConfirm,
  afterFailure,
  afterInstaller,
  afterSecondCopy,
  afterSkip,
  afterStart,
  hasWayBack,
  isFailing,
  lastConfirmed,
  needsRepair,
  noticeSubject,
  offeredUpdate,
  type Failure,
  type StoredVersion,
  type UpdaterState
} from './state.ts'
import type {
  CheckResult,
  NoticeEvent,
  UpdateOptions,
  Updater,
  UpdaterEvent,
  UpdaterOptions,
  Version
} from './types.ts'
import { uniqueName } from './unique-name.ts'
import { isFolderProblem, type VersionStore } from './version-store.ts'

type Event = UpdaterEvent | NoticeEvent

const pollMs = SECOND
const exitLoopText = 'it kept exiting with an error, and the previous version has stayed up'
/** The wait for a first install. A join string that names no version of the keys causes a minute's delay. */
const firstInstallMs = 1.5 * MINUTE

/** One instance's view of the shared folder: the version it runs, and that version's trial. */
export class AppUpdater implements Updater {
  readonly #io: UpdaterIo
  readonly #store: VersionStore
  readonly #options: UpdaterOptions
  readonly #coordinator: Coordinator
  readonly #metrics: MetricRecorder
  readonly #run: RunWatch
  readonly #events = new EventStream<Event>()
  readonly #closed = new AbortController()
  readonly #errorListeners = new Set<unknown>()
  #current: Version | null = null
  #next: Version | null = null
  #notices: Notices = {}
  /** As last read from the shared state. */
  #isPaused = false
  /** The path of the version in the last `update` event. */
  #announced: string | null = null
  #rollbackTime = { atMs: 0, steadyMs: 0 }
  #locks: VersionLocks = {}
  /** Whether the version was confirmed before this run, so that `confirm` has nothing to store. */
  #wasConfirmed = false
  /** The errors with which a problem of the folder has kept `apply` from switching. */
  readonly #switchErrors = new WeakSet<Error>()
  #lastError: Error | null = null
  /** The message with which the last background step failed. */
  #lastPollError: string | null = null
  /** Kept for the first `error` listener, which cannot be added before the start. */
  #startError: Error | null = null
  #background: Promise<void> | null = null
  #closing: Promise<void> | null = null
  #restarting: Promise<void> | null = null

  constructor(io: UpdaterIo, store: VersionStore, options: UpdaterOptions) {
    this.#io = io
    this.#store = store
    this.#options = options
    this.#coordinator = new Coordinator({ io, store, options, emit: (event) => this.#emit(event) })
    this.#metrics = new MetricRecorder(io, store, this.#report)
    this.#run = new RunWatch({ io, store, options }, () => this.#metrics.flushAtExit())
    const close = (): void => void this.close().catch(this.#report)
    options.signal?.addEventListener('abort', close, { signal: this.#closed.signal })
  }

  async open(): Promise<void> {
    const { signal, paused } = this.#options
    signal?.throwIfAborted()
    try {
      if (paused !== undefined) await this.#coordinator.setPaused(paused)
      await this.#start()
    } catch (error) {
      if (!isFolderProblem(error)) throw error
      await this.#startWithoutWriting(error)
    }
    if (staysOnline(this.#options)) this.#background = this.#runInBackground()
  }

  async #start(): Promise<void> {
    const store = this.#store
    const obstacle = await store.locked(async () => {
      const settled = await settleRuns(this.#io, store, this.#options)
      let state = afterInstaller(settled, this.#options)
      const isEmpty = this.#toVersion(state.staged ?? state.current) === null
      // Without a version, no app could ever end a stored pause.
      if (isEmpty && this.#options.paused !== true) state = { ...state, isPaused: undefined }
      await store.write(settled, state)
      this.#warnOfDowngrade(settled.bundled, state)
      if (isEmpty) return 'empty'
      // In detached mode, a separate process looks for the fix, so that the user need not wait.
      const isStuck = isFailing(state) && this.#options.background !== 'detached'
      if (needsRepair(state) || (isStuck && state.staged === null))
        return this.#isStranded(state) ? 'stranded' : 'broken'
      await this.#select(state)
      return null
    })
    if (obstacle === null) return
    if (obstacle === 'empty') await this.#installFirst()
    else {
      const method = obstacle === 'stranded' ? 'updateDespitePause' : 'update'
      await this.#coordinator[method]({ downloadMs: MINUTE }).catch(this.#report)
    }
    await this.apply()
  }

  /** Whether only an update can make the app run again. A command-line tool's error exits do not count. */
  #isStranded(state: UpdaterState): boolean {
    const isDown = needsRepair(state) || isMeantToStayUp(state, staysOnline(this.#options))
    return isDown && !hasWayBack(state, this.#options.bundled !== undefined)
  }

  /** The files of the newer bundled version are gone, so only an update can bring it back. */
  #warnOfDowngrade(
    before: string | undefined,
    { bundled = '', current, staged }: UpdaterState
  ): void {
    if (before === undefined || (current ?? staged) !== null) return
    if (!isOlderRelease({ label: bundled, channel: this.#options.channel }, before)) return
    const text = `an installer has replaced version "${before}" with the older "${bundled}"`
    this.#report(new OtaError('USAGE', text))
  }

  /**
   * Starts from a folder that cannot be written. It prefers a confirmed version: a failure could not be
   * recorded.
   */
  async #startWithoutWriting(problem: OtaError): Promise<void> {
    const state = await this.#store.read().catch((error: unknown) => {
      if (!isFolderProblem(error)) throw error
      return null
    })
    const known = state && afterInstaller(state, this.#options)
    const version =
      this.#toVersion(known && lastConfirmed(known)) ??
      this.#toVersion(known?.current ?? known?.staged ?? null)
    if (version === null) throw problem
    this.#current = version
    this.#wasConfirmed = true
    if (known !== null) this.#updateNotices(known)
    this.#isPaused = known?.isPaused === true
    const { code, facts, message, hint } = this.#store.owner.explain(problem)
    const text = `updates are not possible: ${message}`
    const error = new OtaError(code, text, {
      cause: problem,
      facts,
      ...(hint !== null && { hint })
    })
    this.#lastPollError = problem.message
    this.#startError = error
    // Such a tool was installed read-only on purpose, and would print the warning with every command.
    const isIntended = facts['errno'] === 'EROFS' && this.#options.background === 'detached'
    if (isIntended) this.#lastError = error
    this.#report(error)
  }

  get current(): Version {
    assert(this.#current !== null, 'a version is selected')
    return this.#current
  }

  get next(): Version | null {
    return this.#next
  }

  get paused(): boolean {
    return this.#coordinator.isPaused({ isPaused: this.#isPaused })
  }

  notices(): Notices {
    return this.#notices
  }

  onNotice(listener: (event: NoticeEvent) => void): () => void {
    return this.on('notice', listener)
  }

  url(file: string): string {
    this.#run.load()
    return pathToFileURL(join(this.current.path, file)).href
  }

  async confirm(): Promise<void> {
    this.#requireOpen()
    this.#run.confirm()
    if (this.#wasConfirmed || this.#run.hasCrashed) return
    const { id } = this.current
    try {
      const nowMs = this.#io.clock.wallMs()
      this.#observe(await this.#store.change((state) => afterConfirm(state, id, nowMs)))
      await this.#store.cleanUp()
    } catch (error) {
      if (!isFolderProblem(error)) throw error
      this.#report(error)
    }
  }

  async fail(cause: FailureCause = 'health', message?: unknown): Promise<void> {
    this.#requireOpen()
    if (!['crash', 'health', 'migration'].includes(cause)) {
      throw new OtaError('USAGE', `the cause must be crash, health or migration, found "${cause}"`)
    }
    const { id } = this.current
    this.#run.load()
    const isSecondCopy = this.#run.isSecondCopy()
    const state = await this.#store.change((stored) => {
      if (id === null || stored.current?.id !== id) return stored
      const failure = { release: id, cause, message: failureMessage(message) }
      if (!isSecondCopy) return this.#fail(stored, failure)
      const isInUse = otherInstances(this.#io, this.#store).includes(id)
      return isInUse ? stored : afterSecondCopy(stored, this.#options.bundled !== undefined)
    })
    this.#wasConfirmed = false
    this.#observe(state)
  }

  async apply(): Promise<boolean> {
    const store = this.#store
    try {
      return await store.locked(
        async () => await this.#select(await settleRuns(this.#io, store, this.#options))
      )
    } catch (error) {
      if (isFolderProblem(error)) this.#switchErrors.add(error)
      throw error
    }
  }

  async restart(): Promise<void> {
    this.#restarting ??= this.#restart()
    await this.#restarting
  }

  async #restart(): Promise<void> {
    this.#requireOpen()
    this.#run.restart()
    await this.close()
    await (this.#options.relaunch ?? this.#io.relaunch)()
  }

  async pause(): Promise<void> {
    await this.#setPaused(true)
  }

  async resume(): Promise<void> {
    await this.#setPaused(false)
  }

  async #setPaused(isPaused: boolean): Promise<void> {
    this.#requireOpen()
    this.#isPaused = isPaused
    await this.#coordinator.setPaused(isPaused).catch((error: unknown) => {
      if (!isFolderProblem(error)) throw error
      this.#report(error)
    })
  }

  async skip(id = this.#next?.id ?? null): Promise<boolean> {
    this.#requireOpen()
    if (id === null) return false
    if (typeof id !== 'string') throw new OtaError('USAGE', 'skip needs the id of a release')
    fromZ32(id)
    let isSkipped = false
    const state = await this.#store.change((stored) => {
      this.#updateNotices(stored)
      isSkipped = this.#notices.required === undefined && stored.current?.id !== id
      return isSkipped ? afterSkip(stored, id) : stored
    })
    this.#observe(state)
    return isSkipped
  }

  async unskip(): Promise<void> {
    this.#requireOpen()
    await this.#store.change((state) => ({ ...state, skipped: undefined }))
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

  on<T extends Event['tag']>(
    tag: T,
    listener: (event: Extract<Event, { readonly tag: T }>) => void
  ): () => void {
    const remove = this.#events.on(tag, (event) => {
      const result: unknown = listener(event)
      if (tag === 'update' && result instanceof Promise) void result.catch(this.#onListenerError)
    })
    if (tag === 'error') {
      this.#errorListeners.add(remove)
      const error = this.#startError
      this.#startError = null
      if (error !== null) queueMicrotask(() => this.#events.emit({ tag: 'error', error }))
    }
    if (tag === 'notice') {
      queueMicrotask(() => {
        if (Object.keys(this.#notices).length > 0) this.#emit({ tag: 'notice', ...this.#notices })
      })
    }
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

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #close(): Promise<void> {
    this.#closed.abort()
    try {
      await this.#metrics.flush()
      await this.#coordinator.close()
      await this.#background
      // The detached process cleans up, and a folder that cannot be written has been reported.
      if (this.#options.background !== 'detached')
        await this.#store.cleanUp().catch(this.#run.isRecorded ? this.#report : noop)
    } finally {
      this.#run.close()
      release(this.#locks)
      this.#events.end()
    }
  }

  async #ask(method: 'check' | 'update', options: UpdateOptions): Promise<CheckResult> {
    this.#requireOpen()
    checkUpdateOptions(options)
    await this.#metrics.flush()
    try {
      const result = await this.#coordinator[method](options)
      await this.#refresh()
      return { ...result, ...this.#notices }
    } catch (error) {
      if (!isFolderProblem(error)) throw error
      this.#report(error)
      return { ...offline, reason: this.#store.owner.explain(error).message }
    }
  }

  async #installFirst(): Promise<void> {
    const untilMs = this.#io.clock.steadyMs() + (this.#options.timeoutMs ?? firstInstallMs)
    for (;;) {
      const timeoutMs = Math.max(5 * SECOND, untilMs - this.#io.clock.steadyMs())
      const { status, reason } = await this.#coordinator.update({
        timeoutMs: this.#options.timeoutMs ?? timeoutMs
      })
      const { current, staged } = await this.#store.locked(() => this.#store.read())
      if ((current ?? staged) !== null) return
      const leftMs = untilMs - this.#io.clock.steadyMs()
      // The first release of a channel may be about to arrive.
      const isEmpty = this.#lastError === null && !this.#coordinator.hasSeenRelease
      const isAwaited = status === 'up-to-date' ? isEmpty : status === 'not-your-turn'
      if (!isAwaited || leftMs <= 0) {
        const code = status === 'offline' ? 'NO_PEERS' : 'NOTHING_PERMITTED'
        const hint = 'try again while a release is being seeded, or ship one as "bundled"'
        throw this.#lastError ?? new OtaError(code, `no version is installed: ${reason}`, { hint })
      }
      await sleep(this.#io.clock, Math.min(leftMs, 5 * SECOND), this.#closed.signal)
      this.#closed.signal.throwIfAborted()
    }
  }

  /** Switches this instance to the version it should run, or returns false. Needs the store's lock. */
  async #select(before: UpdaterState): Promise<boolean> {
    const store = this.#store
    this.#requireOpen()
    const update = offeredUpdate(before, this.#run.isSecondCopy)
    const after = afterStart(before, update)
    const selected = after.current
    if (this.#current !== null && update === null && this.#isCurrent(selected)) return false
    const version = this.#toVersion(selected)
    if (version === null) throw new OtaError('NOTHING_PERMITTED', 'no version is installed')
    const locks: VersionLocks = {}
    try {
      // Before the write, which begins a trial that the next start would otherwise take for a crash.
      if (selected !== null) locks.use = await store.hold(selected.id)
      if (selected?.confirmedMs === null && after.starts === 1)
        locks.trial = await store.hold(`${selected.id}.trial`)
      await this.#run.begin(after, () => store.write(before, after))
    } catch (error) {
      release(locks)
      throw error
    }
    release(this.#locks)
    this.#locks = locks
    const target = version.id === null ? version.path : join('versions', version.id)
    await this.#io.link(store.path('current'), target).catch((error: unknown) => {
      store.log('updater.link-failed', { text: errorMessage(error) })
    })
    this.#current = version
    this.#wasConfirmed = selected?.confirmedMs !== null
    this.#next = null
    this.#announced = null
    this.#isPaused = after.isPaused === true
    this.#updateNotices(after)
    return true
  }

  #fail(state: UpdaterState, draft: Omit<Failure, 'id'>): UpdaterState {
    this.#store.log('updater.failed', { release: draft.release, cause: draft.cause })
    return afterFailure(state, { id: uniqueName(), ...draft }, this.#options.bundled !== undefined)
  }

  async #runInBackground(): Promise<void> {
    const { signal } = this.#closed
    while (!signal.aborted) {
      try {
        await this.#coordinator.poll(await this.#refresh())
        this.#lastPollError = null
      } catch (error) {
        // A folder that cannot be used would otherwise be reported every second.
        const text = errorMessage(error)
        if (text !== this.#lastPollError) this.#report(error)
        this.#lastPollError = text
      }
      await sleep(this.#io.clock, pollMs, signal)
    }
  }

  async #refresh(): Promise<UpdaterState> {
    return await this.#store.locked(async () => {
      const stored = await this.#store.read()
      const state = this.#withSuspectJudged(stored)
      await this.#store.write(stored, state)
      this.#observe(state)
      return state
    })
  }

  #withSuspectJudged(state: UpdaterState): UpdaterState {
    const failure = this.#isCurrent(state.current) && failureAfter(state, this.#run.stayedUpMs)
    return failure ? this.#fail(state, { ...failure, message: exitLoopText }) : state
  }

  #isRollbackDue(atMs: number): boolean {
    // Converted once, so that setting the clock does not change the delay.
    if (atMs !== this.#rollbackTime.atMs) {
      this.#rollbackTime = {
        atMs,
        steadyMs: this.#io.clock.steadyMs() + atMs - this.#io.clock.wallMs()
      }
    }
    return this.#io.clock.steadyMs() >= this.#rollbackTime.steadyMs
  }

  /** Updates `next` from the shared state, and announces it once. */
  #observe(state: UpdaterState): void {
    if (state.current?.confirmedMs !== null || !this.#isCurrent(state.current)) {
      this.#locks.trial?.close()
    }
    this.#isPaused = state.isPaused === true
    const target = offeredUpdate(state, this.#run.isSecondCopy) ?? state.current
    const isRunning = this.#isCurrent(target?.hasSameFiles === true ? state.current : target)
    const version = isRunning ? null : this.#toVersion(target)
    this.#next = version
    this.#updateNotices(state)
    if (version === null) this.#announced = null
    if (version === null || version.path === this.#announced) return
    const rollback = state.staged === null && state.rollback?.from === this.current.id
    if (rollback && !this.#isRollbackDue(state.rollback?.atMs ?? 0)) return
    this.#announced = version.path
    const { required } = this.#notices
    this.#emit({ tag: 'update', version, rollback, ...(required && { required }) })
  }

  /** The stored notices are about the shared version, which this instance may have yet to switch to. */
  #updateNotices({ current, notices, rollback }: UpdaterState): void {
    const { subject, ...stored } = notices ?? {}
    const { id } = this.current
    let known: Notices = subject === noticeSubject(id, this.#options) ? stored : {}
    if (!this.#isCurrent(current)) known = { ...this.#notices, ...known }
    const isRolledBack = id !== null && rollback?.from === id && !this.#isCurrent(current)
    if (isRolledBack) known = { ...known, required: 'rollback' }
    if (JSON.stringify(known) === JSON.stringify(this.#notices)) return
    this.#notices = known
    this.#emit({ tag: 'notice', ...known })
  }

  #isCurrent(stored: StoredVersion | null): boolean {
    return (stored?.id ?? null) === this.current.id
  }

  #toVersion(stored: StoredVersion | null): Version | null {
    const { bundled, version = '' } = this.#options
    if (stored === null)
      return bundled === undefined ? null : { id: null, label: version, path: bundled }
    const { id, label, notes, passedOver } = stored
    return {
      id,
      label,
      path: this.#store.path('versions', id),
      ...(notes && { notes }),
      ...(passedOver && { passedOver })
    }
  }

  readonly #report = (error: unknown): void => this.#emit({ tag: 'error', error: toError(error) })

  /** A rejected listener ends the process, and a full disk is no reason for that. */
  readonly #onListenerError = (error: unknown): void => {
    if (!(error instanceof Error && this.#switchErrors.has(error))) throw error
    // The next check announces the update again.
    this.#announced = null
    this.#report(error)
  }

  #emit(given: Event): void {
    const event =
      given.tag === 'error' ? { ...given, error: this.#store.owner.explain(given.error) } : given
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

interface VersionLocks {
  use?: FileLock
  /** Held by the instance that began a trial. Once it is free, the trial is over. */
  trial?: FileLock
}

function release({ use, trial }: VersionLocks): void {
  trial?.close()
  use?.close()
}
