/**
 * Updates for short-lived programs, such as command-line tools. The program starts a detached process, which
 * outlives it and looks for an update. This file has the schedule of those checks and that process's work.
 */

import { errorMessage } from '../../core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import { Coordinator } from './coordinator.ts'
import type { UpdaterIo } from './io.ts'
import { settleRuns } from './runs.ts'
import type { UpdaterOptions } from './types.ts'
import type { VersionStore } from './version-store.ts'

/** `atMs` is the start of the last check, and `sinceMs` that of the first check while `version` ran. */
const scheduleFormat = json.struct({
  atMs: json.number,
  version: json.nullable(json.id),
  sinceMs: json.number
})
const scheduleFile = 'schedule.json'
/** For people: the detached process has no terminal. */
const resultFile = 'last-check.json'

const intervalMs = { min: MINUTE, max: HOUR }
const timeoutMs = 30 * SECOND
const downloadMs = 10 * MINUTE

/** Starts a detached check at most once per interval, or when the fleet should hear of something. */
export class CheckSchedule {
  readonly #io: UpdaterIo
  readonly #store: VersionStore
  readonly #options: UpdaterOptions
  #last: json.Infer<typeof scheduleFormat> | null = null

  constructor(io: UpdaterIo, store: VersionStore, options: UpdaterOptions) {
    this.#io = io
    this.#store = store
    this.#options = options
  }

  /** Another instance may have made a check since the last call. */
  async load(): Promise<void> {
    this.#last = await this.#store.readFile(scheduleFile, scheduleFormat)
  }

  /** Synchronous, so that an exiting process can call it. */
  checkIfDue(version: string | null, hasNews: boolean): void {
    const nowMs = this.#io.clock.wallMs()
    const last = this.#last?.version === version && this.#last.atMs <= nowMs ? this.#last : null
    if (last !== null && !hasNews && nowMs < last.atMs + this.#intervalMs(last)) return
    this.#last = { atMs: nowMs, version, sinceMs: last?.sinceMs ?? nowMs }
    const text = json.stringify(scheduleFormat, this.#last)
    // Without the record, every run would start a process that cannot store an update either.
    if (this.#io.atExit.write(this.#store.path(scheduleFile), text))
      this.#io.updateDetached({ ...this.#options, folder: this.#store.path() })
  }

  /** A new version is the most likely to be withdrawn, so the default starts short and doubles. */
  #intervalMs({ atMs, sinceMs }: { readonly atMs: number; readonly sinceMs: number }): number {
    const growingMs = Math.min(intervalMs.max, Math.max(intervalMs.min, atMs - sinceMs))
    return this.#options.intervalMs ?? growingMs
  }
}

/** Reports how the last runs ended, and downloads an update if one is due. */
export async function updateOnce(
  io: UpdaterIo,
  store: VersionStore,
  options: UpdaterOptions
): Promise<void> {
  let problem: string | undefined
  const coordinator = new Coordinator({
    io,
    store,
    options: { timeoutMs, ...options },
    emit: (event) => {
      if (event.tag === 'error') problem = event.error.message
    }
  })
  // Wait for an earlier detached process instead of exiting, since this one may have newer runs to report.
  const lock = await store.waitForLock('detached', false)
  const time = new Date(io.clock.wallMs()).toISOString()
  const record = (result: object): boolean =>
    io.atExit.write(store.path(resultFile), `${JSON.stringify({ time, ...result, problem })}\n`)
  try {
    await store.locked(() => settleRuns(io, store, options))
    record(await coordinator.update({ downloadMs }))
    await store.cleanUp()
  } catch (error) {
    record({ status: 'offline', reason: errorMessage(error) })
  } finally {
    await coordinator.close()
    lock.close()
  }
}
