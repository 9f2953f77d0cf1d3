import type { OtaError } from '../base/errors.ts'
import type { Clock, Dice, Log } from '../base/ports.ts'
import type { CoreRef } from '../records/authority/release.ts'
import type { Cores } from './cores.ts'
import { Fetch } from './fetch.ts'
import type { Mirrors } from './mirror/mirrors.ts'
import { Relief, type MakeRelief } from './mirror/relief.ts'
import { Resting, type PeerAlarm } from './peers/sources.ts'
import type { Gauge, Progress } from './progress.ts'

export interface FetchCoreOptions {
  readonly signal?: AbortSignal
  readonly onProgress?: (progress: Progress) => void
  /** A peer was dropped: `SLOW_PEER` (S85), or `HASH_MISMATCH` for invalid blocks (S31). */
  readonly onAlarm?: (alarm: PeerAlarm) => void
}

export interface FetchesPorts {
  readonly clock: Clock
  readonly dice: Dice
  readonly log: Log
  readonly cores: Pick<Cores, 'openActive'>
  readonly mirrors: Mirrors | undefined
  readonly streams: () => readonly object[]
  readonly dataOf: (stream: object) => object | null
  readonly stallMs: number
}

/** Tracks the running core downloads of a store. */
export class Fetches {
  readonly #deps: FetchesPorts
  readonly #cooldowns = new Resting()
  readonly #running = new Set<Fetch>()
  #stopError: OtaError | null = null

  constructor(deps: FetchesPorts) {
    this.#deps = deps
  }

  /** Starts a download. Pass it to `close` when done. */
  async open(ref: CoreRef, progress: Gauge, options: FetchCoreOptions): Promise<Fetch> {
    const { cores, stallMs, mirrors, ...deps } = this.#deps
    const { onAlarm, signal } = options
    if (this.#stopError !== null) throw this.#stopError
    const downloadDeps = { ...deps, resting: this.#cooldowns, onAlarm }
    const download = new Fetch(downloadDeps, await cores.openActive(ref.key), {
      stallMs,
      signal,
      onBytes: (bytes) => progress.add(bytes),
      relief: mirrors && mirrorFallbackFactory(mirrors, ref)
    })
    this.#running.add(download)
    return download
  }

  async close(download: Fetch): Promise<void> {
    this.#running.delete(download)
    await download.close()
  }

  /** Fails the running downloads with `error`. New ones may still start. */
  end(error: unknown): void {
    for (const download of this.#running) download.stop(error)
  }

  /** Fails all running and future downloads. */
  stop(error: OtaError): void {
    this.#stopError = error
    this.end(error)
  }
}

function mirrorFallbackFactory(mirrors: Mirrors, ref: CoreRef): MakeRelief {
  return (core, deps) => new Relief(mirrors, ref, core, deps)
}
