/**
 * An app slot runs one app process in its own process group, and optionally restarts it. The launcher has two
 * slots, `a` and `b`, so that the old and the new version can run side by side during an upgrade.
 */
import type { ChildProcess } from 'node:child_process'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '../../core/base/backoff.ts'
import { errorCode } from '../../core/base/errors.ts'
import {
  defaultBackoff,
  isCleanExit,
  recentExits,
  recordExit
} from '../../core/cutover/restart-backoff.ts'
import { openOutputPipes } from '../system/output-pipes.ts'
import { signalGroup } from '../system/deliver-signal.ts'
import { AppChannel } from './process/control-stream.ts'
import { openAppNetwork } from './process/network.ts'
import type {
  ServingMode,
  SlotRequests,
  SlotView,
  SpawnOrder,
  Traffic,
  LauncherEventDraft
} from './types.ts'
import type { RelayTarget } from './tcp-proxy/connection.ts'
import { SlotMeter } from './measure/slot-meter.ts'
import { OutputTail, type KillListener } from './logs.ts'
import { capTimeouts, type DrainTimeouts, type EarlyStop } from './sockets/routing.ts'
import { removePidFile, writePidFile } from './process/pid-files.ts'
import { PortGuard } from './sockets/ports.ts'
import { stopCommand, stopDescendants, stopGroup } from './process/stop.ts'
import {
  detachProcess,
  closeOutput,
  defaultPassOptions,
  startProcess,
  type Started,
  type Confine
} from './process/start.ts'
import type { RouteMemory } from './measure/route-memory.ts'

export interface ShutdownOptions {
  readonly drain: DrainTimeouts | null
  /** From the signal to SIGKILL. */
  readonly graceMs: number
  /** Limits the drain so that an app that exits promptly is stopped within this time. */
  readonly allMs?: number
}

/** What an `AppSlot` needs from the launcher. */
export interface SlotOptions {
  readonly name: 'a' | 'b'
  readonly pids: string
  readonly routes: RouteMemory
  readonly output: (bytes: Uint8Array, release: string) => void
  readonly emit: (emit: LauncherEventDraft) => void
  readonly incarnation: { readonly raise: () => number; readonly last: () => number }
  readonly socket: (name: string) => number | undefined
  /** Whether the start must be put off, because a port of the app is not free yet. */
  readonly mustWait?: (order: SpawnOrder) => Promise<boolean>
  /** Returns a function that confines a command, or an errno if the program is missing. */
  readonly confine: (order: SpawnOrder) => Promise<Confine | string>
  /** Drains the proxies; resolves with the number of requests cut off. */
  readonly drain: (
    target: RelayTarget,
    timeouts: DrainTimeouts,
    stop?: EarlyStop
  ) => Promise<number>
  /** Tells the hold proxy which of the slot's ports must get no connection. */
  readonly block?: (ports: readonly number[]) => void
  /** Kills processes that left the process group. */
  readonly sweep: () => Promise<void>
  /** Detects an OOM kill and its source. */
  readonly oom: (signal: string | null) => Promise<'own' | 'machine' | null>
  /** Called right after an unexpected exit; true if another slot took over. */
  readonly onExit: () => boolean
  readonly onKilled?: KillListener
}

/** Part of `allMs` reserved for the app to close its files. */
const closeMs = 10_000
const portPollMs = 250

export class AppSlot {
  /** How its release is stopped when the launcher stops. */
  ending: ShutdownOptions = { drain: null, graceMs: 5_000 }
  readonly meter: SlotMeter
  readonly ports: PortGuard
  readonly #options: SlotOptions
  readonly #counts = { connections: 0, lost: 0 }
  #order: SpawnOrder | null = null
  #tree = ''
  #tail = new OutputTail()
  #child: ChildProcess | null = null
  /** Leads the process group; unlike `#child`, kept while the rest of the group shuts down. */
  #leader: Started | null = null
  #channel: AppChannel | null = null
  #target: RelayTarget | null = null
  #status: SlotView['status'] = 'down'
  #restart = false
  /** Once activated, the process also restarts as active. */
  #live = false
  #inc: number | null = null
  #exits: readonly number[] = []
  #startedMs = 0
  #timer: NodeJS.Timeout | null = null
  #exitWaiters: (() => void)[] = []
  /** The process whose kill needs no further report. Several requests can be stopping it at once. */
  #skipsKillReport: Started | null = null
  /** The process that is being stopped because its public addresses cannot be opened. */
  #unreachable: Started | null = null
  /** Clean-up after the previous process. */
  #cleanup: Promise<unknown> = Promise.resolve()

  constructor(options: SlotOptions) {
    this.#options = options
    this.meter = new SlotMeter(options.routes)
    this.ports = new PortGuard(() => options.block?.([...this.ports.blocked]))
  }

  get isFree(): boolean {
    return this.#order === null || this.#status === 'down'
  }

  /** The relay target while the process runs or is stopping; otherwise null. */
  get target(): RelayTarget | null {
    return this.#status === 'up' || this.#status === 'ending' ? this.#target : null
  }

  get serving(): ServingMode | 'none' {
    const { pass = defaultPassOptions, ports = [], hold = false } = this.#order ?? {}
    if (pass.level > 0 && pass.sockets.length > 0) return 'pass'
    return ports.length === 0 ? 'none' : hold ? 'hold' : 'relay'
  }

  /** The order to restart with; null if restarts are off. */
  get restartOrder(): SpawnOrder | null {
    return this.#restart ? this.#order : null
  }

  get hasStream(): boolean {
    return this.#channel !== null
  }

  get traffic(): Traffic {
    const links = [...(this.#target?.links ?? [])]
    const staying = links.filter((link) => link.isStaying)
    const traffic = { ...this.#counts, open: links.length }
    if (staying.length === 0) return traffic
    const hasHttp2 = staying.some((link) => link.hiddenHttp2 === 'certain')
    return { ...traffic, staying: staying.length, needsSignal: hasHttp2 && this.#status === 'up' }
  }

  get requests(): SlotRequests {
    return this.meter.view(this.serving)
  }

  view(): SlotView | null {
    if (this.#order === null) return null
    const { release, gen, pass = defaultPassOptions } = this.#order
    return {
      release,
      tree: this.#tree,
      gen,
      status: this.#status,
      pid: this.#child?.pid ?? null,
      host: this.#target?.host,
      ports: this.#target?.ports ?? {},
      restart: this.#restart,
      exits: this.#exits.map((ms) => Math.round(Date.now() - (performance.now() - ms))),
      level: pass.level,
      live: this.#live,
      inc: this.#inc,
      word: this.#channel?.report ?? null,
      output: this.#tail.text,
      dropped: this.#channel?.dropped ?? 0
    }
  }

  keep(restart: boolean): void {
    this.#restart = restart
  }

  /**
   * Starts a process in a free slot and reports the outcome as an event. The slot is marked busy at
   * once, so that a new daemon sees the pending start.
   */
  async start(order: SpawnOrder, restart: boolean): Promise<void> {
    if (this.#order?.release !== order.release) this.#exits = []
    this.#order = order
    this.#tree = order.release
    this.#restart = restart
    this.#live = (order.pass ?? defaultPassOptions).mode === 'live'
    this.ports.reset()
    this.meter.clear(order.release)
    try {
      await this.#spawn(order)
    } catch (error) {
      if (this.#order === order && this.#status === 'waiting') this.#status = 'down'
      throw error
    }
  }

  /** Replaces the order without a restart. False unless a process is up. */
  renew(order: SpawnOrder): boolean {
    if (this.#status !== 'up' || this.#child === null) return false
    if (this.#order?.release !== order.release) this.meter.clear(order.release)
    this.#order = order
    return true
  }

  /** False if undelivered. `takeover` and `resume` carry a new, durable incarnation number. */
  send(line: string): boolean {
    if (this.#channel === null || this.#status !== 'up') return false
    if (line === 'OTA=release') this.meter.setStopping(true)
    if (line !== 'OTA=takeover' && line !== 'OTA=resume') return this.#channel.send(line)
    if (!this.#channel.isOpen) return false
    this.meter.setStopping(false)
    this.#live = true
    this.#inc = this.#options.incarnation.raise()
    return this.#channel.send(`${line}:${this.#inc}`)
  }

  /** Signals the process; SIGKILL goes to its whole group. */
  signal(name: NodeJS.Signals): boolean {
    const child = this.#child
    if (child?.pid === undefined) return false
    return name === 'SIGKILL' ? signalGroup(child.pid, name) : child.kill(name)
  }

  /**
   * Drains if asked, signals, kills the group if needed, and emits `ended`. A process that
   * `isUnused` has no data to lose, so its kill is not reported.
   */
  async end(
    { drain, graceMs, allMs = Infinity }: ShutdownOptions,
    isUnused = false
  ): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#restart = false
    const leader = this.#leader
    const order = this.#order
    const target = this.#target
    if (isUnused) this.#skipsKillReport = leader
    this.#status = 'ending'
    this.meter.setStopping(true)
    let stopped: Promise<void> | undefined
    const signal = (leftMs: number): void => {
      stopped ??= this.#stop(leader, order, graceMs + leftMs)
    }
    const stop = { signal, extraMs: Math.min(graceMs / 2, closeMs) }
    const timeouts = drain && capTimeouts(drain, Math.max(0, allMs - closeMs))
    const lost =
      timeouts !== null && target !== null ? await this.#drain(target, timeouts, stop) : 0
    signal(0)
    await stopped
    // A concurrent call may have finished first, and the slot may hold a new process.
    if (this.#order !== order) return
    await this.#trackCleanup(this.#options.sweep())
    if (this.#order !== order) return
    this.#clear()
    this.#options.emit({ slot: this.#options.name, what: 'ended', lost })
  }

  /** Stops a process whose public addresses cannot be opened, and reports that as a failed start. */
  failListening(): void {
    if (this.#status !== 'up' || this.#unreachable === this.#leader) return
    this.#unreachable = this.#leader
    void this.#stop(this.#leader, this.#order, this.ending.graceMs)
  }

  /** Leaves the process running when the launcher exits. */
  detach(): void {
    const leader = this.#leader
    if (this.#child === null || leader === null) return
    this.#child = null
    this.#leader = null
    this.#order = null
    this.#channel?.close()
    detachProcess(leader)
  }

  async #stop(leader: Started | null, order: SpawnOrder | null, graceMs: number): Promise<void> {
    if (this.#leader !== leader || leader?.child.pid === undefined) return
    const { child, tag } = leader
    const how = { signal: order?.signal ?? 'SIGTERM', target: order?.stopTarget, graceMs, tag }
    if ((await stopCommand(leader.child.pid, how)) && this.#skipsKillReport !== leader) {
      this.#skipsKillReport = leader
      this.#options.onKilled?.({ release: order?.release ?? null, process: null, graceMs })
    }
    if (this.#child === child) await this.#waitForExit()
    void closeOutput(leader)
  }

  /** Drains the proxies, and asks an app with a control stream to drain itself. */
  async #drain(target: RelayTarget, timeouts: DrainTimeouts, stop: EarlyStop): Promise<number> {
    const lost = this.#options.drain(target, timeouts, this.#channel === null ? stop : undefined)
    if (this.#channel?.send('OTA=drain') === true && this.#child !== null) {
      const gone = this.#waitForExit()
      await Promise.race([
        gone,
        sleep(timeouts.lingerMs + timeouts.drainMaxMs, undefined, { ref: false })
      ])
    }
    return await lost
  }

  async #waitForExit(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#exitWaiters.push(resolve)
    })
  }

  #markWaiting(): void {
    this.#status = 'waiting'
  }

  async #spawn(order: SpawnOrder): Promise<void> {
    const { name, incarnation, emit, pids, socket } = this.#options
    const output = (bytes: Uint8Array): void => this.#options.output(bytes, order.release)
    this.#markWaiting()
    await this.#cleanup
    if (await this.#mustWait(order)) return
    const confine = await this.#options.confine(order)
    const network = await openAppNetwork(order, output)
    const pipes = await openOutputPipes()
    // Stopped or replaced in the meantime.
    const isObsolete = this.#order !== order || this.#status === 'ending' || this.#child !== null
    if (isObsolete || typeof confine === 'string' || typeof network === 'string') {
      pipes.close()
      if (typeof network !== 'string') network.close()
      const errno = [confine, network].find((result) => typeof result === 'string')
      return isObsolete ? undefined : this.#failed(null, String(errno))
    }
    if (this.#live) this.#inc = incarnation.raise()
    this.#tail = new OutputTail()
    const started = startProcess({
      order,
      ports: network.address.ports,
      incarnation: this.#inc ?? incarnation.last(),
      socket,
      pipes,
      output: (bytes) => {
        this.#tail.write(bytes)
        output(bytes)
      },
      confine: (argv, context) => confine(argv, context, network.enter)
    })
    const { child, stream, tag } = started
    network.attach(child)
    for (const pipe of started.output) pipe.on('data', this.meter.outputListener())
    this.#child = child
    this.#leader = started
    this.#tree = order.release
    const { release, proxyProtocol, trustedProxies } = order
    const proxy = { release, proxyProtocol, trustedProxies, blocked: this.ports.blocked }
    const counters = { counts: this.#counts, meter: this.meter.requests }
    this.#target = { ...network.address, ...proxy, links: new Set(), ...counters, served: false }
    this.#status = 'up'
    this.meter.setStopping(false)
    child.once('error', (error: NodeJS.ErrnoException) => {
      if (child.pid === undefined) this.#failed(child, error.code ?? 'unknown')
    })
    this.#startedMs = performance.now()
    child.once('exit', (code, signal) => void this.#exited(started, code, signal))
    if (child.pid === undefined) return
    this.#channel = stream === null ? null : this.#listenTo(stream, order)
    const { pid } = child
    const how = {
      signal: order.signal,
      target: order.stopTarget,
      graceMs: this.ending.graceMs,
      tag
    }
    writePidFile(pids, name, pid, how)
    const ports = network.address.host === undefined ? Object.values(network.address.ports) : []
    this.ports.watch({
      pid,
      tag,
      ports,
      stop: () => void stopGroup(pid, { ...how, graceMs: 2_000 })
    })
    emit({ slot: name, what: 'started', pid, ...network.address })
    if (this.#live) this.#channel?.send(`OTA=takeover:${this.#inc}`)
  }

  async #mustWait(order: SpawnOrder): Promise<boolean> {
    if ((await this.#options.mustWait?.(order)) !== true) return false
    if (this.#order === order && this.#status === 'waiting')
      this.#timer = setTimeout(() => void this.#respawn(), portPollMs)
    return true
  }

  #listenTo(stream: Socket, order: SpawnOrder): AppChannel {
    const { name, emit } = this.#options
    const isCurrent = (): boolean => this.#channel === channel
    const channel = new AppChannel(stream, {
      watchdogMs: (order.pass ?? defaultPassOptions).watchdogMs,
      onMessage: (message) => {
        if (isCurrent()) emit({ slot: name, what: 'said', said: message })
      },
      onWatchdog: () => {
        if (!isCurrent() || this.#status !== 'up') return
        emit({ slot: name, what: 'watchdog' })
        // A committed release restarts without the daemon. During a trial the daemon decides.
        if (this.#restart) this.signal('SIGKILL')
      },
      onClosed: () => {
        if (isCurrent() && this.#status === 'up') emit({ slot: name, what: 'stream-closed' })
      }
    })
    return channel
  }

  #failed(child: ChildProcess | null, errno: string): void {
    if (this.#child !== child) return
    this.#child = null
    this.#status = 'down'
    this.#exits = recordExit(this.#exits, performance.now())
    this.#options.onExit()
    this.#options.emit({ slot: this.#options.name, what: 'spawn-failed', errno })
    if (this.#restart) this.#scheduleRestart()
  }

  async #exited(started: Started, code: number | null, signal: string | null): Promise<void> {
    const { child, tag } = started
    if (this.#child !== child) return
    this.#child = null
    this.ports.onExit()
    removePidFile(this.#options.pids, this.#options.name)
    for (const resolve of this.#exitWaiters.splice(0)) resolve()
    if (this.#status === 'ending') return
    const isClean = isCleanExit(code, performance.now() - this.#startedMs)
    const outputRead = closeOutput(started)
    this.#leader = null
    this.#status = 'down'
    this.#channel?.close()
    // Its children must not keep the port or the state.
    if (child.pid !== undefined) signalGroup(child.pid, 'SIGKILL')
    const order = this.#order
    // Roll back before any asynchronous work.
    const isRolledBack = this.#options.onExit()
    const oom = await this.#trackCleanup(this.#cleanUpAfterExit(signal, tag))
    await outputRead
    const served = this.#target?.served === true
    const cause = isRolledBack ? null : await this.ports.explainExit(this.#tail.text, served)
    // Stopped or replaced in the meantime.
    if (this.#order !== order || this.#status !== 'down') return
    if (cause === 'retry') return await this.#respawn()
    if (cause === 'taken' || this.#unreachable === started) return this.#failed(null, 'EADDRINUSE')
    this.#exits = (isClean ? recentExits : recordExit)(this.#exits, performance.now())
    const restarting = this.#restart
    if (restarting) this.#scheduleRestart()
    const exit = { code, signal, restarting, oom, output: this.#tail.text }
    this.#options.emit({ slot: this.#options.name, what: 'exited', ...exit })
  }

  /** Makes the next start wait for `work`. */
  async #trackCleanup<T>(work: Promise<T>): Promise<T> {
    this.#cleanup = Promise.allSettled([this.#cleanup, work])
    return await work
  }

  /** Kills leftover processes and reports any OOM kill. */
  async #cleanUpAfterExit(signal: string | null, tag?: number): Promise<'own' | 'machine' | null> {
    const oom = await this.#options.oom(signal)
    await this.#options.sweep()
    await stopDescendants(tag, 0)
    return oom
  }

  #scheduleRestart(): void {
    this.#markWaiting()
    this.#timer = setTimeout(
      () => void this.#respawn(),
      backoffMs(this.#exits.length, defaultBackoff)
    )
  }

  /** No caller awaits a restart, so errors become events. */
  async #respawn(): Promise<void> {
    if (this.#order === null || this.#child !== null || this.#status === 'ending') return
    try {
      await this.#spawn(this.#order)
    } catch (error) {
      if (!(error instanceof Error)) throw error
      this.#failed(null, errorCode(error) ?? 'unknown')
    }
  }

  #clear(): void {
    removePidFile(this.#options.pids, this.#options.name)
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
    this.#exitWaiters = []
    this.#exits = []
  }
}
