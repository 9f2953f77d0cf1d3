import type { OtaError } from '../../../core/base/errors.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import type { CoreManager } from '../core-manager.ts'
import { CoreDownload, type CoreDownloadOptions, type CoreDownloadDeps } from './core-download.ts'
import { PeerCooldowns, type PeerAlarm } from '../peers/peer-selector.ts'
import type { ProgressTracker, DownloadProgress } from './progress.ts'

export interface FetchCoreOptions {
  readonly signal?: AbortSignal
  readonly onProgress?: (progress: DownloadProgress) => void
  /** A peer was dropped: `SLOW_PEER`, or `HASH_MISMATCH` for invalid blocks. */
  readonly onAlarm?: (alarm: PeerAlarm) => void
  /** Called repeatedly while no connected peer offers what the download waits for. */
  readonly onStalled?: () => void
}

/** The options of one attempt at a download. */
export type AttemptOptions = FetchCoreOptions & Pick<CoreDownloadOptions, 'onEvicted'>

export interface ActiveDownloadsDeps extends Omit<CoreDownloadDeps, 'cooldowns' | 'onAlarm'> {
  readonly cores: Pick<CoreManager, 'openActive'>
}

/** Tracks the running core downloads of a store. */
export class ActiveDownloads {
  readonly #deps: ActiveDownloadsDeps
  readonly #cooldowns = new PeerCooldowns()
  readonly #running = new Set<CoreDownload>()
  #stopError: OtaError | null = null

  constructor(deps: ActiveDownloadsDeps) {
    this.#deps = deps
  }

  /** Starts a download. Pass it to `close` when done. */
  async open(
    ref: CoreRef,
    progress: ProgressTracker,
    { onAlarm, signal, onEvicted, onStalled }: AttemptOptions
  ): Promise<CoreDownload> {
    const deps = { ...this.#deps, cooldowns: this.#cooldowns, onAlarm }
    const onBytes = (bytes: number): void => progress.add(bytes)
    const core = await deps.cores.openActive(ref.key)
    const download = new CoreDownload(deps, core, { ref, signal, onEvicted, onBytes, onStalled })
    this.#running.add(download)
    if (this.#stopError !== null) download.stop(this.#stopError)
    return download
  }

  async close(download: CoreDownload): Promise<void> {
    this.#running.delete(download)
    await download.close()
  }

  /** Fails the running downloads with `error`. New ones may still start. */
  failRunning(error: unknown): void {
    for (const download of this.#running) download.stop(error)
  }

  /** Fails all running and future downloads. */
  stop(error: OtaError): void {
    this.#stopError = error
    this.failRunning(error)
  }
}
