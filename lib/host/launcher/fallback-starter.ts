import { readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { SpawnOrder } from './types.ts'
import type { Request } from './requests.ts'
import { readPointer } from './self-update/home-files.ts'
import { isSystemError } from '../system/system-errors.ts'
import type { ShutdownOptions } from './slot.ts'
import { decodeAppFile, encodeAppFile, type SavedApp } from './app-file.ts'
import { withFile } from '../system/files.ts'

/** How long to wait for a daemon to take control. */
const daemonWaitMs = 60_000
/** Consecutive daemon exits before the launcher starts the app itself. */
const daemonExitsMax = 3

export interface FallbackStarterDeps {
  readonly home: string
  readonly log: Log
  readonly start: (app: SavedApp) => Promise<void>
}

/**
 * Starts the last app if no daemon does, for example after a reboot with a damaged key. It starts
 * only the committed release, and only before any daemon has taken control.
 */
export class FallbackStarter {
  readonly #deps: FallbackStarterDeps
  readonly #path: string
  readonly #listens = new Map<string, Request>()
  #isDisabled = false
  #daemonExits = 0
  #timer: NodeJS.Timeout | null = null
  #written = ''
  readonly #queue = new SerialQueue()

  constructor(deps: FallbackStarterDeps) {
    this.#deps = deps
    this.#path = join(deps.home, 'run', 'app.json')
  }

  /** Gives a starting daemon one minute to take control. */
  wait(): void {
    this.#timer = setTimeout(() => void this.start(), daemonWaitMs).unref()
  }

  /** Counts an unexpected daemon exit. */
  onDaemonExit(): void {
    this.#daemonExits++
    if (this.#daemonExits >= daemonExitsMax) void this.start()
  }

  /** Called when a daemon takes control or the launcher stops. */
  disable(): void {
    this.#isDisabled = true
    if (this.#timer !== null) clearTimeout(this.#timer)
  }

  /** Starts the app at most once. False if there is none or a daemon is in control. */
  async start(): Promise<boolean> {
    if (this.#isDisabled) return false
    this.disable()
    const { home, log, start } = this.#deps
    // A file that is truncated, or was written by another version, counts as missing.
    const app = await readFile(this.#path, 'utf8')
      .then(decodeAppFile)
      .catch(() => null)
    const pointer = readPointer(home)
    const isInstalled = pointer?.release === app?.order.release && pointer?.gen === app?.order.gen
    if (app === null || pointer?.phase !== 'committed' || !isInstalled) return false
    log('no-daemon', { release: app.order.release, text: 'the launcher starts the app by itself' })
    await start(app)
    return true
  }

  listens(name: string, request: Request): void {
    this.#listens.set(name, request)
  }

  forgetListener(name: string): void {
    this.#listens.delete(name)
  }

  /** Saves the app in the background. */
  save(order: SpawnOrder, ending: ShutdownOptions): void {
    // A process first started in `wait` mode must restart live.
    const run = { ...order, ...(order.pass && { pass: { ...order.pass, mode: 'live' as const } }) }
    const text = encodeAppFile({ order: run, listens: [...this.#listens.values()], ending })
    if (text === this.#written) return
    this.#written = text
    this.#write(async () => await replace(this.#path, text))
  }

  /** Forgets a committed release that was stopped on purpose; only a daemon restarts it. */
  ended(release: string): void {
    const pointer = readPointer(this.#deps.home)
    if (pointer?.phase !== 'committed' || pointer.release !== release) return
    this.#written = ''
    this.#write(async () => await rm(this.#path, { force: true }))
  }

  #write(action: () => Promise<void>): void {
    this.#queue.run(action).catch((error: unknown) => {
      // Without the file, starting the app just needs a daemon.
      if (!isSystemError(error)) throw error
    })
  }
}

async function replace(path: string, text: string): Promise<void> {
  await withFile(`${path}.tmp`, 'w', async (file) => {
    await file.writeFile(text)
    await file.sync()
  })
  await rename(`${path}.tmp`, path)
}
