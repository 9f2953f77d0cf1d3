/**
 * A machine that hangs or loses power writes nothing more. So the daemon keeps a record of the app's
 * present run, from which the next daemon learns how long the run lasted and how it ended.
 */
import type { Clock } from '../base/ports.ts'
import { MINUTE, SECOND } from '../base/units.ts'
import * as json from '../records/json-format.ts'
import { oldVersionCheckOf } from './failure-state.ts'
import type { CutoverState } from './state.ts'
import { trialLeftMs } from './trial-clock.ts'
import { versionHealth } from './version-health.ts'

/** A machine crash this soon after the app's start may be the release's fault. It exceeds a default trial. */
export const soonMs = 15 * MINUTE
const firstWriteMs = 15 * SECOND

const { boolean, nullable, number, string } = json

export const runRecordFormat = json.struct({
  /** Null if the system has no boot ID. */
  boot: nullable(string),
  /** The time of writing. */
  atMs: number,
  /** The daemon was stopped in good order. */
  isOrderly: boolean,
  release: nullable(string),
  /** How long the release had been installed since the launcher's start. */
  upMs: number,
  /** The app was failing together with other members of its cluster. */
  isInOutage: boolean,
  trial: nullable(json.struct({ op: number, leftMs: number, isPaused: boolean })),
  stops: nullable(json.struct({ release: string, count: number, longestMs: number })),
  test: nullable(
    json.struct({ release: string, longestMs: number, lead: number, hasGoneDown: boolean })
  ),
  /** The node was observing the old version for that test. */
  isTesting: boolean
})

export type RunRecord = json.Infer<typeof runRecordFormat>

/** The run's age at the next write. If this record is the last, the run was shorter than that. */
export function nextWriteMs({ upMs }: Pick<RunRecord, 'upMs'>): number {
  return upMs < soonMs ? Math.min(soonMs, Math.max(firstWriteMs, 2 * upMs)) : upMs + soonMs
}

export function isTestingMachine(state: CutoverState): boolean {
  return oldVersionCheckOf(state) !== null && state.failedAttempt?.reason === 'machine-down'
}

function sharesOutage(state: CutoverState): boolean {
  return state.group?.sharesOutage === true && !versionHealth(state).isServing
}

interface RunRecorderDeps {
  readonly clock: Clock
  readonly boot: string | null
  readonly write: (record: RunRecord) => void
  /** The earlier daemon's record, if its launcher still runs. */
  readonly continues: RunRecord | null
}

/** Writes the record when it changes, at doubling intervals until `soonMs`, and then only in a trial. */
export class RunRecorder {
  readonly #deps: RunRecorderDeps
  #state: CutoverState | null = null
  #release: string | null
  #startedMs: number
  #key = ''
  #isClosed = false
  #cancelTimer: (() => void) | null = null

  constructor(deps: RunRecorderDeps) {
    this.#deps = deps
    this.#release = deps.continues?.release ?? null
    this.#startedMs = deps.clock.steadyMs() - (deps.continues?.upMs ?? 0)
  }

  /** Call it after each step. */
  follow(state: CutoverState): void {
    const { op, pointer, trialPausedMs, uncleanStops, machineTest } = state
    const release = pointer?.release ?? null
    if (release !== this.#release) this.#startedMs = this.#deps.clock.steadyMs()
    this.#release = release
    this.#state = state
    const trial = op?.state === 'trial' && [op.op, op.warm, trialPausedMs === null]
    const flags = [isTestingMachine(state), sharesOutage(state)]
    const key = JSON.stringify([release, trial, uncleanStops, machineTest, flags])
    if (key !== this.#key) this.#write()
    this.#key = key
  }

  close(): void {
    this.#write({ isOrderly: true })
  }

  #write({ isOrderly = false } = {}): void {
    const [{ clock, boot, write }, state] = [this.#deps, this.#state]
    this.#cancelTimer?.()
    if (state === null || this.#isClosed) return
    this.#isClosed = isOrderly
    const { op, trialPausedMs, uncleanStops: stops, machineTest: test } = state
    const [atMs, upMs] = [clock.wallMs(), clock.steadyMs() - this.#startedMs]
    const trial =
      op?.state === 'trial'
        ? { op: op.op, leftMs: trialLeftMs(state, op, atMs), isPaused: trialPausedMs !== null }
        : null
    const flags = { isOrderly, isTesting: isTestingMachine(state), isInOutage: sharesOutage(state) }
    write({ boot, atMs, release: this.#release, upMs, trial, stops, test, ...flags })
    if (!isOrderly && (upMs < soonMs || trial !== null))
      this.#cancelTimer = clock.after(nextWriteMs({ upMs }) - upMs, () => this.#write())
  }
}
