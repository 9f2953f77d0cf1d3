import { lstatSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { type FileLock, tryLockFile } from '../system/file-lock.ts'
import { bestEffort, isSystemError } from '../system/system-errors.ts'
import { removePidFile, runningPid, writePidFile } from './pid-files.ts'
import type { LaunchConfig } from './types.ts'

/** The launcher's own files in `run/`. Each write is best effort, and can be repeated. */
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
