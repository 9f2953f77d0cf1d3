/**
 * Passes metric values from every running instance of an app to the one instance that is online and analyses
 * them. Each sums its values over a window of a few seconds, and appends that to a shared file, the spool.
 */

import { toText } from '../../core/base/bytes.ts'
import { SECOND } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import {
  defaultWindowMs,
  OpenWindow,
  type MetricWindow,
  type Readings
} from '../subscribe/metrics/window.ts'
import type { UpdaterIo } from './io.ts'
import type { VersionStore } from './version-store.ts'

/** Windows that the online instance has yet to analyse, and the length it wants them to have. */
interface Spool {
  readonly windowMs: number
  readonly windows: readonly MetricWindow[]
}

const spoolFile = 'metrics.json'
const emptySpool: Spool = { windowMs: defaultWindowMs, windows: [] }
/** One window per line, from processes that exited without `close`. */
const exitFile = 'metrics.log'
const windowsMax = 256

const readingsFormat = json.object<Readings>({
  name: ['name', json.string],
  count: ['count', json.count],
  sum: ['sum', json.number],
  sumOfSquares: ['sumOfSquares', json.number],
  cells: ['cells', json.array(json.tuple(json.count, json.count))]
})
const windowFormat = json.object<MetricWindow>({
  release: ['release', json.nullable(json.string)],
  atMs: ['atMs', json.number],
  readings: ['readings', json.array(readingsFormat)]
})
const spoolFormat = json.object<Spool>(
  { windowMs: ['windowMs', json.count], windows: ['windows', json.array(windowFormat)] },
  { v: 1 }
)

/** The windows that running instances have ended since `clearSpool` was last called. */
export async function spooledWindows(store: VersionStore): Promise<readonly MetricWindow[]> {
  return (await store.readFile(spoolFile, spoolFormat))?.windows ?? []
}

/** Also tells the instances how long their windows should be. Call with the store locked. */
export async function clearSpool(store: VersionStore, windowMs: number): Promise<void> {
  await store.writeFile(spoolFile, spoolFormat, { windowMs, windows: [] })
}

/** Removes and returns the windows that exiting processes have left. Call with the store locked. */
export async function takeExitWindows(store: VersionStore): Promise<readonly MetricWindow[]> {
  const path = store.path(exitFile)
  const bytes = await store.disk.read(path)
  if (bytes === null) return []
  await store.disk.remove(path)
  const lines = toText(bytes).split('\n').slice(-windowsMax)
  return lines.flatMap((line) => json.parseOr(windowFormat, line, () => []))
}

/** Aggregates one instance's readings and appends them to the shared spool. */
export class MetricRecorder {
  readonly #io: UpdaterIo
  readonly #store: VersionStore
  readonly #onError: (error: unknown) => void
  readonly #window: OpenWindow
  #release: string | null = null
  #windowMs = SECOND
  #cancelTimer: (() => void) | null = null

  constructor(io: UpdaterIo, store: VersionStore, onError: (error: unknown) => void) {
    this.#io = io
    this.#store = store
    this.#onError = onError
    this.#window = new OpenWindow(onError)
  }

  /** Throws `USAGE` for an invalid name. */
  add(release: string | null, name: string, value: number): void {
    if (release !== this.#release) void this.flush()
    this.#release = release
    this.#window.add(name, value)
    this.#cancelTimer ??= this.#io.idleClock.after(this.#windowMs, () => void this.flush())
  }

  /** Ends the current window. Never rejects. */
  async flush(): Promise<void> {
    const window = this.#takeWindow()
    if (window === null) return
    const store = this.#store
    const append = async (): Promise<void> => {
      const spool = (await store.readFile(spoolFile, spoolFormat)) ?? emptySpool
      this.#windowMs = spool.windowMs
      const windows = [...spool.windows, window].slice(-windowsMax)
      await store.writeFile(spoolFile, spoolFormat, { ...spool, windows })
    }
    await store.locked(append).catch(this.#onError)
  }

  /** The runs that fail are the most likely to exit abruptly, so their readings must not be lost. */
  flushAtExit(): void {
    const window = this.#takeWindow()
    if (window === null) return
    const line = `${json.stringify(windowFormat, window)}\n`
    this.#io.atExit.append(this.#store.path(exitFile), line)
  }

  #takeWindow(): MetricWindow | null {
    this.#cancelTimer?.()
    this.#cancelTimer = null
    return this.#window.take(this.#release, this.#io.clock.wallMs())
  }
}
