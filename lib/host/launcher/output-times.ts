/** Writes the app's output to `log`, and records when it was written and by which release. */
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { KIB, MIB } from '../../core/base/units.ts'
import {
  mainProcess,
  prefixBytesMax,
  processOfLine
} from '../../core/records/ota-json/process-names.ts'
import { bestEffort } from '../system/system-errors.ts'
import { OutputLog, type OutputBounds, type OutputPosition } from './output-log.ts'

export const outputTimesName = 'app-times'
/** The folder in `log` that has a folder for each process. */
export const processLogsName = 'processes'
const processLogBounds = { fileBytesMax: 512 * KIB, filesKept: 1 }
/** Twice what one release can have. */
const processLogsMax = 34
/** Output within this time shares a mark. */
const resolutionMs = 20
const newline = 0x0a

/**
 * Writes the log that all processes share. If an app has several, each also has a small log of its
 * own, which the others cannot fill.
 */
export class TimedOutputLog {
  readonly #shared: MarkedLog
  readonly #folder: string
  readonly #own = new Map<string, MarkedLog>()
  #hasProcesses: boolean

  constructor(folder: string) {
    this.#shared = new MarkedLog(folder)
    this.#folder = join(folder, processLogsName)
    this.#hasProcesses = existsSync(this.#folder)
  }

  /** Call it before a release with workers and scheduled jobs starts. */
  expectProcesses(): void {
    this.#hasProcesses = true
  }

  /** For the output of the main process. */
  write(bytes: Uint8Array, release: string): void {
    this.#shared.write(bytes, release)
    if (this.#hasProcesses) this.#logOf(mainProcess).write(bytes, release)
  }

  /** For whole lines of one worker or scheduled job, with their prefix. */
  writeLines(bytes: Uint8Array, release: string): void {
    this.#shared.writeLines(bytes, release)
    const name = processOfLine(String.fromCodePoint(...bytes.subarray(0, prefixBytesMax)))
    this.#logOf(name).writeLines(bytes, release)
  }

  close(): void {
    for (const log of [this.#shared, ...this.#own.values()]) log.close()
  }

  #logOf(name: string): MarkedLog {
    let log = this.#own.get(name)
    if (log === undefined) {
      bestEffort(() => this.#makeRoom(name))
      log = new MarkedLog(join(this.#folder, name), processLogBounds)
      this.#own.set(name, log)
    }
    return log
  }

  /** Removes the logs that have been unused for longest, which are those of earlier releases' processes. */
  #makeRoom(name: string): void {
    const usedMs = (other: string): number =>
      statSync(join(this.#folder, other, 'app.log'), { throwIfNoEntry: false })?.mtimeMs ?? 0
    const others = readdirSync(this.#folder).filter((other) => other !== name)
    for (const old of others.toSorted((a, b) => usedMs(b) - usedMs(a)).slice(processLogsMax - 1)) {
      this.#own.get(old)?.close()
      this.#own.delete(old)
      rmSync(join(this.#folder, old), { recursive: true })
    }
  }
}

/** Writes `app.log`, which holds only what the app printed, and a mark for each burst in it. */
class MarkedLog {
  readonly #output: OutputLog
  readonly #times: OutputLog
  #last: (OutputPosition & { readonly atMs: number; readonly release: string }) | null = null

  #isInLine = false

  constructor(folder: string, bounds?: OutputBounds) {
    this.#output = new OutputLog(folder, 'app', bounds)
    this.#times = new OutputLog(
      folder,
      outputTimesName,
      bounds ?? { fileBytesMax: MIB, filesKept: 1 }
    )
  }

  /** For whole lines, which must not continue an unfinished line of another process. */
  writeLines(bytes: Uint8Array, release: string): void {
    if (this.#isInLine) this.#output.write(Uint8Array.of(newline))
    this.write(bytes, release)
  }

  write(bytes: Uint8Array, release: string): void {
    this.#isInLine = bytes.at(-1) !== newline
    const position = this.#output.write(bytes)
    if (position === null) return
    const [last, atMs] = [this.#last, Date.now()]
    const isSameBurst =
      last?.inode === position.inode &&
      last.release === release &&
      last.offset < position.offset &&
      Math.abs(atMs - last.atMs) < resolutionMs
    if (isSameBurst) return
    this.#last = { ...position, atMs, release }
    this.#times.write(
      Buffer.from(`${position.inode} ${position.offset} ${atMs} ${release.slice(0, 8)}\n`)
    )
  }

  close(): void {
    this.#output.close()
    this.#times.close()
  }
}
