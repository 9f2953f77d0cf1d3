import type { OtaError } from '../../../core/base/errors.ts'
import type { Clock, Random, Log } from '../../../core/base/ports.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import type { CoreManager } from '../core-manager.ts'
import { CoreDownload, type CoreDownloadOptions } from './core-download.ts'
import type { MirrorSet } from '../mirror/mirror-set.ts'
import { MirrorFallback, type MirrorFallbackFactory } from '../mirror/mirror-fallback.ts'
import { PeerCooldowns, type PeerAlarm } from '../peers/peer-selector.ts'
import type { ProgressTracker, DownloadProgress } from './progress.ts'

export interface FetchCoreOptions {
  readonly signal?: AbortSignal
  readonly onProgress?: (progress: DownloadProgress) => void
  /** A peer was dropped: `SLOW_PEER`, or `HASH_MISMATCH` for invalid blocks. */
  readonly onAlarm?: (alarm: PeerAlarm) => void
}

/** The options of one attempt at a download. */
export type AttemptOptions = FetchCoreOptions & Pick<CoreDownloadOptions, 'onEvicted'>

export interface ActiveDownloadsDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly cores: Pick<CoreManager, 'openActive'>
  readonly mirrors: MirrorSet | undefined
  readonly streams: () => readonly object[]
  readonly dataOf: (stream: object) => object | null
  readonly stallMs: number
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
    options: AttemptOptions
  ): Promise<CoreDownload> {
    const { cores, stallMs, mirrors, ...deps } = this.#deps
    const { onAlarm, signal, onEvicted } = options
    const downloadDeps = { ...deps, cooldowns: this.#cooldowns, onAlarm }
    const download = new CoreDownload(downloadDeps, await cores.openActive(ref.key), {
      stallMs,
      signal,
      onEvicted,
      onBytes: (bytes) => progress.add(bytes),
      mirrorFallback: mirrors && mirrorFallbackFactory(mirrors, ref)
    })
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

function mirrorFallbackFactory(mirrors: MirrorSet, ref: CoreRef): MirrorFallbackFactory {
  return (core, deps) => new MirrorFallback(mirrors, ref, core, deps)
}
