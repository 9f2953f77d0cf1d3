import { OtaError } from '../../core/base/errors.ts'
import { toText } from '../../core/base/bytes.ts'
import { SECOND } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import type { MetricTotals } from '../../core/records/measurement.ts'
import { Sketch } from '../../core/rollout/gate/quantile-sketch.ts'
import { isMetricName, scaleReading } from '../../core/rollout/plan/metric-reading.ts'
import type { UpdaterIo } from './io.ts'
import type { VersionStore } from './version-store.ts'

interface Readings extends MetricTotals {
  readonly name: string
  readonly cells: readonly [number, number][]
}

/** What one instance measured in a few seconds, or in one short run. */
export interface MetricWindow {
  /** Null for the bundled version. */
  readonly release: string | null
  readonly atMs: number
  readonly readings: readonly Readings[]
}

/** Windows that the online instance has yet to analyse, and the length it wants them to have. */
interface Spool {
  readonly windowMs: number
  readonly windows: readonly MetricWindow[]
}

export const spoolFile = 'metrics.json'
export const emptySpool: Spool = { windowMs: 10 * SECOND, windows: [] }
/** One window per line, from processes that exited without `close`. */
const exitFile = 'metrics.log'
const windowsMax = 256
const namesMax = 64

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
export const spoolFormat = json.object<Spool>(
  { windowMs: ['windowMs', json.count], windows: ['windows', json.array(windowFormat)] },
  { v: 1 }
)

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
  readonly #totals = new Map<string, { sketch: Sketch; sum: number; sumOfSquares: number }>()
  #release: string | null = null
  #windowMs = SECOND
  #cancelTimer: (() => void) | null = null

  constructor(io: UpdaterIo, store: VersionStore, onError: (error: unknown) => void) {
    this.#io = io
    this.#store = store
    this.#onError = onError
  }

  /** Throws `USAGE` for an invalid name. A bad value is only reported, since it may be transient. */
  add(release: string | null, name: string, value: number): void {
    if (typeof name !== 'string' || !isMetricName(name)) {
      throw new OtaError('USAGE', `"${name}" is not a metric name`, {
        hint: 'use up to 32 of a-z, 0-9, ".", "_" and "-", starting with a letter'
      })
    }
    const scaled = typeof value === 'number' ? scaleReading(value) : null
    if (scaled === null) {
      return this.#onError(new OtaError('USAGE', `metric "${name}" needs a number from 0 to 4e9`))
    }
    if (release !== this.#release) void this.flush()
    this.#release = release
    const totals = this.#totals.get(name) ?? { sketch: new Sketch(), sum: 0, sumOfSquares: 0 }
    totals.sketch.add(scaled)
    totals.sum += value
    totals.sumOfSquares += value * value
    if (this.#totals.size < namesMax) this.#totals.set(name, totals)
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
    if (this.#totals.size === 0) return null
    const readings = [...this.#totals].map(([name, { sketch, sum, sumOfSquares }]) => {
      return { name, count: sketch.count, sum, sumOfSquares, cells: sketch.cells() }
    })
    this.#totals.clear()
    return { release: this.#release, atMs: this.#io.clock.wallMs(), readings }
  }
}
