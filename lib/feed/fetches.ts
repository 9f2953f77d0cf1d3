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
  /** A peer was dropped: `SLOW_PEER` (S85), or `HASH_MISMATCH` for bytes it made up (S31). */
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

/** The fetches of one store while they are under way. */
export class Fetches {
  readonly #ports: FetchesPorts
  readonly #resting = new Resting()
  readonly #running = new Set<Fetch>()
  #stopped: OtaError | null = null

  constructor(ports: FetchesPorts) {
    this.#ports = ports
  }

  /** To be closed by `close`. */
  async open(ref: CoreRef, gauge: Gauge, options: FetchCoreOptions): Promise<Fetch> {
    const { cores, stallMs, mirrors, ...ports } = this.#ports
    const { onAlarm, signal } = options
    if (this.#stopped !== null) throw this.#stopped
    const given = { ...ports, resting: this.#resting, onAlarm }
    const fetch = new Fetch(given, await cores.openActive(ref.key), {
      stallMs,
      signal,
      onBytes: (bytes) => gauge.add(bytes),
      relief: mirrors && reliefFrom(mirrors, ref)
    })
    this.#running.add(fetch)
    return fetch
  }

  async close(fetch: Fetch): Promise<void> {
    this.#running.delete(fetch)
    await fetch.close()
  }

  /** Ends what is under way with `error`; others may begin. */
  end(error: unknown): void {
    for (const fetch of this.#running) fetch.stop(error)
  }

  /** Ends what is under way, and whatever would begin later. */
  stop(error: OtaError): void {
    this.#stopped = error
    this.end(error)
  }
}

function reliefFrom(mirrors: Mirrors, ref: CoreRef): MakeRelief {
  return (core, ports) => new Relief(mirrors, ref, core, ports)
}
