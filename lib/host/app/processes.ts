import { unreachable } from '../../base/assert.ts'
import { isOtaError } from '../../base/errors.ts'
import type { Clock, Disk, Log } from '../../base/ports.ts'
import type { Command } from '../../cutover/commands.ts'
import type { Event } from '../../cutover/events.ts'
import type { Reason } from '../../cutover/reasons.ts'
import type { SlotName } from '../../cutover/state.ts'
import { LauncherRefusal, type LauncherClient } from './client.ts'
import { reasonOf } from '../performer.ts'
import { AppFailures } from '../diagnostics/app-failures.ts'
import type { FailureRecorder } from '../diagnostics/failures.ts'
import type { Home } from '../files/home.ts'
import type { LauncherEvent, LauncherView, SlotView, SpawnOrder } from '../launcher/config.ts'
import type { AppUser } from '../rights/user.ts'
import { heard, silence, type Said } from '../launcher/said.ts'
import { Appetite } from './appetite.ts'
import { Charge } from './charge.ts'
import { AppControl } from './control.ts'
import { AppPrograms } from './programs.ts'
import { Burden } from './burden.ts'
import { Listening } from './listening.ts'
import { Prober } from './prober.ts'
import {
  gateOf,
  graceOf,
  isPrimary,
  newRunning,
  rollbackGraceOf,
  shutdownGraceOf,
  usualManners,
  type Running
} from './running.ts'
import { environment, filler, spawnOrder } from './environment.ts'
import { readRunSpec, type RunSpec } from './runspec.ts'
import { Teller, type TellCommand } from './teller.ts'

export type ProcessCommand =
  | TellCommand
  | Extract<
      Command,
      {
        tag:
          'start' | 'keep' | 'route' | 'arm' | 'disarm' | 'end' | 'release' | 'takeover' | 'resume'
      }
    >

const burdenMs = 10_000

export interface ProcessPorts {
  readonly home: Home
  readonly client: LauncherClient
  readonly failures?: FailureRecorder
  readonly emit: (event: Event) => void
  readonly verify: (release: string) => Promise<Reason | null>
  /** Before a release that stays is started again: a changed configuration counts from then on. */
  readonly meet?: (release: string) => Promise<void>
  /** Whom the app runs as; left out: as ourselves. */
  readonly user?: AppUser | null
  /** Hears every number an app reports of itself. */
  readonly read?: MetricListener | undefined
}

export type MetricListener = (reading: {
  readonly release: string
  readonly name: string
  readonly value: number
}) => void

/** Commands that end in processes, and what processes do, told as events. */
export class Processes {
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #log: Log
  readonly #at: ProcessPorts
  readonly #failures: AppFailures
  readonly #charge: Charge
  readonly #teller: Teller
  readonly #programs: AppPrograms
  readonly #listening: Listening
  readonly #running: Record<SlotName, Running | null> = { a: null, b: null }
  /** Talks with apps of level 2. */
  readonly control: AppControl

  constructor(clock: Clock, disk: Disk, log: Log, at: ProcessPorts) {
    this.#clock = clock
    this.#disk = disk
    this.#log = log
    this.#at = at
    this.#failures = new AppFailures(disk, at)
    this.control = new AppControl(clock, at.client)
    this.#programs = new AppPrograms(at.user ?? null)
    this.#listening = new Listening(at.client, log)
    this.#charge = new Charge(clock, log, this.control, at.emit)
    this.#teller = new Teller(clock, disk, log, {
      ...at,
      control: this.control,
      running: (slot) => this.#running[slot],
      orderOf: (spec, gen) => this.#orderOf(spec, gen, 'live')
    })
  }

  /** Takes over what the launcher runs already. */
  async adopt(view: LauncherView): Promise<void> {
    this.#listening.adopt(view.listens)
    for (const name of ['a', 'b'] as const) {
      const slot = view.slots[name]
      if (slot === null || slot.status === 'down') continue
      this.#find(name, slot, await readRunSpec(this.#disk, this.#at.home.runSpec(slot.release)))
    }
  }

  /** A process that an earlier daemon had started, or was about to. */
  #find(name: SlotName, slot: SlotView, spec: RunSpec): void {
    const word = slot.word ?? silence
    this.#running[name] = newRunning(spec, slot.gen, { word, waits: !slot.live })
    if (slot.status === 'up') this.#probe(name, slot.ports)
    if (slot.pid !== null) this.#watchAppetite(name, slot.pid)
  }

  async perform(command: ProcessCommand): Promise<void> {
    const { client } = this.#at
    switch (command.tag) {
      case 'start':
        await this.#start(command)
        break
      case 'keep': {
        const { slot, restart } = command
        client.tell('keep', { slot, restart })
        break
      }
      case 'route':
        // What comes after it may count on nothing being on its way any more.
        if (command.slot === null) await this.#hold()
        else client.tell('route', { slot: command.slot })
        break
      case 'arm':
        client.tell('arm', { on: command.on, to: command.to })
        break
      case 'disarm':
        client.tell('disarm')
        break
      case 'end':
        this.#end(command.slot, command.drain)
        break
      case 'takeover':
      case 'resume':
        this.#takeCharge(command.slot, command.tag)
        break
      case 'release':
        this.#charge.release(command.slot, this.#running[command.slot])
        break
      case 'tell':
        this.#teller.tell(command)
        break
      default:
        unreachable(command)
    }
  }

  /** How much depends on a process right now, 0 to 100; 0 where nobody has said. */
  responsibilityOf(slot: SlotName): number {
    const running = this.#running[slot]
    const said = running?.spec.responsibility ?? 0
    if (typeof said === 'number') return said
    return (said === 'app' ? running?.word.priority : running?.burden?.value) ?? 0
  }

  /** An event of the launcher, in words of the upgrade machine. */
  take(event: LauncherEvent): void {
    const { slot } = event
    this.#failures.onLauncherEvent(event, this.#running[slot])
    switch (event.what) {
      case 'started':
        this.#forget(slot)
        this.#probe(slot, event.ports)
        this.#watchAppetite(slot, event.pid)
        break
      case 'spawn-failed':
        this.#stopProbing(slot)
        this.#at.emit({ tag: 'start-failed', slot, reason: this.#spawnReason(slot, event.errno) })
        break
      case 'exited':
        this.#exited(event)
        break
      case 'ended':
        this.#stopProbing(slot)
        this.control.lost(slot)
        this.#running[slot] = null
        this.#log('app-ended', { slot, lost: event.lost })
        this.#at.emit({ tag: 'ended', slot })
        break
      case 'took-back':
        this.#log('took-back', { slot, to: event.to })
        break
      case 'said':
        this.#heard(slot, event.said)
        break
      case 'watchdog':
        this.#log('watchdog-missed', { slot })
        this.#at.emit({ tag: 'watchdog', slot })
        break
      case 'stream-closed':
        this.#log('control-stream-closed', { slot })
        this.control.lost(slot)
        break
      default:
        unreachable(event)
    }
  }

  close(): void {
    this.#charge.close()
    this.#teller.close()
    this.control.close()
    this.#stopProbing('a')
    this.#stopProbing('b')
  }

  /** A process that just began has said nothing yet. */
  #forget(slot: SlotName): void {
    const running = this.#running[slot]
    if (running === null) return
    running.word = silence
    // Started again by the launcher, it is put in charge at once if it ever was.
    running.isPrimary = isPrimary(running.spec, silence)
  }

  #exited(event: LauncherEvent & { what: 'exited' }): void {
    const { slot, code, signal, restarting, oom } = event
    const isFull = this.#running[slot]?.appetite?.isFull === true
    this.#stopProbing(slot)
    this.control.lost(slot)
    this.#log('app-exited', { slot, code, signal, restarting, oom, isFull })
    if (oom === 'own' || isFull) this.#at.emit({ tag: 'over-limit', slot })
    else if (oom === 'machine') this.#at.emit({ tag: 'starved', slot })
    this.#at.emit({ tag: 'exited', slot, restarting })
  }

  #watchAppetite(slot: SlotName, pid: number): void {
    const running = this.#running[slot]
    const limit = running?.spec.limits.memory ?? null
    if (running === null || limit === null) return
    const { intervalMs } = running.spec
    running.appetite = new Appetite(this.#clock, { pid, limit, intervalMs })
  }

  #heard(slot: SlotName, said: Said): void {
    const running = this.#running[slot]
    if (running === null) return
    running.word = heard(running.word, said)
    if (said.tag === 'metric') {
      const { name, value } = said
      this.#at.read?.({ release: running.spec.release, name, value })
      return
    }
    if (said.tag === 'state') running.isPrimary = isPrimary(running.spec, running.word)
    this.control.take(slot, said)
    running.prober?.nudge()
  }

  async #hold(): Promise<void> {
    try {
      await this.#at.client.request('route', { slot: null })
    } catch (error) {
      // The launcher goes, which `onLost` tells of; or it is late, and the hand-over goes on.
      if (!(error instanceof LauncherRefusal) && !isOtaError(error, 'TIMEOUT')) throw error
    }
  }

  #takeCharge(slot: SlotName, verb: 'takeover' | 'resume'): void {
    const taken = this.#running[slot]
    if (taken !== null) taken.waits = false
    this.#charge.take(slot, verb, taken)
  }

  async #start(command: ProcessCommand & { tag: 'start' }): Promise<void> {
    const { slot, release, gen, restart, mode } = command
    const fail = (reason: Reason): void => this.#at.emit({ tag: 'start-failed', slot, reason })
    // Hashed again before the first start of a release on trial.
    const broken = restart ? null : await this.#at.verify(release)
    if (broken !== null) {
      fail(broken)
      return
    }
    try {
      if (restart) await this.#at.meet?.(release)
      else this.#at.failures?.clear(release)
      const spec = await readRunSpec(this.#disk, this.#at.home.runSpec(release))
      this.#running[slot] = newRunning(spec, gen, { waits: mode === 'wait' })
      await this.#listening.open(spec)
      const { lingerMs, drainMaxMs } = spec
      const graceMs = shutdownGraceOf(spec)
      this.#at.client.tell('manners', { drain: { lingerMs, drainMaxMs }, graceMs })
      const run = this.#orderOf(spec, gen, mode)
      await this.#at.client.request('spawn', { slot, run, restart })
      if (this.#running[slot]?.prober !== null) return
      // No news of it: it ran already, and they went to the daemon before us.
      const { slots } = await this.#at.client.view()
      if (slots[slot]?.status === 'up') this.#find(slot, slots[slot], spec)
    } catch (error) {
      const reason = reasonOf(error)
      if (reason !== null) fail(reason)
      if (reason !== null) return
      if (!(error instanceof LauncherRefusal)) throw error
      // The launcher went, and this process is about to follow: that is nobody's failure.
      if (error.errno === 'EPIPE') return
      this.#failures.onStartError(release, error)
      this.#log('start-refused', { slot, errno: error.errno, message: error.message })
      const isPort = error.errno === 'EADDRINUSE' || error.errno === 'EADDRNOTAVAIL'
      fail(isPort ? 'port' : error.errno === 'EACCES' ? 'denied' : 'unavailable')
    }
  }

  #orderOf(spec: RunSpec, gen: string, mode: 'live' | 'wait'): SpawnOrder {
    const { level, watchdogMs, limits, hold, passes, listen, release } = spec
    const sockets = passes ? listen.map(({ name, spares }) => ({ name, spares })) : []
    const pass = { level, mode, sockets, watchdogMs }
    const order = spawnOrder(spec, gen, this.#at.home.places(release, gen))
    return { ...order, hold, pass, limits }
  }

  #end(slot: SlotName, drain: boolean): void {
    const spec = this.#running[slot]?.spec
    // What is being ended is no longer asked how it is.
    this.#stopProbing(slot)
    const { lingerMs, drainMaxMs } = spec ?? usualManners
    const graceMs = drain ? graceOf(spec ?? usualManners) : rollbackGraceOf(this.#running[slot])
    const limits = { lingerMs, drainMaxMs, stallMaxMs: spec?.stallMaxMs }
    this.#at.client.tell('end', { slot, drain: drain ? limits : null, graceMs })
  }

  #probe(slot: SlotName, ports: Readonly<Record<string, number>>): void {
    const running = this.#running[slot]
    if (running === null) return
    this.#stopProbing(slot)
    const { spec, gen } = running
    const places = this.#at.home.places(spec.release, gen)
    const fill = filler(places)
    const [first] = spec.listen
    const port = first === undefined ? undefined : ports[first.name]
    const at = {
      cwd: places.tree,
      env: {
        ...environment(places, spec),
        ...spec.env,
        ...(port === undefined ? {} : { PORT: String(port) })
      },
      addresses: this.#listening.addressesOf(spec, ports),
      startedMs: this.#clock.steadyMs(),
      programs: this.#programs
    }
    const probes = spec.probes.map((probe) =>
      probe.tag === 'command'
        ? { ...probe, run: probe.run.map((one) => fill(one).replaceAll('${PORT}', String(port))) }
        : probe
    )
    const gate = () => gateOf(running)
    running.prober = new Prober(this.#clock, { ...spec, probes }, { ...at, gate }, (tag) => {
      this.#failures.onProbe(slot, tag, running)
      this.#at.emit({ tag, slot })
      running.wasHealthy ||= tag === 'healthy'
      if (tag === 'healthy') running.awaited?.()
    })
    running.prober.start()
    const { responsibility } = spec
    if (typeof responsibility === 'object') {
      const bounds = { cwd: at.cwd, env: at.env, timeMs: burdenMs }
      const ask = async () => await this.#programs.run(responsibility, bounds)
      running.burden = new Burden(this.#clock, ask, running.burden?.value)
    }
  }

  #stopProbing(slot: SlotName): void {
    this.#running[slot]?.prober?.stop()
    this.#running[slot]?.appetite?.stop()
    this.#running[slot]?.burden?.stop()
  }

  /**
   * No proof that the machine is at fault counts against the release, unless we chose the program.
   */
  #spawnReason(slot: SlotName, errno: string): Reason {
    if (errno === 'ENOMEM' || errno === 'EAGAIN') return 'memory'
    return this.#running[slot]?.spec.overridden === true ? 'command' : 'exit'
  }
}
