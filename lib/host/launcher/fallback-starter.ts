import type { Log } from '../../core/base/ports.ts'
import type { SavedApp } from './app-file.ts'
import type { SavedApps } from './saved-apps.ts'

/** How long to wait for a daemon to take control, and then for it to start the app. */
const daemonWaitMs = 60_000
/** Consecutive daemon exits before the launcher starts the app itself. */
const daemonExitsMax = 3
const retryMs = 5_000

export interface FallbackStarterDeps {
  readonly apps: Pick<SavedApps, 'installed'>
  readonly log: Log
  /** Opens the app's public addresses. */
  readonly listen: (app: SavedApp) => Promise<void>
  readonly start: (app: SavedApp) => Promise<void>
  /** Sends the traffic to the app, if a daemon has started it and has never routed any. */
  readonly serve: (app: SavedApp) => Promise<void>
}

/**
 * Starts the installed release if no daemon does, for example after a reboot with a damaged key or
 * a read-only disk. It starts nothing once a daemon has started the app, or has chosen not to.
 */
export class FallbackStarter {
  readonly #deps: FallbackStarterDeps
  #isDisabled = false
  #hasDaemon = false
  #daemonExits = 0
  #timer: NodeJS.Timeout | null = null
  #starting: Promise<boolean> | null = null
  #lastError = ''

  constructor(deps: FallbackStarterDeps) {
    this.#deps = deps
  }

  /** Gives a starting daemon one minute to take control. */
  wait(): void {
    this.#after(daemonWaitMs, () => void this.start())
  }

  /** A daemon that stays in control without starting the app has a reason, such as an era. */
  onHello(): void {
    this.#hasDaemon = true
    this.#after(daemonWaitMs, () => this.disable())
  }

  /** Counts an unexpected daemon exit. */
  onDaemonExit(): void {
    if (this.#hasDaemon) this.wait()
    this.#hasDaemon = false
    this.#daemonExits++
    if (this.#daemonExits >= daemonExitsMax) void this.start()
  }

  /** Called when the app is started or the launcher stops. */
  disable(): void {
    this.#isDisabled = true
    if (this.#timer !== null) clearTimeout(this.#timer)
  }

  /** Call it when no daemon is in control. False if there is no app that it may start. */
  async start(): Promise<boolean> {
    this.#hasDaemon = false
    this.#starting ??= this.#start().finally(() => (this.#starting = null))
    return await this.#starting
  }

  async #start(): Promise<boolean> {
    const { apps, log, listen, start, serve } = this.#deps
    const wasDisabled = this.#isDisabled
    const app = await apps.installed()
    if (app === null) return false
    if (wasDisabled) {
      if (!this.#hasDaemon) await serve(app)
      return false
    }
    const { release } = app.order
    if (this.#lastError === '')
      log('no-daemon', { release, text: 'the launcher starts the app by itself' })
    try {
      await listen(app)
      if (this.#isDisabled || this.#hasDaemon) return true
      await start(app)
      this.disable()
    } catch (error) {
      if (!(error instanceof Error)) throw error
      if (error.message !== this.#lastError) log('not-started', { release, message: error.message })
      this.#lastError = error.message
      if (!this.#hasDaemon) this.#after(retryMs, () => void this.start())
    }
    return true
  }

  #after(delayMs: number, action: () => void): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    if (!this.#isDisabled) this.#timer = setTimeout(action, delayMs).unref()
  }
}
