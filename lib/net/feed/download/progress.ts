import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { DownloadRoute } from '../../../core/artifact/download-routes.ts'
import { noop } from '../../../core/base/noop.ts'
import type { CoreDownload, DownloadStatus } from './core-download.ts'
import { RateMeter } from '../peers/rate-meter.ts'

/** Reporting interval while no blocks arrive. */
const reportIntervalMs = SECOND

export interface DownloadProgress {
  /** The current route. `index` while routes are looked up; `core` when copying a whole core. */
  readonly route: DownloadRoute['tag'] | 'index' | 'core'
  /** Blocks stored, out of the `blocksNeeded` for this route. */
  readonly blocks: number
  readonly blocksNeeded: number
  /** Block bytes received so far, across all routes. */
  readonly bytes: number
  /** `bytes` plus an estimate of what remains on this route. */
  readonly bytesNeeded: number
  /** Bytes per second over the last five seconds. */
  readonly rate: number
  /** Number of peers in use. */
  readonly peers: number
  /** Estimated time remaining. Null while the rate is zero. */
  readonly msLeft: number | null
}

const emptyStatus: DownloadStatus = { blocks: 0, blocksNeeded: 0, bytesLeft: 0, peers: 0 }

/** Reports the progress of one download across all the cores it reads. */
export class ProgressTracker {
  readonly #clock: Clock
  readonly #onProgress: (progress: DownloadProgress) => void
  readonly #rateMeter: RateMeter
  #route: DownloadProgress['route'] = 'index'
  #download: Pick<CoreDownload, 'status'> | null = null
  #bytes = 0
  #reportedMs: number

  constructor(clock: Clock, onProgress: ((progress: DownloadProgress) => void) | undefined) {
    this.#clock = clock
    this.#onProgress = onProgress ?? noop
    this.#reportedMs = clock.steadyMs()
    this.#rateMeter = new RateMeter(this.#reportedMs)
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Switches to another route and core. */
  setRoute(route: DownloadProgress['route'], download: Pick<CoreDownload, 'status'>): void {
    this.#route = route
    this.#download = download
  }

  /** Records received bytes. Call with 0 to drive periodic reports. */
  add(bytes: number): void {
    const nowMs = this.#clock.steadyMs()
    this.#bytes += bytes
    if (bytes > 0) this.#rateMeter.add(bytes, nowMs)
    if (bytes > 0 || nowMs - this.#reportedMs >= reportIntervalMs) this.report()
  }

  report(): void {
    this.#reportedMs = this.#clock.steadyMs()
    this.#onProgress(this.#snapshot(this.#reportedMs))
  }

  #snapshot(nowMs: number): DownloadProgress {
    const { blocks, blocksNeeded, bytesLeft, peers } = this.#download?.status ?? emptyStatus
    const rate = this.#rateMeter.rate(nowMs)
    return {
      route: this.#route,
      blocks,
      blocksNeeded,
      bytes: this.#bytes,
      bytesNeeded: this.#bytes + bytesLeft,
      rate,
      peers,
      msLeft: rate === 0 ? null : Math.round((bytesLeft * SECOND) / rate)
    }
  }
}
