/** Keeps two launchers, or two app processes, from writing to one home at once. */
import {
  constants,
  existsSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { tryLockFile, type FileLock } from '../system/file-lock.ts'
import { readOrNull, syncPathSync, withFileSync } from '../system/files.ts'
import { bestEffort, isSystemError } from '../system/system-errors.ts'
import { removePidFile, runningPid, writePidFile } from './process/pid-files.ts'
import type { LaunchConfig } from './types.ts'

/** The launcher's lock, PID and settings in `run/`. Each write is best effort, and can be repeated. */
export class RunFolder {
  readonly path: string
  readonly #config: LaunchConfig
  #lock: FileLock | null = null

  constructor(config: LaunchConfig) {
    this.#config = config
    this.path = join(config.home, 'run')
  }

  /** Locks the home, and records the launcher's PID and settings. Throws `LOCKED` if it is in use. */
  take(): void {
    const { path } = this
    bestEffort(() => {
      if (lstatSync(path, { throwIfNoEntry: false })?.isFile() === true) rmSync(path)
      mkdirSync(path, { recursive: true, mode: 0o700 })
    })
    const isFree = this.#lock !== null || this.#tryLock()
    const running = runningPid(path, 'launcher.pid')
    if (!isFree || (running !== null && running !== process.pid)) {
      this.#unlock()
      const by = running === null ? 'another launcher' : `process ${running}`
      throw new OtaError('LOCKED', `"${this.#config.home}" is run by ${by}`, {
        hint: 'stop it first, or give this app a home of its own',
        facts: { pid: running }
      })
    }
    writePidFile(path, 'launcher.pid', process.pid)
    const json = JSON.stringify({ ...this.#config, containers: true })
    bestEffort(() => writeFileSync(join(path, 'launch.json'), json, { mode: 0o600 }))
  }

  release(): void {
    removePidFile(this.path, 'launcher.pid')
    this.#unlock()
  }

  /** False if another launcher holds it. If it cannot be created, only the PID file guards the home. */
  #tryLock(): boolean {
    try {
      this.#lock = tryLockFile(join(this.path, 'launcher.lock'))
      return this.#lock !== null
    } catch (error) {
      if (isOtaError(error) && isSystemError(error.cause)) return true
      throw error
    }
  }

  #unlock(): void {
    this.#lock?.close()
    this.#lock = null
  }
}

const digits = 16

/**
 * A fencing token for app processes. The counter in the file `inc` is raised durably before each
 * start or activation. An app with an older number must stay secondary, so two processes never
 * write at once. The file is overwritten in place, which also works on a full disk.
 */
export class Incarnation {
  readonly #path: string
  #last: number
  #reserved: number | null = null

  constructor(home: string) {
    this.#path = join(home, 'inc')
    this.#last = read(this.#path)
  }

  get last(): number {
    return this.#last
  }

  /** The next number, durable on return unless the disk is unwritable. */
  raise(): number {
    const next = this.#reserved ?? this.#write(this.#last + 1)
    this.#reserved = null
    this.#last = next
    return next
  }

  /** Persists the next number in advance, so that `raise` needs no disk access. */
  reserve(): void {
    this.#reserved ??= this.#write(this.#last + 1)
  }

  #write(next: number): number {
    // A read-only disk must not block a start. Numbers still rise within this launcher, and the
    // next one stops leftover processes first.
    bestEffort(() => writeDurable(this.#path, String(next).padStart(digits, '0') + '\n'))
    return next
  }
}

function writeDurable(path: string, text: string): void {
  const isNew = !existsSync(path)
  withFileSync(path, constants.O_WRONLY | constants.O_CREAT, (file) => {
    writeSync(file, text, 0)
    fsyncSync(file)
  })
  if (isNew) syncPathSync(dirname(path))
}

function read(path: string): number {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return 0
  const text = readOrNull(path)?.toString() ?? ''
  // A damaged file must not cause reuse; the current time exceeds every earlier number.
  return /^\d{16}\n$/.test(text) ? Number(text) : Date.now()
}
