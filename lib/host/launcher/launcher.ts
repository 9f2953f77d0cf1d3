/**
 * The launcher is to a node what the master process is to nginx: a small, long-lived parent that
 * holds the listening sockets while its children are replaced. Its children are the daemon and up
 * to two versions of the app. The daemon can therefore crash or be upgraded without a lost request.
 *
 * The daemon tells the launcher what to do over `run/launcher.sock`. The launcher acts by itself
 * only to restart a child, to start the app if no daemon does, and to switch back to the old
 * version when the new version exits. The daemon enables that last step, the armed rollback, in
 * advance.
 */
import { VERSION } from '../../core/base/package-version.ts'
import { existsSync, realpathSync } from 'node:fs'
import { join, isAbsolute } from 'node:path'
import { OtaError, isOtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { Log } from '../../core/base/ports.ts'
import { errnoOf, isSystemError } from '../system/system-errors.ts'
import {
  containerViolation,
  listenViolation,
  spawnViolation,
  type LauncherPolicy
} from '../sandbox/privileges/launcher-policy.ts'
import { isSendable } from './process/control-stream.ts'
import { FallbackStarter, SavedApps, type SavedApp } from './fallback-start.ts'
import type { LaunchConfig, LauncherView, OutputListener, SpawnOrder } from './types.ts'
import { DaemonSupervisor } from './daemon-supervisor.ts'
import type { RequestWait } from './sockets/routing.ts'
import { Frontend, type PublicAddress } from './frontend.ts'
import { describeKill, recordKill, TimedOutputLog, type KillListener } from './logs.ts'
import { LingeringPorts } from './sockets/port-owner.ts'
import { Incarnation, RunFolder } from './home-lock.ts'
import {
  handleCommand,
  launcherCommands,
  type CommandHandlers,
  type CommandReply
} from './requests.ts'
import { RouteMemory } from './measure/route-memory.ts'
import { endStrays } from './process/stop.ts'
import { ProcessSet } from './workers/process-set.ts'
import { Confinement } from './process/confinement.ts'
import { LauncherServer } from './control-server.ts'
import { AppSlot, type ShutdownOptions } from './slot.ts'
import { socketPath } from './unix-socket.ts'
import { DaemonSelector } from './self-update/daemon-selector.ts'

const strayGraceMs = 1_000
const socketRetryMs = 2_000
/** Limits the drain at shutdown, because many service managers wait only a minute. */
const stopMs = 55_000
const defaultShutdown: ShutdownOptions = {
  drain: { lingerMs: 1_500, drainMaxMs: 30_000 },
  graceMs: 5_000
}

/** Owns a home's public ports, app processes and daemon, and is never replaced while they run. */
export class Launcher {
  readonly #config: LaunchConfig
  readonly #log: Log
  readonly #onOutput: OutputListener
  readonly #run: RunFolder
  readonly #pids: string
  readonly #slots: Readonly<Record<'a' | 'b', AppSlot>>
  readonly #front: Frontend
  readonly #confinement: Confinement
  readonly #lingering = new LingeringPorts()
  readonly #processes: ProcessSet
  readonly #routes = new RouteMemory()
  #inc: Incarnation | null = null
  #output: TimedOutputLog | null = null
  readonly #server: LauncherServer
  readonly #daemon: DaemonSupervisor
  readonly #selector: DaemonSelector | null
  readonly #fallback: FallbackStarter
  #hasRouted = false
  readonly #saved: SavedApps
  #armed: { on: 'a' | 'b'; to: 'a' | 'b' } | null = null
  #ending: ShutdownOptions = defaultShutdown
  #stopped: Promise<void> | null = null
  readonly #exit = Promise.withResolvers<number>()
  /** Resolves with the exit code of the launcher. */
  readonly ended: Promise<number> = this.#exit.promise

  readonly #onKilled: KillListener = (kill) => {
    recordKill(this.#config.home, { atMs: Date.now(), ...kill })
    this.#log('app-killed', { ...kill, text: describeKill(kill) })
  }

  constructor(config: LaunchConfig, log: Log, onOutput: OutputListener = noop) {
    this.#config = config
    this.#log = log
    this.#onOutput = onOutput
    this.#run = new RunFolder(config)
    this.#pids = join(this.#run.path, 'pids')
    this.#confinement = new Confinement(config, log)
    this.#slots = { a: this.#slot('a'), b: this.#slot('b') }
    this.#processes = new ProcessSet({
      pids: this.#pids,
      appPids: () => Object.values(this.#slots).flatMap((slot) => slot.view()?.pid ?? []),
      confinement: this.#confinement,
      incarnation: () => this.#counter().last,
      onKilled: this.#onKilled,
      output: (bytes, release) => {
        this.#output?.writeLines(bytes, release)
        this.#onOutput('further', bytes)
      }
    })
    this.#front = new Frontend({
      pids: this.#pids,
      slots: this.#slots,
      failed: (slot, error) => {
        log('front-failed', { slot, message: error.message })
        this.#slots[slot].failListening()
      }
    })
    this.#server = new LauncherServer((command, request) =>
      handleCommand(this.#handlers, command, request)
    )
    this.#selector = config.own
      ? new DaemonSelector({
          home: join(config.home, 'self'),
          own: config.own,
          log,
          exchange: () => this.#daemon.exchange(),
          starts: () => this.#daemon.starts,
          isBusy: () => Object.values(this.#slots).every((slot) => !slot.isFree)
        })
      : null
    this.#saved = new SavedApps(config.home)
    this.#fallback = new FallbackStarter({
      apps: this.#saved,
      log,
      listen: async ({ listens }) => {
        for (const request of listens) await this.#listen(launcherCommands.listen.parse(request))
      },
      start: async ({ order, ending }) => {
        this.#ending = ending
        await this.#spawn('a', order, true)
        await this.#route('a')
        this.#processes.activate('a')
      },
      serve: async ({ order }) => await this.#routeFirst(order)
    })
    this.#daemon = new DaemonSupervisor(config, {
      pids: this.#pids,
      onFatalExit: (code) => this.#onFatalExit(code),
      onUnexpectedExit: () => this.#fallback.onDaemonExit(),
      own: this.#selector
    })
  }

  /** Locks the home, stops leftover processes and starts the daemon. Throws `LOCKED`. */
  async start(): Promise<void> {
    this.#run.take()
    const strays = await endStrays(this.#pids, strayGraceMs, this.#onKilled)
    if (strays.length > 0) this.#log('strays-ended', { count: strays.length })
    if (this.#stopped !== null) return
    this.#inc = new Incarnation(this.#config.home)
    this.#output = new TimedOutputLog(join(this.#config.home, 'log'))
    this.#routes.load(join(this.#run.path, 'routes'), performance.now())
    this.#front.loadAssets(this.#config.home, this.#routes)
    await this.#confinement.init()
    if (this.#stopped !== null) return
    await this.#openSockets(true)
    if (this.#stopped !== null) return
    if (this.#server.isListening) this.#fallback.wait()
    else void this.#fallback.start()
    this.#daemon.start()
  }

  /** Drains and stops the app and the daemon. Idempotent. */
  async stop(code = 0): Promise<void> {
    this.#stopped ??= this.#stop(code)
    await this.#stopped
  }

  /** Replaces the daemon, for example after a package upgrade. The app keeps running. */
  restartDaemon(): void {
    if (this.#stopped === null) this.#daemon.exchange()
  }

  async #stop(code: number): Promise<void> {
    this.#front.addresses.close()
    this.#server.close()
    this.#selector?.close()
    this.#fallback.disable()
    const slots = Object.values(this.#slots).filter((slot) => !slot.isFree)
    const allMs = this.#config.stopMs ?? stopMs
    const ends = slots.map(async (slot) => await slot.end({ ...slot.ending, allMs }))
    await Promise.all([this.#daemon.stop(code === 0), this.#processes.stop(), ...ends])
    this.#front.stop()
    this.#routes.save()
    await this.#saved.flush()
    this.#output?.close()
    this.#run.release()
    this.#exit.resolve(code)
  }

  #onFatalExit(code: number): void {
    const hasApp = Object.values(this.#slots).some((slot) => !slot.isFree)
    // A daemon that cannot start must not stop the app or keep it from restarting.
    if (hasApp && code === 2) return
    if (code !== 2) void this.stop(code)
    else {
      void this.#fallback.start().then((isStarted) => {
        if (!isStarted) void this.stop(code)
      })
    }
  }

  /**
   * Opens the sockets for daemons. A home without a release has nothing to keep running, so there a
   * failure is thrown. Otherwise it is repeated until the disk can be written.
   */
  async #openSockets(isFirst: boolean): Promise<void> {
    try {
      if (!isFirst) this.#run.take()
      await this.#server.listen(socketPath(this.#run.path, 'launcher.sock'))
      await this.#selector?.open()
    } catch (error) {
      if (!isSystemError(error) && !isOtaError(error)) throw error
      if (isFirst && !existsSync(join(this.#config.home, 'current'))) throw error
      if (isFirst) this.#log('home-not-writable', { text: `${error.message}; trying again` })
      const retry = () => void (this.#stopped ?? this.#openSockets(false))
      setTimeout(retry, socketRetryMs).unref()
    }
    if (this.#stopped === null) return
    this.#server.close()
    this.#selector?.close()
  }

  #slot(name: 'a' | 'b'): AppSlot {
    return new AppSlot({
      name,
      pids: this.#pids,
      routes: this.#routes,
      incarnation: { raise: () => this.#counter().raise(), last: () => this.#counter().last },
      socket: (socket) => this.#front.addresses.descriptor(name, socket),
      output: (bytes, release) => {
        this.#output?.write(bytes, release)
        this.#onOutput(name, bytes)
      },
      mustWait: async ({ ownAddresses = [] }) =>
        await this.#lingering.mustWait(ownAddresses, (text) => this.#log('port-lingers', { text })),
      confine: async (order) => {
        await this.#front.addresses.prepare(name)
        return await this.#confinement.confine(name, order)
      },
      drain: async (target, how, stop) => await this.#front.drain(name, target, how, stop),
      block: (ports) => this.#front.block(name, ports),
      sweep: async () => {
        await this.#confinement.sweep(name)
        // A handover is over once the old process has ended, so the new addresses must be open then.
        await this.#front.addresses.idle()
      },
      oom: async (signal) => await this.#confinement.oom(name, signal),
      onKilled: this.#onKilled,
      onExit: () => {
        this.#front.setSplit(null)
        return this.#rollBack(name)
      },
      emit: (event) => {
        this.#log(`slot-${event.what}`, { slot: name })
        // A restarted process has new ports.
        if (event.what === 'started' && this.#front.routed === name) void this.#front.reroute()
        if (this.#slots[name].isFree) this.#front.onSlotFree()
        this.#server.emit(event)
        this.#selector?.reconcile()
      }
    })
  }

  /** A daemon can end between starting the app and routing to it. */
  async #routeFirst({ release, gen }: SpawnOrder): Promise<void> {
    const name = (['a', 'b'] as const).find((slot) => {
      const view = this.#slots[slot].view()
      if (view?.release !== release || view.gen !== gen) return false
      const mayServe = view.live && view.word?.state !== 'released'
      return mayServe && view.status !== 'ending' && view.status !== 'down'
    })
    if (name === undefined || this.#hasRouted || this.#stopped !== null) return
    await this.#route(name)
    this.#processes.activate(name)
  }

  async #route(slot: 'a' | 'b' | null): Promise<void> {
    this.#hasRouted = true
    this.#processes.onRoute(slot)
    await this.#front.route(slot)
  }

  /** A daemon that has taken control during the wait believes that the app is still served. */
  async #pause(wait: RequestWait): Promise<void> {
    const { terms } = this.#server
    await this.#front.awaitLongRequests(wait)
    if (terms === this.#server.terms && this.#stopped === null) await this.#route(null)
    else await this.#front.reroute()
  }

  #counter(): Incarnation {
    if (this.#inc === null) throw new Error('the launcher is not started')
    return this.#inc
  }

  /** Switches to the warm old version without needing the daemon or the disk. */
  #rollBack(exited: 'a' | 'b'): boolean {
    const armed = this.#armed
    if (armed === null || armed.on !== exited) return false
    this.#armed = null
    const warm = this.#slots[armed.to]
    if (warm.target === null) return false
    warm.send('OTA=resume')
    void this.#route(armed.to)
    this.#processes.activate(armed.to)
    this.#server.emit({ slot: exited, what: 'took-back', to: armed.to })
    return true
  }

  readonly #handlers: CommandHandlers = {
    hello: () => {
      this.#fallback.onHello()
      this.#selector?.onHello()
      return this.#view()
    },
    list: () => this.#view(),
    'fall-back': () => void this.#fallback.start(),
    listen: async (listen) => ({ addr: await this.#listen(listen) }),
    unlisten: async ({ name }) => await this.#front.addresses.remove(name),
    route: async ({ slot, wait }) => await (wait ? this.#pause(wait) : this.#route(slot)),
    split: ({ split }) => ({ applied: this.#front.setSplit(split) }),
    routes: ({ slot, after }) => this.#slots[slot].meter.routes(after),
    assets: () => this.#front.loadAssets(this.#config.home, this.#routes),
    confirm: ({ slot }) => ({ isOwn: this.#slots[slot].ports.confirm() }),
    spawn: async ({ slot, run, restart }) => await this.#startApp(slot, run, restart),
    renew: ({ slot, run }) => this.#renew(slot, run),
    keep: ({ slot, restart }) => {
      this.#slots[slot].keep(restart)
      this.#saveApp(slot)
    },
    send: ({ slot, line }) => ({ sent: this.#send(slot, line) }),
    signal: ({ slot, sig }) => ({ sent: this.#slots[slot].signal(sig) }),
    arm: ({ on, to }) => this.#arm(on, to),
    disarm: () => void (this.#armed = null),
    processes: (action) => this.#processes.perform(action),
    manners: ({ slot, ...how }) => this.#setEnding(how, slot),
    end: ({ slot, isUnused = false, ...how }) => this.#endSlot(slot, how, isUnused),
    quit: ({ app }) => this.#quit(app === 'keep')
  }

  /** Replies first, because the daemon stops too. With `keep` the app keeps running. */
  #quit(keep: boolean): CommandReply<'quit'> {
    const slots = Object.values(this.#slots).filter((slot) => !slot.isFree)
    const app = keep ? slots[0] : undefined
    const pid = app?.view()?.pid ?? null
    const refused = keep ? detachBlocker(slots, pid, this.#processes) : null
    if (refused !== null) return { refused }
    setImmediate(() => {
      app?.detach()
      void this.stop(0)
    })
    return { pid }
  }

  async #listen(listen: PublicAddress): Promise<string> {
    refuse(listenViolation(policyOf(this.#config), listen.addr))
    return await this.#front.addresses.request(listen)
  }

  async #startApp(name: 'a' | 'b', order: SpawnOrder, restart: boolean): Promise<void> {
    this.#fallback.disable()
    await this.#spawn(name, order, restart)
    if (!restart) this.#saved.saveTrial(this.#appIn(name, order))
    this.#saveApp(name)
  }

  #saveApp(name: 'a' | 'b'): void {
    const { restartOrder } = this.#slots[name]
    if (restartOrder !== null) this.#saved.save(this.#appIn(name, restartOrder))
  }

  #appIn(name: 'a' | 'b', order: SpawnOrder): SavedApp {
    return { order, listens: this.#front.addresses.of(name), ending: this.#slots[name].ending }
  }

  /** Applies to the processes that start from now on, and to the one in `slot`, if that is given. */
  #setEnding(how: ShutdownOptions, slot?: 'a' | 'b'): void {
    this.#ending = how
    if (slot === undefined) return
    this.#slots[slot].ending = how
    this.#saveApp(slot)
  }

  #endSlot(name: 'a' | 'b', how: ShutdownOptions, isUnused: boolean): void {
    const slot = this.#slots[name]
    const { release, pid = null } = slot.view() ?? {}
    if (release !== undefined) this.#saved.ended(release)
    if (pid !== null) this.#lingering.observe(pid)
    this.#saveApp(name === 'a' ? 'b' : 'a')
    this.#front.setSplit(null)
    this.#processes.onEnd(name)
    void slot.end(how, isUnused)
  }

  #send(name: 'a' | 'b', line: string): boolean {
    if (!isSendable(line)) throw new Error('invalid control line')
    return this.#slots[name].send(line)
  }

  /** Even a compromised daemon can start programs only in a version folder. */
  async #spawn(name: 'a' | 'b', order: SpawnOrder, restart: boolean): Promise<void> {
    const slot = this.#slots[name]
    checkSpawn(this.#config, order)
    if (this.#stopped !== null) throw new OtaError('HELD', 'the launcher is stopping')
    if (!slot.isFree) {
      const view = slot.view()
      const isSame = view?.release === order.release && view.gen === order.gen
      if (isSame && view.status !== 'ending') return
      throw new OtaError('HELD', `slot ${name} is in use by release ${view?.release}`)
    }
    slot.ending = this.#ending
    this.#front.addresses.assign(name, order)
    this.#processes.onSpawn(name, order)
    if (order.processes?.length) this.#output?.expectProcesses()
    const { terms } = this.#server
    try {
      await slot.start(order, restart)
    } catch (error) {
      // If the daemon changed meanwhile, the new one is waiting for this start.
      const errno = errnoOf(error) ?? 'unknown'
      const event = { slot: name, what: 'spawn-failed', errno } as const
      if (terms !== this.#server.terms) this.#server.emit(event)
      throw error
    }
  }

  #renew(name: 'a' | 'b', order: SpawnOrder): void {
    checkSpawn(this.#config, order)
    if (!this.#slots[name].renew(order)) throw new OtaError('HELD', `nothing runs in slot ${name}`)
    this.#saved.saveTrial(this.#appIn(name, order))
  }

  /** Rolls back at once if the process has already exited. */
  #arm(on: 'a' | 'b', to: 'a' | 'b'): void {
    this.#armed = { on, to }
    // Persist the rollback's incarnation number in advance.
    if (this.#slots[to].hasStream) this.#counter().reserve()
    if (this.#slots[on].target === null) this.#rollBack(on)
  }

  #view(): LauncherView {
    const { a, b } = this.#slots
    return {
      pid: process.pid,
      daemonStarts: this.#daemon.starts,
      slots: { a: a.view(), b: b.view() },
      routed: this.#front.routed,
      split: this.#front.split,
      requests: {
        a: { ...a.requests, ...this.#processes.outputOf('a') },
        b: { ...b.requests, ...this.#processes.outputOf('b') }
      },
      armed: this.#armed,
      listens: this.#front.addresses.bound,
      traffic: { a: a.traffic, b: b.traffic },
      refused: this.#front.refused,
      ...features,
      version: VERSION,
      hold: this.#front.hold?.counts ?? null
    }
  }
}

/** A daemon of 0.33.0, to which a self-update can go back, uses none of these unless it is told. */
const features = {
  renews: true,
  proxyProtocol: true,
  anyEnvironment: true,
  runsProcesses: true,
  stopSettings: true
} as const

/** The reason the app cannot keep running without the launcher; null if it can. */
function detachBlocker(
  slots: readonly AppSlot[],
  pid: number | null,
  others: ProcessSet
): string | null {
  if (!others.isIdle)
    return "the release's workers and scheduled jobs cannot run without the launcher"
  if (slots.length > 1) return 'a hand-over is in progress'
  if (pid === null) return 'no app is running'
  const isProxied = slots.some(({ serving }) => serving === 'relay' || serving === 'hold')
  return isProxied ? 'the app is served through the launcher and is unreachable without it' : null
}

/** Resolves symlinks anew for each request. */
function policyOf({ home, user = null, addresses = null }: LaunchConfig): LauncherPolicy {
  return { root: realpathSync(home), user, addresses }
}

/**
 * Throws `NO_PERMISSION` for anything but a program in a version folder of this home, as its user, or
 * a container of such a folder.
 */
function checkSpawn(config: LaunchConfig, order: SpawnOrder): void {
  const { argv, env, container, release, gen, processes = [] } = order
  for (const { run } of processes) checkSpawn(config, run)
  const { uid = null, gid = null } = config.user ?? {}
  const cwd = isAbsolute(order.cwd) ? realpathSync(order.cwd) : order.cwd
  refuse(
    container === undefined
      ? spawnViolation(policyOf(config), { cwd, argv, env, uid, gid })
      : containerViolation(policyOf(config), { ...container, cwd, env, release, gen })
  )
}

function refuse(reason: string | null): void {
  if (reason !== null) throw new OtaError('NO_PERMISSION', reason)
}
