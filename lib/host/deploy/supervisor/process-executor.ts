import { unreachable } from '../../../core/base/assert.ts'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'
import type { CutoverState, SlotName } from '../../../core/cutover/state.ts'
import { otherSlot } from '../../../core/cutover/step-builder.ts'
import { namedPortVariable } from '../../../core/records/ota-json/commands.ts'
import type { PartFault } from '../../../core/records/node-faults.ts'
import type { Argv } from '../../../core/records/ota-json/types.ts'
import { noNetworkErrno } from '../../launcher/process/network.ts'
import { LauncherRefusal, type LauncherClient } from '../../launcher/client.ts'
import type { LauncherEvent, LauncherView, SlotView, SpawnOrder } from '../../launcher/types.ts'
import {
  applyAppMessage,
  emptyAppReport,
  type AppMessage
} from '../../launcher/process/control-stream.ts'
import type { CommandResult } from '../../system/run-bounded.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import { noLocalApp, readRunSpec, withLocalTimeouts, type LocalApp } from '../spec/runspec.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { journalReasonOf } from '../diagnostics/journal-reason.ts'
import type { RunningApp, SlotCommand, StartCommand, CommandBounds } from '../runner/runner.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import { defaultProxies } from '../spec/default-proxies.ts'
import { installationOf, type HomeContext } from '../spec/installation.ts'
import { isRejection } from '../health/health-probe.ts'
import { HealthMonitor } from '../health/health-monitor.ts'
import { AppFailures } from './app-failures.ts'
import { unmetLimits } from './applied-limits.ts'
import { Activator } from './activator.ts'
import { watchActivity } from './activity-monitor.ts'
import { AppControl } from './control.ts'
import { completeOrder, launchOrder } from './launch-order.ts'
import { Listeners } from './listeners.ts'
import {
  graceOf,
  isPlannedExit,
  isPrimary,
  mayHoldData,
  probedSpec,
  createAppProcess,
  rollbackGraceOf,
  shutdownGraceOf,
  defaultStopSettings,
  readinessOf,
  type AppProcess
} from './app-process.ts'
import { OtherInstances } from './other-instances.ts'
import { ParamsUpdater } from './params-updater.ts'
import { MemoryMonitor } from './memory-monitor.ts'
import { ResponsibilityProbe } from './responsibility-probe.ts'
import { TrafficPause, type TrafficPauseDeps } from './traffic-pause.ts'
import { TrafficWatch } from './traffic-watch.ts'
import type { MainCrash } from '../health/process-health.ts'

export type ProcessCommand =
  | SlotCommand
  | Extract<Command, { tag: 'start' | 'route' | 'arm' | 'disarm' }>

export interface ProcessExecutorDeps extends HomeContext, Pick<TrafficPauseDeps, 'isHotfix'> {
  readonly runners: RunnerSet
  readonly client: LauncherClient
  readonly failures?: FailureRecorder
  readonly local?: () => LocalApp
  readonly state?: () => CutoverState
  readonly emit: (event: Event) => void
  readonly verify: (release: string) => Promise<Reason | null>
  /** Applies the current configuration before a committed release restarts. */
  readonly reapplyConfig?: (release: string) => Promise<void>
  /** Returns true if the process has only recycled itself. */
  readonly countCrash?: (crash: MainCrash) => boolean
  /** Receives every metric that the app reports. */
  readonly read?: MetricListener | undefined
}

export type MetricListener = (reading: {
  readonly release: string
  readonly name: string
  readonly value: number
}) => void

const responsibilityBounds: CommandBounds = { timeMs: 10_000, isLiteral: true }

/** Executes the process commands of a cutover and turns process changes into events. */
export class ProcessExecutor {
  readonly #deps: ProcessExecutorDeps
  readonly #failures: AppFailures
  readonly #activator: Activator
  readonly #paramsUpdater: ParamsUpdater
  readonly #traffic: TrafficWatch
  readonly #running: Record<SlotName, AppProcess | null> = { a: null, b: null }
  readonly #unmetLimits: Record<SlotName, readonly PartFault[]> = { a: [], b: [] }
  /** The app has answered a probe with 429, and its next version may share that limit. */
  #isProbeLimited = false
  readonly listeners: Listeners
  readonly pause: TrafficPause
  readonly otherInstances: OtherInstances
  /** Talks with apps of level 2. */
  readonly control: AppControl

  constructor(deps: ProcessExecutorDeps) {
    this.#deps = deps
    this.#failures = new AppFailures(deps)
    this.#traffic = new TrafficWatch(deps)
    this.pause = new TrafficPause(deps)
    this.control = new AppControl(deps.clock, deps.client)
    this.listeners = new Listeners(deps.client, deps.log)
    this.otherInstances = new OtherInstances(deps)
    this.#activator = new Activator(deps.clock, deps.log, this.control, deps.emit)
    this.#paramsUpdater = new ParamsUpdater({
      ...deps,
      control: this.control,
      running: (slot) => this.#running[slot],
      orderOf: async (slot, spec, gen) => await this.#spawnOrder(spec, { slot, gen, mode: 'live' })
    })
  }

  /** Adopts the processes that the launcher already runs. */
  async adopt(view: LauncherView): Promise<void> {
    for (const name of ['a', 'b'] as const) {
      const slot = view.slots[name]
      if (slot === null || slot.status === 'down') continue
      const spec = await this.#readSpec(slot.release)
      if ((view.routed ?? name) === name) this.listeners.adopt(spec, view.listens)
      this.#track(name, slot, spec)
      this.#setShutdown(spec, name)
      await this.#checkLimits(name)
    }
    if (view.routed === null) return
    this.pause.end(view.routed, null)
    this.#watchTraffic(view.routed)
  }

  /** The operator's timeouts apply at once, even to a process that started before they were set. */
  async #readSpec(release: string): Promise<RunSpec> {
    const { disk, home, local } = this.#deps
    const spec = await readRunSpec(disk, home.runSpec(release))
    return withLocalTimeouts(spec, local?.() ?? noLocalApp)
  }

  /** Tells the launcher how to stop the next process at a shutdown, or the one in `slot`. */
  #setShutdown(spec: RunSpec, slot?: SlotName): void {
    const { lingerMs, drainMaxMs } = spec
    const graceMs = shutdownGraceOf(spec)
    this.#deps.client.notify('manners', { drain: { lingerMs, drainMaxMs }, graceMs, slot })
  }

  async #checkLimits(slot: SlotName): Promise<void> {
    const { home, runners } = this.#deps
    const spec = this.#running[slot]?.spec
    if (spec === undefined) return
    const program = runners.find(spec)?.program
    this.#unmetLimits[slot] = await unmetLimits(spec, { user: home.user, program })
  }

  /** What the machine fails to give the process in a slot, or to measure of it. */
  faultsOf(slot: SlotName): readonly PartFault[] {
    const limits = this.#running[slot] === null ? [] : this.#unmetLimits[slot]
    return [...this.otherInstances.faults, ...limits]
  }

  /** Only the proxy `bytes` can leave clients on a replaced version. */
  #watchTraffic(routed: SlotName): void {
    const replaced = this.#running[otherSlot(routed)]?.spec
    if (replaced?.proxy === true && !replaced.hold)
      this.#traffic.start(routed, this.#running[routed]?.spec)
  }

  /** Tracks a process started by an earlier daemon. */
  #track(name: SlotName, slot: SlotView, spec: RunSpec): void {
    const report = slot.word ?? emptyAppReport
    const running = createAppProcess(spec, slot.gen, { word: report, waits: !slot.live })
    running.wasProbed = true
    this.#running[name] = running
    if (slot.status === 'up') this.#probe(name, slot)
    if (slot.pid !== null) this.#monitorMemory(name, slot.pid)
  }

  async perform(command: ProcessCommand): Promise<void> {
    const { client } = this.#deps
    switch (command.tag) {
      case 'start':
        await this.#start(command)
        break
      case 'keep': {
        const { slot, restart } = command
        client.notify('keep', { slot, restart })
        break
      }
      case 'route':
        // Later commands rely on no request being in flight.
        if (command.slot === null) await this.pause.begin(this.#running)
        else {
          this.pause.end(command.slot, this.#running[command.slot])
          client.notify('route', { slot: command.slot })
          this.#startFurtherProcesses(command.slot, command.isUnready)
          this.#watchTraffic(command.slot)
        }
        break
      case 'arm':
        client.notify('arm', { on: command.on, to: command.to })
        break
      case 'disarm':
        client.notify('disarm')
        break
      case 'end':
        await this.#end(command.slot, command.drain)
        break
      case 'takeover':
      case 'resume':
        this.#activate(command.slot, command.tag)
        break
      case 'release':
        this.#activator.release(command.slot, this.#running[command.slot])
        break
      case 'update-params':
        this.#paramsUpdater.update(command)
        break
      default:
        unreachable(command)
    }
  }

  /** Whether the latest probe of a process has failed. */
  hasFailedProbe(slot: SlotName): boolean {
    return (this.#running[slot]?.prober?.failure ?? null) !== null
  }

  /** For how long a process has passed every probe; null if it is not probed. */
  passingForMs(slot: SlotName): number | null {
    return this.#running[slot]?.prober?.passingForMs ?? null
  }

  /** The responsibility of a process, 0 to 100; 0 if unknown. */
  responsibilityOf(slot: SlotName): number {
    const running = this.#running[slot]
    const source = running?.spec.responsibility ?? 0
    if (typeof source === 'number') return source
    return (source === 'app' ? running?.report.priority : running?.responsibilityProbe?.value) ?? 0
  }

  /** The leader of the process group whose CPU time and memory count for a slot. */
  measuredPid(slot: SlotName, view: Pick<SlotView, 'pid' | 'ports'>): number | null {
    const running = this.#running[slot]
    const measuredPid = running && this.#deps.runners.find(running.spec)?.program?.measuredPid
    if (!measuredPid || view.pid === null) return view.pid
    return measuredPid(this.#runningApp(slot, running, view))
  }

  /** Translates a launcher event into cutover events. */
  onLauncherEvent(event: LauncherEvent): void {
    const { slot } = event
    if (event.what !== 'exited') this.#failures.onLauncherEvent(event, this.#running[slot])
    switch (event.what) {
      case 'started':
        this.#onStarted(slot)
        this.#probe(slot, event)
        this.#monitorMemory(slot, event.pid)
        break
      case 'spawn-failed':
        stopMonitors(this.#running[slot])
        this.#deps.emit({ tag: 'start-failed', slot, reason: this.#spawnReason(slot, event.errno) })
        break
      case 'exited':
        this.#exited(event)
        break
      case 'ended':
        stopMonitors(this.#running[slot])
        this.control.lost(slot)
        this.#running[slot] = null
        this.#deps.log('app-ended', { slot, lost: event.lost })
        this.#deps.emit({ tag: 'ended', slot })
        break
      case 'took-back':
        this.#deps.log('took-back', { slot, to: event.to })
        break
      case 'said':
        this.#onAppMessage(slot, event.said)
        break
      case 'watchdog':
        this.#deps.log('watchdog-missed', { slot })
        this.#deps.emit({ tag: 'watchdog', slot })
        break
      case 'stream-closed':
        this.#deps.log('control-stream-closed', { slot })
        this.control.lost(slot)
        break
      default:
        unreachable(event)
    }
  }

  close(): void {
    this.#traffic.close()
    this.#activator.close()
    this.#paramsUpdater.close()
    this.control.close()
    stopMonitors(this.#running.a)
    stopMonitors(this.#running.b)
  }

  /** They start once the slot is both healthy and routed. The launcher checks the latter. */
  #startFurtherProcesses(slot: SlotName, isUnready = false): void {
    const running = this.#running[slot]
    if (running?.spec.processes === undefined || (running.wasHealthy !== true && !isUnready)) return
    this.#deps.client.notify('processes', { action: 'activate', slot })
  }

  #onStarted(slot: SlotName): void {
    const running = this.#running[slot]
    if (running === null) return
    running.startedMs = this.#deps.clock.steadyMs()
    running.report = emptyAppReport
    // After a restart the launcher reactivates a process that was active.
    running.isPrimary = isPrimary(running.spec, emptyAppReport)
  }

  #exited(event: LauncherEvent & { what: 'exited' }): void {
    const { slot, code, signal, restarting } = event
    const running = this.#running[slot]
    // An older launcher puts every kill in a cgroup down to its limit, even if it has none.
    const oom = event.oom && (running?.spec.limits.memory === null ? 'machine' : event.oom)
    const isFull = running?.memoryMonitor?.isFull === true
    const hasMemory = oom === null && !isFull
    const isPlanned =
      running !== null && hasMemory && this.#classifyExit(running, event) === 'planned'
    if (running !== null) running.followsPlannedExit = isPlanned
    if (!isPlanned) this.#failures.onLauncherEvent(event, running)
    stopMonitors(running)
    this.control.lost(slot)
    this.#deps.log('app-exited', { slot, code, signal, restarting, oom, isFull, isPlanned })
    if (oom === 'own' || isFull) this.#deps.emit({ tag: 'over-limit', slot })
    else if (oom === 'machine') this.#deps.emit({ tag: 'starved', slot })
    this.#deps.emit({ tag: 'exited', slot, restarting, ...(isPlanned && { isPlanned }) })
  }

  #classifyExit(
    running: AppProcess,
    { slot, code, signal, output = '' }: LauncherEvent & { what: 'exited' }
  ): 'planned' | 'crash' {
    const { clock, countCrash } = this.#deps
    if (isPlannedExit(running, code, clock.steadyMs())) return 'planned'
    if (!running.isHealthy()) return 'crash'
    const isWorker = running.spec.listen.length === 0 && signal === null && code !== 0
    return countCrash?.({ slot, code, signal, output, isWorker }) === true ? 'planned' : 'crash'
  }

  #monitorMemory(slot: SlotName, pid: number): void {
    const running = this.#running[slot]
    const limit = running?.spec.limits.memory ?? null
    if (running === null || limit === null) return
    const { intervalMs } = running.spec
    running.memoryMonitor = new MemoryMonitor(this.#deps.clock, { pid, limit, intervalMs })
  }

  #onAppMessage(slot: SlotName, message: AppMessage): void {
    const running = this.#running[slot]
    if (running === null) return
    running.report = applyAppMessage(running.report, message)
    if (message.tag === 'metric') {
      const { name, value } = message
      this.#deps.read?.({ release: running.spec.release, name, value })
      return
    }
    if (message.tag === 'state') running.isPrimary = isPrimary(running.spec, running.report)
    this.control.onMessage(slot, message)
    running.prober?.probeNow()
  }

  #activate(slot: SlotName, command: 'takeover' | 'resume'): void {
    const running = this.#running[slot]
    if (running !== null) running.waits = false
    this.#activator.activate(slot, command, running)
  }

  async #start(command: StartCommand): Promise<void> {
    const { slot, release, gen, restart, mode } = command
    const fail = (reason: Reason): void => this.#deps.emit({ tag: 'start-failed', slot, reason })
    // Hashed again before the first start of a release on trial.
    const failure = restart ? null : await this.#deps.verify(release)
    if (failure !== null) return fail(failure)
    try {
      if (restart) await this.#deps.reapplyConfig?.(release)
      else this.#deps.failures?.beginAttempt(release)
      const spec = await this.#readSpec(release)
      const before = this.#running[slot]
      const running = createAppProcess(spec, gen, { waits: mode === 'wait' })
      running.followsPlannedExit = before?.spec.release === release && before.followsPlannedExit
      running.wasProbed = restart
      this.#running[slot] = running
      const run = await this.#spawnOrder(spec, command)
      await this.listeners.open(spec)
      this.#setShutdown(spec)
      await this.#deps.client.request('spawn', { slot, run, restart })
      await this.#checkLimits(slot)
      if (this.#running[slot]?.prober !== null) return
      // No `started` event: the process already ran, and an earlier daemon got the event.
      const { slots } = await this.#deps.client.view()
      if (slots[slot]?.status === 'up') this.#track(slot, slots[slot], spec)
    } catch (error) {
      const reason = journalReasonOf(error)
      if (reason !== null) return fail(reason)
      if (!(error instanceof LauncherRefusal)) throw error
      // The launcher is gone and the daemon is about to exit; the release is not at fault.
      if (error.errno === 'EPIPE') return
      this.#failures.onStartError(release, error)
      this.#deps.log('start-refused', { slot, errno: error.errno, message: error.message })
      const isPort = error.errno === 'EADDRINUSE' || error.errno === 'EADDRNOTAVAIL'
      fail(isPort ? 'port' : error.errno === 'EACCES' ? 'denied' : 'unavailable')
    }
  }

  async #spawnOrder(
    spec: RunSpec,
    { slot, gen, mode }: Pick<StartCommand, 'slot' | 'gen' | 'mode'>
  ): Promise<SpawnOrder> {
    const { runners, failures } = this.#deps
    const app = installationOf(this.#deps, spec, gen)
    let order = launchOrder(app, mode)
    for (const name of order.ports.map(namedPortVariable).filter((key) => key in spec.env)) {
      const text = `${name} names a port of the release, so the node may replace its value`
      this.#deps.log('variable-not-applied', { text })
    }
    const proxies = await defaultProxies(app, spec)
    if (proxies !== null) order = { ...order, trustedProxies: proxies.ranges }
    if (proxies?.warning)
      this.#deps.log('every-proxy-trusted', {
        text: `${proxies.warning.text}; ${proxies.warning.next}`
      })
    try {
      return await completeOrder(runners.programOf(spec), app, order, slot)
    } catch (error) {
      if (isOtaError(error))
        failures?.record({ release: spec.release, source: 'app', message: error.message })
      throw error
    }
  }

  #runningApp(
    slot: SlotName,
    { spec, gen }: AppProcess,
    { pid, ports }: Pick<SlotView, 'pid' | 'ports'>
  ): RunningApp {
    return { ...installationOf(this.#deps, spec, gen), slot, pid, ports }
  }

  async #end(slot: SlotName, drain: boolean): Promise<void> {
    const running = this.#running[slot]
    const spec = running?.spec
    stopMonitors(running)
    const { lingerMs, drainMaxMs } = spec ?? defaultStopSettings
    const graceMs = drain
      ? Math.max(graceOf(spec ?? defaultStopSettings), await this.#successorStopMs(spec))
      : rollbackGraceOf(running)
    const isUnused = !drain && (running === null || !mayHoldData(running))
    const limits = {
      lingerMs,
      drainMaxMs: drainMaxMs + Math.ceil(this.#traffic.unusedWarmMs(slot)),
      stallMaxMs: spec?.stallMaxMs
    }
    this.#deps.client.notify('end', { slot, drain: drain ? limits : null, graceMs, isUnused })
  }

  /** Signers who raise `stop.timeout` have found the old value too short, also for this upgrade. */
  async #successorStopMs(replaced: RunSpec | undefined): Promise<number> {
    const { op = null } = this.#deps.state?.() ?? {}
    if (op === null || replaced === undefined || op.from?.release !== replaced.release) return 0
    return (await orNull(() => this.#readSpec(op.release)))?.stopTimeoutMs ?? 0
  }

  /** Replaces any earlier monitors of the process. */
  #probe(slot: SlotName, view: Pick<SlotView, 'pid' | 'host' | 'ports'>): void {
    const { clock, runners, emit } = this.#deps
    const running = this.#running[slot]
    if (running === null) return
    const { spec } = running
    const app = this.#runningApp(slot, running, view)
    const exec = async (argv: Argv, bounds: CommandBounds): Promise<CommandResult> =>
      await runners.programOf(spec).exec(app, argv, bounds)
    stopMonitors(running)
    const addresses = this.listeners.addressesOf(spec, view)
    const target = {
      addresses,
      isOtherInstance: this.otherInstances.watch(spec, view.host === undefined ? addresses : {}),
      isOwn: async () => await this.listeners.isOwn(slot),
      startedMs: clock.steadyMs(),
      run: async (argv: Argv, timeMs: number) => await exec(argv, { timeMs }),
      readiness: () => readinessOf(running),
      mayStartLimited: this.#isProbeLimited || running.wasProbed || running.wasHealthy === true,
      onLimited: () => this.#onProbeLimited()
    }
    running.prober = new HealthMonitor(clock, probedSpec(running), target, (tag) => {
      this.#failures.onProbe(slot, tag, running, {
        pid: this.measuredPid(slot, view),
        addresses,
        hasOwnNetwork: view.host !== undefined
      })
      if (tag === 'healthy') this.listeners.checkPrivatePorts(spec.release, view)
      running.stopActivityWatch?.()
      if (tag === 'start-timeout' && view.pid !== null && this.#deps.state?.().pointer === null)
        running.stopActivityWatch = watchActivity(clock, view.pid, () =>
          emit({ tag: 'still-starting' })
        )
      const isOperatorLimit = (this.#deps.local?.().startTimeoutMs ?? null) !== null
      const isProbeRejected = isRejection(running.prober?.failure ?? null)
      if (tag === 'start-timeout' && isOperatorLimit) emit({ tag, slot, isOperatorLimit })
      else if (tag === 'start-timeout' && isProbeRejected) emit({ tag, slot, isProbeRejected })
      else emit({ tag, slot })
      running.wasHealthy ||= tag === 'healthy'
      if (tag !== 'healthy') return
      const { startedMs } = running
      if (startedMs !== undefined) running.readyAfterMs ??= Math.round(clock.steadyMs() - startedMs)
      running.onHealthy?.()
      this.#startFurtherProcesses(slot)
    })
    running.prober.start()
    const { responsibility } = spec
    if (typeof responsibility !== 'object') return
    const query = async () => await exec(responsibility, responsibilityBounds)
    const last = running.responsibilityProbe?.value
    running.responsibilityProbe = new ResponsibilityProbe(clock, query, last)
  }

  #onProbeLimited(): void {
    this.#isProbeLimited = true
    const text =
      'the app answers its health probe with 429, so it is probed only once a minute; exempt that path from the rate limit'
    this.#deps.log('probe-limited', { text })
  }

  /** Blames the release unless the host lacks something or the operator overrode the command. */
  #spawnReason(slot: SlotName, errno: string): Reason {
    if (errno === 'ENOMEM' || errno === 'EAGAIN') return 'memory'
    if (errno === 'EADDRINUSE') return 'port'
    if (errno === noNetworkErrno) return 'runtime'
    return this.#running[slot]?.spec.overridden === true ? 'command' : 'exit'
  }
}

function stopMonitors(running: AppProcess | null): void {
  running?.prober?.stop()
  running?.memoryMonitor?.stop()
  running?.stopActivityWatch?.()
  running?.responsibilityProbe?.stop()
}
