import { spawn, type ChildProcess } from 'node:child_process'
import { backoffMs, noteExit, usualBackoff } from '../../cutover/keepalive.ts'
import type { LaunchConfig } from './config.ts'
import { runningNode } from './own/running-node.ts'
import type { Succession } from './own/succession.ts'
import { forgetPid, notePid } from './pids.ts'
import { isSystemError } from '../failure.ts'
import { signalGroup } from '../signal-group.ts'

/** Ends that no restart can cure: wrong config, an era that is not supported. */
const finalCodes: readonly number[] = [2, 40]
const stopGraceMs = 10_000
/** A daemon of its own network that took no control by then is ended. */
const greetMs = 60_000
/**
 * Threads that unpack and store keep heaps of their own, which glibc never joins: two cost a
 * sixth less memory at the peak of a large fetch. Others pass over it.
 */
const THRIFTY = { MALLOC_ARENA_MAX: '2' }

/** Keeps the daemon running: started again after 1, 2, 4 … 60 s, unseen by the app. */
export class DaemonKeeper {
  readonly #config: LaunchConfig
  readonly #pids: string
  readonly #gaveUp: (code: number) => void
  readonly #missed: () => void
  readonly #own: Succession | null
  #child: ChildProcess | null = null
  #timer: NodeJS.Timeout | null = null
  #exits: readonly number[] = []
  #stopping = false
  #gone: (() => void) | null = null
  #isExchanged = false
  #patience: NodeJS.Timeout | null = null
  starts = 0

  /** `gaveUp` is called with a code that no restart can cure. */
  constructor(config: LaunchConfig, given: KeeperParts) {
    this.#config = config
    this.#pids = given.pids
    this.#gaveUp = given.gaveUp
    this.#missed = given.missed
    this.#own = given.own
  }

  start(): void {
    const { daemon } = this.#config
    if (this.#own === null) this.#spawn(daemon)
    else {
      this.#own.program(daemon).then(
        (words) => {
          if (!this.#stopping) this.#spawn(words)
        },
        (error: unknown) => this.#refused(error)
      )
    }
  }

  /** Ends the daemon, and starts the one that is next at once. */
  exchange(): void {
    const pid = this.#child?.pid
    if (pid === undefined || this.#isExchanged) return
    this.#isExchanged = true
    void this.#end(pid)
  }

  #spawn([program = '', ...args]: readonly string[]): void {
    const output = this.#config.output ?? 'inherit'
    this.starts++
    let child: ChildProcess
    try {
      child = spawn(program === process.execPath ? runningNode() : program, args, {
        cwd: this.#config.home,
        env: { ...THRIFTY, ...process.env },
        detached: true,
        stdio: ['ignore', output, output]
      })
    } catch (error) {
      this.#refused(error)
      return
    }
    this.#child = child
    if (child.pid !== undefined) this.#begun(child.pid)
    child.once('error', () => this.#ended(child, null))
    child.once('exit', (code) => this.#ended(child, code))
  }

  /** No memory for another process, say: the app runs on, and it is tried again later. */
  #refused(error: unknown): void {
    if (!isSystemError(error)) throw error
    if (!this.#stopping) this.#later()
  }

  /** SIGTERM, and SIGKILL after 10 s; resolves when it is gone. */
  async stop(): Promise<void> {
    this.#stopping = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    const pid = this.#child?.pid
    if (pid !== undefined) await this.#end(pid)
  }

  async #end(pid: number): Promise<void> {
    const gone = new Promise<void>((resolve) => {
      this.#gone = resolve
    })
    signalGroup(pid, 'SIGTERM')
    const kill = setTimeout(() => signalGroup(pid, 'SIGKILL'), stopGraceMs)
    await gone
    clearTimeout(kill)
  }

  #begun(pid: number): void {
    notePid(this.#pids, 'daemon', pid)
    if (this.#own?.started(pid) !== true) return
    this.#patience = setTimeout(() => {
      if (this.#own?.isGreeted === false) signalGroup(pid, 'SIGKILL')
    }, greetMs)
  }

  #ended(child: ChildProcess, code: number | null): void {
    if (this.#child !== child) return
    this.#child = null
    forgetPid(this.#pids, 'daemon')
    if (this.#patience !== null) clearTimeout(this.#patience)
    this.#gone?.()
    if (this.#stopping) return
    const isFinal = code !== null && finalCodes.includes(code)
    const isExchanged = this.#isExchanged
    this.#isExchanged = false
    if (isExchanged || this.#own?.exited(isFinal, Date.now()) === true) {
      this.#exits = []
      this.start()
      return
    }
    if (isFinal) this.#gaveUp(code)
    this.#later()
    this.#missed()
  }

  #later(): void {
    this.#exits = noteExit(this.#exits, Date.now())
    const delayMs = backoffMs(this.#exits.length, this.#config.backoff ?? usualBackoff)
    this.#timer = setTimeout(() => this.start(), delayMs)
  }
}

export interface KeeperParts {
  readonly pids: string
  readonly gaveUp: (code: number) => void
  /** It ended by itself, and is started again in a while. */
  readonly missed: () => void
  /** Says which daemon is started; null: always the one that was installed. */
  readonly own: Succession | null
}
