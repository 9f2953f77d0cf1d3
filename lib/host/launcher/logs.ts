/**
 * The logs that the launcher writes: the app's output, when each part was printed, and which processes
 * were killed.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { errorCode } from '../../core/base/errors.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { KIB, MIB } from '../../core/base/units.ts'
import {
  mainProcess,
  prefixBytesMax,
  processOfLine
} from '../../core/records/ota-json/process-names.ts'
import { readOrNull, replaceFileSync } from '../system/files.ts'
import { bestEffort } from '../system/system-errors.ts'
import { parseObject } from './unix-socket.ts'

/** A log is rotated at this size, and this many older files are kept. */
const fileBytesMax = 4 * 1_048_576
const filesKept = 3

/** This much of a process's last output is kept in memory, to explain its exit. */
const tailBytes = 2_048

/** The last bytes that one process printed. */
export class OutputTail {
  #bytes = new Uint8Array()

  get text(): string {
    return new TextDecoder().decode(this.#bytes)
  }

  write(bytes: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes.subarray(-tailBytes)]).subarray(-tailBytes)
  }
}

export interface OutputBounds {
  readonly fileBytesMax: number
  /** Older files beside the one in use. */
  readonly filesKept: number
}

/** Where a chunk begins. */
export interface OutputPosition {
  readonly inode: bigint
  readonly offset: number
}

/**
 * Writes app output to the rotating `log/NAME.log`. A disk error loses output but never stops the
 * app. Other programs may rename, truncate or delete the file, or write to it.
 */
export class OutputLog {
  readonly #path: string
  readonly #bounds: OutputBounds
  #file: { readonly fd: number; readonly inode: bigint } | null = null

  constructor(folder: string, name: string, bounds: OutputBounds = { fileBytesMax, filesKept }) {
    this.#path = join(folder, `${name}.log`)
    this.#bounds = bounds
    bestEffort(() => mkdirSync(folder, { recursive: true, mode: 0o700 }))
  }

  /** Returns null if the chunk is lost. */
  write(bytes: Uint8Array): OutputPosition | null {
    try {
      const size = this.#checkSize()
      const isFull = size > 0 && size + bytes.byteLength > this.#bounds.fileBytesMax
      if (isFull) this.#rotate()
      // Keep the end of a chunk that exceeds a whole file.
      const kept = bytes.subarray(Math.max(0, bytes.byteLength - this.#bounds.fileBytesMax))
      const { fd, inode } = this.#open()
      writeSync(fd, kept)
      return { inode, offset: isFull ? 0 : size }
    } catch (error) {
      if (errorCode(error) === null) throw error
      this.close()
      return null
    }
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file.fd)
    this.#file = null
  }

  /** The size of the file now at the path. Closes the open one if it is no longer there. */
  #checkSize(): number {
    const found = statSync(this.#path, { bigint: true, throwIfNoEntry: false })
    if (found?.ino !== this.#file?.inode) this.close()
    return Number(found?.size ?? 0)
  }

  #open(): { readonly fd: number; readonly inode: bigint } {
    if (this.#file === null) {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 })
      const fd = openSync(this.#path, 'a', 0o600)
      this.#file = { fd, inode: fstatSync(fd, { bigint: true }).ino }
    }
    return this.#file
  }

  #rotate(): void {
    this.close()
    for (let age = this.#bounds.filesKept - 1; age >= 0; age--) {
      const from = age === 0 ? this.#path : `${this.#path}.${age}`
      try {
        renameSync(from, `${this.#path}.${age + 1}`)
      } catch (error) {
        if (errorCode(error) !== 'ENOENT') throw error
      }
    }
  }
}

/** A longer line is split, so that memory stays bounded. */
const lineBytesMax = 65_536
const lineEnd = Buffer.from('\n')

/** Passes one stream on as whole lines with a prefix, so that it can share a log with others. */
export class PrefixedLines {
  readonly #prefix: Buffer
  readonly #output: (bytes: Uint8Array) => void
  #rest: Buffer = Buffer.alloc(0)

  constructor(prefix: string, output: (bytes: Uint8Array) => void) {
    this.#prefix = Buffer.from(prefix)
    this.#output = output
  }

  write(bytes: Buffer): void {
    let rest = Buffer.concat([this.#rest, bytes])
    const parts: Buffer[] = []
    for (let end = rest.indexOf(lineEnd); end >= 0; end = rest.indexOf(lineEnd)) {
      parts.push(this.#prefix, rest.subarray(0, end + 1))
      rest = rest.subarray(end + 1)
    }
    if (parts.length > 0) this.#output(Buffer.concat(parts))
    this.#rest = rest
    if (rest.byteLength >= lineBytesMax) this.flush()
  }

  /** Ends an unfinished line. */
  flush(): void {
    if (this.#rest.byteLength > 0) this.write(lineEnd)
  }
}

export const outputTimesName = 'app-times'
/** The folder in `log` that has a folder for each process. */
export const processLogsName = 'processes'
const processLogBounds = { fileBytesMax: 512 * KIB, filesKept: 1 }
/** Beyond this many processes' logs, the least recently used are deleted. It is enough for two releases. */
const processLogsMax = 34
/** Output within this many milliseconds shares one timestamp. */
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

/** Writes `app.log`, which holds only what the app printed, and `app-times.log`, with the position, time and release of each burst of output. */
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

// The file `kills.json`: the last processes that had to be killed, because they did not exit after
// their stop signal. The launcher writes it, since no daemon runs at the end of a shutdown.

/** Older entries of `kills.json` are dropped. */
const keptMax = 32

export interface Kill {
  readonly atMs: number
  /** Null for a process that an earlier launcher had left running. */
  readonly release: string | null
  /** The name of a worker or scheduled job; null for the main process. */
  readonly process: string | null
  /** The time from the stop signal to SIGKILL. */
  readonly graceMs: number
}

export type KillListener = (kill: Omit<Kill, 'atMs'>) => void

/** Oldest first. A missing or damaged file counts as empty. */
export function readKills(home: string): readonly Kill[] {
  const { kills } = parseObject(readOrNull(pathOf(home))?.toString() ?? '') ?? {}
  return Array.isArray(kills) ? kills.filter(isKill) : []
}

/** Best effort: a disk error must not keep the next version from starting. */
export function recordKill(home: string, kill: Kill): void {
  const kills = [...readKills(home), kill].slice(-keptMax)
  bestEffort(() => replaceFileSync(pathOf(home), JSON.stringify({ v: 1, kills }), { flush: true }))
}

export function describeKill({ process, graceMs }: Omit<Kill, 'atMs'>): string {
  const time = formatDuration(Math.round(graceMs / 100) * 100)
  const subject = process === null ? 'the app' : `the process "${process}"`
  const remedy = 'to allow more time, set stopTimeout under [app] in ota-node.toml'
  return `${subject} was killed, because it still ran ${time} after its stop signal, and may have lost data; ${remedy}`
}

function pathOf(home: string): string {
  return join(home, 'kills.json')
}

function isKill(value: unknown): value is Kill {
  const { atMs, release, process, graceMs }: Record<string, unknown> = Object(value)
  const isRelease = release === null || (typeof release === 'string' && /^\w{52}$/.test(release))
  const isName = process === null || typeof process === 'string'
  return Number.isSafeInteger(atMs) && Number.isFinite(graceMs) && isRelease && isName
}
