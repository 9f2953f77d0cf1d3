import type { ChildProcess } from 'node:child_process'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCode } from '../../base/errors.ts'
import { backoffMs, noteExit } from '../../cutover/keepalive.ts'
import { Channel } from './channel.ts'
import type { LauncherNews, Serving, SlotView, SpawnOrder, Traffic } from './config.ts'
import type { Target } from './link.ts'
import { OutputTail } from './output.ts'
import { within, type Patience } from './patience.ts'
import { forgetPid, notePid } from './pids.ts'
import { freePort, someTaken } from './ports.ts'
import { stopGroup } from './process-group.ts'
import { leaveAlone, letGo, plain, startProcess, type Dressed } from './start.ts'
import { signalGroup } from '../signal-group.ts'

export interface SlotOptions {
  readonly name: 'a' | 'b'
  readonly pids: string
  readonly output: (bytes: Uint8Array) => void
  readonly news: (news: LauncherNews) => void
  readonly incarnation: { readonly raise: () => number; readonly last: () => number }
  readonly socket: (name: string) => number | undefined
  /** Puts what takes rights away before a program; an errno where the program is not there. */
  readonly dress: (order: SpawnOrder) => Promise<((argv: readonly string[]) => Dressed) | string>
  /** Lets what stands before the app finish; resolves with the requests cut off. */
  readonly drain: (target: Target, how: Patience) => Promise<number>
  /** Ends what left the process group. */
  readonly sweep: () => Promise<void>
  /** Whether the system ended it for want of memory, and whose. */
  readonly oom: (signal: string | null) => Promise<'own' | 'machine' | null>
  /** Called at once after an exit that nobody asked for; true if another one serves now. */
  readonly onExit: () => boolean
}

export interface Ending {
  readonly drain: Patience | null
  /** From the signal to SIGKILL. */
  readonly graceMs: number
  /** Limits the drain so that an app that exits promptly is stopped within this time. */
  readonly allMs?: number
}

/** Starts on another port, when somebody took the chosen one in between. */
const portTriesMax = 5
/** What is left of a bounded end for closing files, once the connections had their time. */
const closeMs = 10_000
/** Output still on its way after the exit. */
const lastWordsMs = 500

/** One process of the app, in a process group of its own, started again if so ordered. */
export class AppSlot {
  /** How its release is stopped when the launcher stops. */
  ending: Ending = { drain: null, graceMs: 5_000 }
  readonly #options: SlotOptions
  readonly #counts = { connections: 0, lost: 0 }
  #order: SpawnOrder | null = null
  #tree = ''
  #tail = new OutputTail()
  #child: ChildProcess | null = null
  /** Leads the process group; unlike `#child`, kept while the rest of the group shuts down. */
  #leader: ChildProcess | null = null
  #channel: Channel | null = null
  #target: Target | null = null
  #status: SlotView['status'] = 'down'
  #restart = false
  /** Put in charge once: from then on it is started to serve. */
  #live = false
  #inc: number | null = null
  #exits: readonly number[] = []
  #portTries = 0
  #timer: NodeJS.Timeout | null = null
  #gone: (() => void)[] = []
  /** What the last process left behind is being ended. */
  #tidying: Promise<unknown> = Promise.resolve()

  constructor(options: SlotOptions) {
    this.#options = options
  }

  get isFree(): boolean {
    return this.#order === null || this.#status === 'down'
  }

  /** Whether its process runs, ending or not. */
  get target(): Target | null {
    return this.#status === 'up' || this.#status === 'ending' ? this.#target : null
  }

  /** Who accepts the connections of its process. */
  get serving(): Serving | 'none' {
    const { pass = plain, ports = [], hold = false } = this.#order ?? {}
    if (pass.level > 0 && pass.sockets.length > 0) return 'pass'
    return ports.length === 0 ? 'none' : hold ? 'hold' : 'relay'
  }

  /** What it was started with, if it is started again after an exit; null: it is not. */
  get kept(): SpawnOrder | null {
    return this.#restart ? this.#order : null
  }

  get hasStream(): boolean {
    return this.#channel !== null
  }

  get traffic(): Traffic {
    return { ...this.#counts, open: this.#target?.links.size ?? 0 }
  }

  view(): SlotView | null {
    if (this.#order === null) return null
    const { release, gen, pass = plain } = this.#order
    return {
      release,
      tree: this.#tree,
      gen,
      status: this.#status,
      pid: this.#child?.pid ?? null,
      ports: this.#target?.ports ?? {},
      restart: this.#restart,
      exits: this.#exits,
      level: pass.level,
      live: this.#live,
      inc: this.#inc,
      word: this.#channel?.word ?? null,
      output: this.#tail.text,
      dropped: this.#channel?.dropped ?? 0
    }
  }

  keep(restart: boolean): void {
    this.#restart = restart
  }

  /**
   * Starts the process; the outcome is news. The slot must be free, and is taken at once: a daemon
   * that comes meanwhile has to know that somebody is on the way.
   */
  async start(order: SpawnOrder, restart: boolean): Promise<void> {
    if (this.#order?.release !== order.release) this.#exits = []
    this.#order = order
    this.#tree = order.release
    this.#restart = restart
    this.#live = (order.pass ?? plain).mode === 'live'
    this.#portTries = 0
    try {
      await this.#spawn(order)
    } catch (error) {
      if (this.#order === order && this.#status === 'waiting') this.#status = 'down'
      throw error
    }
  }

  /**
   * From now on the process counts as what `order` names, and the next start is made by it. False:
   * none runs, or it is being ended.
   */
  renew(order: SpawnOrder): boolean {
    if (this.#status !== 'up' || this.#child === null) return false
    this.#order = order
    return true
  }

  /**
   * Says one line to the app; false when nobody reads it. `takeover` and `resume` bear the number
   * of a new life, durable before they are said.
   */
  say(line: string): boolean {
    if (this.#channel === null || this.#status !== 'up') return false
    if (line !== 'OTA=takeover' && line !== 'OTA=resume') return this.#channel.send(line)
    if (!this.#channel.isOpen) return false
    this.#live = true
    this.#inc = this.#options.incarnation.raise()
    return this.#channel.send(`${line}:${this.#inc}`)
  }

  /** One signal; SIGKILL is for the whole group. */
  signal(name: NodeJS.Signals): boolean {
    const child = this.#child
    if (child?.pid === undefined) return false
    return name === 'SIGKILL' ? signalGroup(child.pid, name) : child.kill(name)
  }

  /** Drains if asked, signals, kills the group in the end. `ended` is the news of it. */
  async end({ drain, graceMs, allMs = Infinity }: Ending): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#restart = false
    const child = this.#leader
    const order = this.#order
    const target = this.#target
    this.#status = 'ending'
    const drainMs = Math.max(0, allMs - closeMs)
    const lost =
      drain !== null && target !== null ? await this.#drain(target, within(drain, drainMs)) : 0
    if (this.#leader === child && child?.pid !== undefined) {
      await stopGroup(child.pid, { signal: order?.signal ?? 'SIGTERM', graceMs })
      if (this.#child === child) await this.#whenGone()
      setTimeout(() => letGo(child), lastWordsMs).unref()
    }
    // Asked twice, ended once: a drain that was cut short finds its work done, and may find another
    // process here, which is not to be ended.
    if (this.#order !== order) return
    await this.#tidy(this.#options.sweep())
    if (this.#order !== order) return
    this.#clear()
    this.#options.news({ slot: this.#options.name, what: 'ended', lost })
  }

  /** At the end of the launcher: its process goes on by itself, with what it was given. */
  leave(): void {
    const child = this.#child
    if (child === null) return
    this.#child = null
    this.#leader = null
    this.#order = null
    this.#channel?.close()
    leaveAlone(child)
  }

  /** The app drains its own connections if it can be asked to; else those before it are drained. */
  async #drain(target: Target, how: Patience): Promise<number> {
    const lost = this.#options.drain(target, how)
    if (this.#channel?.send('OTA=drain') === true && this.#child !== null) {
      const gone = this.#whenGone()
      await Promise.race([gone, sleep(how.lingerMs + how.drainMaxMs, undefined, { ref: false })])
    }
    return await lost
  }

  async #whenGone(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#gone.push(resolve)
    })
  }

  #isComing(): void {
    this.#status = 'waiting'
  }

  async #spawn(order: SpawnOrder): Promise<void> {
    const { name, incarnation, news, output, pids, socket } = this.#options
    this.#isComing()
    await this.#tidying
    const ports: Record<string, number> = {}
    for (const port of order.ports) ports[port] = await freePort()
    const dress = await this.#options.dress(order)
    // Ended or replaced while we looked.
    if (this.#order !== order || this.#status === 'ending' || this.#child !== null) return
    if (typeof dress === 'string') {
      this.#failed(null, dress)
      return
    }
    if (this.#live) this.#inc = incarnation.raise()
    this.#tail = new OutputTail()
    const { child, stream } = startProcess({
      order,
      ports,
      incarnation: this.#inc ?? incarnation.last(),
      socket,
      output: (bytes) => {
        this.#tail.write(bytes)
        output(bytes)
      },
      dress
    })
    this.#child = child
    this.#leader = child
    this.#tree = order.release
    const { proxyProtocol } = order
    this.#target = { ports, proxyProtocol, links: new Set(), counts: this.#counts, served: false }
    this.#status = 'up'
    child.once('error', (error: NodeJS.ErrnoException) => {
      if (child.pid === undefined) this.#failed(child, error.code ?? 'unknown')
    })
    child.once('exit', (code, signal) => void this.#exited(child, code, signal))
    if (child.pid === undefined) return
    this.#channel = stream === null ? null : this.#listenTo(stream, order)
    notePid(pids, name, child.pid, { signal: order.signal, graceMs: this.ending.graceMs })
    news({ slot: name, what: 'started', pid: child.pid, ports })
    if (this.#live) this.#channel?.send(`OTA=takeover:${this.#inc}`)
  }

  #listenTo(stream: Socket, order: SpawnOrder): Channel {
    const { name, news } = this.#options
    const isCurrent = (): boolean => this.#channel === channel
    const channel = new Channel(stream, {
      watchdogMs: (order.pass ?? plain).watchdogMs,
      onSaid: (said) => {
        if (isCurrent()) news({ slot: name, what: 'said', said })
      },
      onSilent: () => {
        if (!isCurrent() || this.#status !== 'up') return
        news({ slot: name, what: 'watchdog' })
        // Committed: it is started again, daemon or not. On trial the daemon decides.
        if (this.#restart) this.signal('SIGKILL')
      },
      onClosed: () => {
        if (isCurrent() && this.#status === 'up') news({ slot: name, what: 'stream-closed' })
      }
    })
    return channel
  }

  #failed(child: ChildProcess | null, errno: string): void {
    if (this.#child !== child) return
    this.#child = null
    this.#status = 'down'
    this.#exits = noteExit(this.#exits, Date.now())
    this.#options.onExit()
    this.#options.news({ slot: this.#options.name, what: 'spawn-failed', errno })
    if (this.#restart) this.#again()
  }

  async #exited(child: ChildProcess, code: number | null, signal: string | null): Promise<void> {
    if (this.#child !== child) return
    this.#child = null
    forgetPid(this.#options.pids, this.#options.name)
    for (const resolve of this.#gone.splice(0)) resolve()
    if (this.#status === 'ending') return
    setTimeout(() => letGo(child), lastWordsMs).unref()
    this.#leader = null
    this.#status = 'down'
    this.#channel?.close()
    // What it started must not hold its port or its state.
    if (child.pid !== undefined) signalGroup(child.pid, 'SIGKILL')
    const order = this.#order
    // Nothing stands between an exit and a take-back.
    const isTakenBack = this.#options.onExit()
    const oom = await this.#tidy(this.#tidyUp(signal))
    const isPortLost = !isTakenBack && (await this.#lostItsPort())
    // Ended, or in the hands of another one, while we looked.
    if (this.#order !== order || this.#status !== 'down') return
    if (isPortLost) {
      this.#portTries++
      await this.#spawnAgain()
      return
    }
    this.#exits = noteExit(this.#exits, Date.now())
    const restarting = this.#restart
    if (restarting) this.#again()
    const exit = { code, signal, restarting, oom, output: this.#tail.text }
    this.#options.news({ slot: this.#options.name, what: 'exited', ...exit })
  }

  /** Who comes next in this slot waits for `work`, which ends what was left in it. */
  async #tidy<T>(work: Promise<T>): Promise<T> {
    this.#tidying = Promise.allSettled([this.#tidying, work])
    return await work
  }

  /** Ends what a process left behind; tells whether it ended for want of memory, and whose. */
  async #tidyUp(signal: string | null): Promise<'own' | 'machine' | null> {
    const oom = await this.#options.oom(signal)
    await this.#options.sweep()
    return oom
  }

  async #lostItsPort(): Promise<boolean> {
    const { ports, served } = this.#target ?? { ports: {}, served: true }
    if (served || this.#portTries >= portTriesMax) return false
    return await someTaken(Object.values(ports))
  }

  #again(): void {
    this.#isComing()
    this.#timer = setTimeout(() => void this.#spawnAgain(), backoffMs(this.#exits.length))
  }

  /** Nobody waits for this start: what goes wrong is news like any other failed one. */
  async #spawnAgain(): Promise<void> {
    if (this.#order === null || this.#child !== null || this.#status === 'ending') return
    try {
      await this.#spawn(this.#order)
    } catch (error) {
      if (!(error instanceof Error)) throw error
      this.#failed(null, errorCode(error) ?? 'unknown')
    }
  }

  #clear(): void {
    forgetPid(this.#options.pids, this.#options.name)
    for (const link of this.#target?.links ?? []) link.cut()
    this.#channel?.close()
    this.#order = null
    this.#child = null
    this.#leader = null
    this.#channel = null
    this.#target = null
    this.#status = 'down'
    this.#live = false
    this.#inc = null
    this.#gone = []
    this.#exits = []
  }
}
