import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { backoffMs } from '../../core/base/backoff.ts'
import { recordExit, defaultBackoff } from '../../core/cutover/restart-backoff.ts'
import type { LaunchConfig } from './types.ts'
import { runningNode } from '../system/proc.ts'
import type { DaemonSelector } from './self-update/daemon-selector.ts'
import { removePidFile, writePidFile } from './process/pid-files.ts'
import { isSystemError } from '../system/system-errors.ts'
import { signalGroup } from '../system/deliver-signal.ts'

/** Exit codes that a restart cannot fix: invalid config, unsupported era. */
const finalCodes: readonly number[] = [2, 40]
/** The daemon is killed this long after SIGTERM. */
const stopGraceMs = 10_000
/** A daemon younger than this may have no peers yet, so another process announces a shutdown. */
const reconnectMs = 20_000
/** With this variable, `ota-node daemon` only tells its peers that the node was shut down. */
export const noticeVariable = 'OTA_SHUTDOWN_NOTICE'
const noticeTimeoutMs = 15_000
/** A self-updated daemon is killed if it has not taken control by then. */
const helloTimeoutMs = 60_000
/**
 * Limiting glibc's per-thread arenas saves a sixth of peak memory in a large fetch. With a fixed
 * threshold, large buffers return to the system when they are freed.
 */
const MALLOC_ENV = { MALLOC_ARENA_MAX: '2', MALLOC_MMAP_THRESHOLD_: '131072' }

export interface DaemonSupervisorDeps {
  readonly pids: string
  /** Called with an exit code that a restart cannot fix. */
  readonly onFatalExit: (code: number) => void
  /** Called after an unexpected exit. */
  readonly onUnexpectedExit: () => void
  /** Chooses the daemon; null always runs the packaged one. */
  readonly own: DaemonSelector | null
}

/** Restarts the daemon with exponential backoff (1 to 60 s), without affecting the app. */
export class DaemonSupervisor {
  readonly #config: LaunchConfig
  readonly #deps: DaemonSupervisorDeps
  readonly #selector: DaemonSelector | null
  #child: ChildProcess | null = null
  #timer: NodeJS.Timeout | null = null
  #exits: readonly number[] = []
  #stopping = false
  #onStopped: (() => void) | null = null
  #isReplacing = false
  #helloTimer: NodeJS.Timeout | null = null
  #startedMs = 0
  starts = 0

  constructor(config: LaunchConfig, deps: DaemonSupervisorDeps) {
    this.#config = config
    this.#deps = deps
    this.#selector = deps.own
  }

  start(): void {
    const { daemon } = this.#config
    if (daemon.length === 0) return
    if (this.#selector === null) this.#spawn(daemon)
    else {
      this.#selector.program(daemon).then(
        (argv) => {
          if (!this.#stopping) this.#spawn(argv)
        },
        (error: unknown) => this.#onSpawnError(error)
      )
    }
  }

  /** Stops the daemon and starts its successor at once. */
  exchange(): void {
    const pid = this.#child?.pid
    if (pid === undefined || this.#isReplacing) return
    this.#isReplacing = true
    void this.#end(pid)
  }

  #spawn([program = '', ...args]: readonly string[]): void {
    const output = this.#config.output ?? 'inherit'
    this.starts++
    this.#startedMs = performance.now()
    let child: ChildProcess
    try {
      child = spawn(program === process.execPath ? runningNode() : program, args, {
        cwd: this.#config.home,
        env: { ...MALLOC_ENV, ...process.env },
        detached: true,
        stdio: ['ignore', output, output]
      })
    } catch (error) {
      this.#onSpawnError(error)
      return
    }
    this.#child = child
    if (child.pid !== undefined) this.#onSpawn(child.pid)
    child.once('error', () => this.#onExit(child, null))
    child.once('exit', (code) => this.#onExit(child, code))
  }

  /** A failed spawn, such as ENOMEM, is retried later while the app keeps running. */
  #onSpawnError(error: unknown): void {
    if (!isSystemError(error)) throw error
    if (!this.#stopping) this.#scheduleRestart()
  }

  /**
   * SIGTERM, and SIGKILL after 10 s; resolves when it is gone. The daemon tells its peers of an
   * orderly stop. If it may have been unable to, another process does.
   */
  async stop(isOrderly = false): Promise<void> {
    this.#stopping = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    const child = this.#child
    const isRestarting =
      child === null ||
      this.#isReplacing ||
      (this.starts > 1 && performance.now() - this.#startedMs < reconnectMs)
    if (child?.pid !== undefined) await this.#end(child.pid)
    const needsNotice = this.starts > 0 && (isRestarting || child?.signalCode === 'SIGKILL')
    if (isOrderly && needsNotice && this.#config.givesNotice === true)
      await runShutdownNotice(this.#config)
  }

  async #end(pid: number): Promise<void> {
    const gone = new Promise<void>((resolve) => {
      this.#onStopped = resolve
    })
    // Not the group: the daemon would record a helper that dies first as a failed upgrade.
    this.#child?.kill('SIGTERM')
    const kill = setTimeout(() => signalGroup(pid, 'SIGKILL'), stopGraceMs)
    await gone
    clearTimeout(kill)
    signalGroup(pid, 'SIGTERM')
  }

  #onSpawn(pid: number): void {
    writePidFile(this.#deps.pids, 'daemon', pid)
    if (this.#selector?.started(pid) !== true) return
    this.#helloTimer = setTimeout(() => {
      if (this.#selector?.hasTakenControl === false) signalGroup(pid, 'SIGKILL')
    }, helloTimeoutMs)
  }

  #onExit(child: ChildProcess, code: number | null): void {
    if (this.#child !== child) return
    this.#child = null
    removePidFile(this.#deps.pids, 'daemon')
    if (this.#helloTimer !== null) clearTimeout(this.#helloTimer)
    this.#onStopped?.()
    if (this.#stopping) return
    const isFinal = code !== null && finalCodes.includes(code)
    const isReplacing = this.#isReplacing
    this.#isReplacing = false
    if (isReplacing || this.#selector?.exited(isFinal, performance.now()) === true) {
      this.#exits = []
      this.start()
      return
    }
    if (isFinal) this.#deps.onFatalExit(code)
    this.#scheduleRestart()
    this.#deps.onUnexpectedExit()
  }

  #scheduleRestart(): void {
    this.#exits = recordExit(this.#exits, performance.now())
    const delayMs = backoffMs(this.#exits.length, this.#config.backoff ?? defaultBackoff)
    this.#timer = setTimeout(() => this.start(), delayMs)
  }
}

/** Runs the packaged daemon only to announce the shutdown, and resolves when it has exited. */
async function runShutdownNotice({ daemon, home, output }: LaunchConfig): Promise<void> {
  const [program = '', ...args] = daemon
  try {
    const child = spawn(program === process.execPath ? runningNode() : program, args, {
      cwd: home,
      env: { ...process.env, [noticeVariable]: '1' },
      stdio: ['ignore', 'ignore', output ?? 'inherit'],
      timeout: noticeTimeoutMs,
      killSignal: 'SIGKILL'
    })
    await once(child, 'exit')
  } catch (error) {
    if (!isSystemError(error)) throw error
  }
}
