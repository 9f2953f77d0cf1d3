/**
 * The deployer is the part of the daemon that changes the machine. The cutover state machine
 * decides what to do, and the deployer does it: it unpacks releases, writes the journal and the
 * pointer, and asks the launcher to start and stop processes. Each command is queued, and its
 * result goes back to the state machine as an event. The deployer knows nothing of peers or
 * rollouts.
 */
import { join } from 'node:path'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { unreachable } from '../../core/base/assert.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Clock, Disk, Log } from '../../core/base/ports.ts'
import { inBackground, Resource } from '../../core/base/resource.ts'
import type { Command } from '../../core/cutover/commands.ts'
import { compactLines } from '../../core/cutover/journal-replay.ts'
import type { Step } from '../../core/cutover/step-builder.ts'
import type { Event } from '../../core/cutover/events.ts'
import type { Reason } from '../../core/cutover/failure-reasons.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import type { JournalDraft } from '../../core/records/journal-line.ts'
import type { NodePause } from '../../core/records/node-pace.ts'
import type { PartFault } from '../../core/records/node-faults.ts'
import {
  launcherAge,
  LauncherClient,
  oldLauncherWarning,
  type LauncherAge
} from '../launcher/client.ts'
import type { LauncherEvent, LauncherView } from '../launcher/types.ts'
import type { VerifiedTree } from '../workers/tree-messages.ts'
import { replacedNodeText, runsReplacedNode } from '../system/proc.ts'
import { runningPid, startedAt } from '../launcher/process/pid-files.ts'
import { FailureStore } from './diagnostics/failure-store.ts'
import { OutputMask } from './diagnostics/output-mask.ts'
import { hasHadVariables, valuesInUse } from './diagnostics/values-in-use.ts'
import { haveSameValues } from '../../core/variables/values.ts'
import { CrashPoint } from './home/crash-point.ts'
import { Home } from './home/home.ts'
import { JournalFile, type Notes } from './home/journal-file.ts'
import { applyOwnership, checkOwnersLater } from './home/ownership.ts'
import { releasesOfCommands } from './home/running-commands.ts'
import { openRunFile, type RunFile } from './home/run-file.ts'
import { TemporaryFiles } from './home/temporary-files.ts'
import { takeLock } from './home/lock.ts'
import { AppMeasurements } from './measure/app-measurements.ts'
import { FileExecutor, isHotfixPlan } from './install/file-executor.ts'
import { lacksMemory, residentBytes } from './requirements/memory-check.ts'
import { ProcessExecutor, type ProcessCommand } from './supervisor/process-executor.ts'
import { ProcessMonitor } from './supervisor/process-monitor.ts'
import { BackgroundJobs, type BackgroundCommand } from './background-jobs.ts'
import type { DeployerOptions } from './deployer-options.ts'
import { FileTimes } from './home/file-times.ts'
import { TestRunner } from './health/test-runner.ts'
import { HomeRepair } from './repair/home-repair.ts'
import { ReleaseFolders } from './install/release-folders.ts'
import { isLoaded } from './supervisor/control.ts'
import { HostFaultMonitor } from './host-faults/host-fault-monitor.ts'
import { RunnerServices } from './runner/runner-services.ts'
import { SlotDispatcher } from './slot-dispatcher.ts'
import { competeForPort } from './spec/addresses.ts'
import { PauseForecast } from './pause-forecast.ts'
import { recoverHome } from './recover-home.ts'
import { DataCopies } from './state/data-copies.ts'
import { WriteMonitor } from './state/write-monitor.ts'
import { OperatorHooks } from './state/operator-hooks.ts'
import { PersistDiskMonitor } from './trees/persist-disk-monitor.ts'
import { SettingsHandover } from './settings-handover.ts'
import type { AssignedVariables } from './spec/channel-variables.ts'
import { awaitsNewSettings } from '../../core/cutover/edges/new-settings.ts'
import { uncleanStopsView, type UncleanStopsView } from '../../core/cutover/edges/unclean-stops.ts'
import { isRestartOp } from '../../core/cutover/edges/operation.ts'

/**
 * Carries out cutover commands on this host. It owns the home's lock, journal, pointer and version
 * folders. Opening the deployer runs the recovery from a crash. Events are emitted in order.
 */
export class Deployer extends Resource {
  readonly home: Home
  readonly failures: FailureStore
  readonly mask: OutputMask
  /** The time that recovery assumed: never before the journal's last line. */
  recoveredMs = 0
  readonly traffic: AppMeasurements
  readonly repair: HomeRepair
  readonly folders: ReleaseFolders
  readonly fileTimes: FileTimes
  readonly services: RunnerServices
  readonly settings: SettingsHandover
  readonly hooks: OperatorHooks
  readonly furtherProcesses: ProcessMonitor
  readonly persistDisk: PersistDiskMonitor
  readonly writes: WriteMonitor
  readonly copies: DataCopies
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #log: Log
  readonly #options: DeployerOptions
  readonly #files: FileExecutor
  readonly #crash: CrashPoint
  readonly #hostFaults: HostFaultMonitor
  readonly #slots: SlotDispatcher
  #journal: JournalFile | null = null
  #run: RunFile | null = null
  #pauses: PauseForecast | null = null
  #client: LauncherClient | null = null
  #launcherAge: LauncherAge = 'current'
  #processes: ProcessExecutor | null = null
  #jobs: BackgroundJobs | null = null
  /** As of the last step. */
  #state: CutoverState | null = null
  #recovered: Step | null = null
  #listener: ((event: Event) => void) | null = null
  /** Events that were emitted before there was a listener. */
  readonly #undelivered: Event[] = []
  /** Events received while opening; null afterwards. */
  #earlyEvents: LauncherEvent[] | null = []
  #queue: Promise<void> = Promise.resolve()

  constructor(clock: Clock, disk: Disk, log: Log, options: DeployerOptions) {
    super()
    this.#clock = clock
    this.#disk = disk
    this.#log = log
    this.#options = options
    this.home = new Home(disk, options.home, options.user ?? null, options.runners.stateFolders)
    const failures = new FailureStore(clock, disk, options.home, () => this.#state?.pointer ?? null)
    this.failures = failures
    this.mask = new OutputMask({ clock, disk, home: options.home })
    const variablesOf = (release: string) => options.variables?.for(release, this.#state) ?? []
    const findMissingDisk = async (release: string) => await this.persistDisk.faultOf(release)
    const context = { clock, disk, log, home: this.home }
    this.writes = this.own(
      new WriteMonitor({
        ...context,
        emit: (event) => this.#emit(event),
        copyData: () => this.copies.beforeOverlap(),
        launcher: () => this.#launcher()
      })
    )
    const own = {
      writes: this.writes,
      launcherAge: () => this.#launcherAge,
      findMissingDisk,
      hooks: () => this.hooks,
      log,
      failures,
      variablesOf
    }
    this.#files = new FileExecutor(disk, this.home, {
      ...options,
      ...own,
      withRoom: (...args) => this.copies.withRoom(...args)
    })
    const parts = this.#parts()
    this.traffic = new AppMeasurements({
      ...parts,
      commands: new TestRunner(parts),
      measuredPid: (slot, view) => this.#processes?.measuredPid(slot, view) ?? null
    })
    this.repair = new HomeRepair({ ...parts, onRescued: () => this.folders.written.watch() })
    this.hooks = new OperatorHooks(parts)
    this.fileTimes = this.own(new FileTimes(parts))
    this.folders = new ReleaseFolders({ ...parts, hasFailedProbe: () => this.hasFailedProbe })
    const checkTree = (release: string) =>
      void this.repair.trees?.check(release).catch(inBackground)
    const measure = this.traffic.addExternal
    this.services = new RunnerServices(options.runners, { ...parts, checkTree, measure })
    const supervise = async (command: ProcessCommand) => await this.#processes?.perform(command)
    this.#slots = new SlotDispatcher({ ...parts, services: this.services, supervise })
    const emit = (event: Event): void =>
      this.#listener === null ? void this.#undelivered.push(event) : this.#listener(event)
    this.#hostFaults = new HostFaultMonitor({ ...parts, emit, findMissingDisk })
    const usesPersist = async (release: string) => await this.#files.persistent.isUsedBy(release)
    this.persistDisk = new PersistDiskMonitor({ ...parts, usesPersist })
    const mustStopFirst = async () => await this.mustStopFirst()
    const isIntact = async (release: string) => (await this.repair.trees?.check(release)) ?? true
    this.settings = this.own(new SettingsHandover({ ...parts, mustStopFirst, isIntact }))
    this.furtherProcesses = this.own(new ProcessMonitor(parts))
    this.copies = this.own(
      new DataCopies({
        ...parts,
        adoptFiles: (release) => this.#files.prepareToRun(release, { isUpgrade: true }),
        findSharedData: (release) => this.writes.findSharedData(release),
        awaitOldProcesses: (timeMs) => this.furtherProcesses.awaitReplaced(timeMs)
      })
    )
    this.#crash = new CrashPoint(this.home.run, options.crashAfter)
  }

  /** The recovery step that the caller must journal and perform. Valid once open. */
  get recovered(): Step {
    if (this.#recovered === null) throw new Error('the deployer is not open')
    return this.#recovered
  }

  /** How much depends on this node, 0 to 100 (`responsibility` in ota.json). Higher ones upgrade later. */
  get responsibility(): number {
    const { live } = this.#state ?? this.recovered.state
    return this.#processes?.responsibilityOf(live) ?? 0
  }

  /** Whether the latest probe of the installed release's process has failed. */
  get hasFailedProbe(): boolean {
    const { live } = this.#state ?? this.recovered.state
    return this.#processes?.hasFailedProbe(live) ?? false
  }

  /** For how long that process has passed every probe; null if it is not probed. */
  get passingForMs(): number | null {
    const { live } = this.#state ?? this.recovered.state
    return this.#processes?.passingForMs(live) ?? null
  }

  /** How often the machine has gone down uncleanly; null if that is of no concern. */
  get uncleanStops(): UncleanStopsView | null {
    return uncleanStopsView(this.#state ?? this.recovered.state, this.#clock.wallMs())
  }

  /** The notes persisted by other modules. */
  get notes(): ReadonlyMap<string, string> {
    return this.#requireJournal().notes
  }

  /** Faults of the machine: another instance answers on a probed port, or a resource limit is not applied. */
  get appFaults(): readonly PartFault[] {
    return this.#processes?.faultsOf(this.#state?.live ?? 'a') ?? []
  }

  /** What the last upgrade has cost the app's clients, and what the next one will. */
  async readPause(): Promise<NodePause | undefined> {
    const pauses = this.#processes?.pause
    this.#pauses ??= pauses
      ? new PauseForecast({ ...this.#parts(), writes: this.writes, pauses })
      : null
    return await this.#pauses?.read()
  }

  warningsOf(release: string): readonly string[] {
    const ofPorts = this.#processes?.listeners.warningsOf(release) ?? []
    if (this.#launcherAge !== 'current') return [oldLauncherWarning, ...ofPorts]
    const launcher = runningPid(this.home.run, 'launcher.pid')
    return runsReplacedNode(launcher)
      ? [`${replacedNodeText}: restart ota-node`, ...ofPorts]
      : ofPorts
  }

  /** Sets the single listener and replays earlier events. */
  onEvent(listener: (event: Event) => void): void {
    this.#listener = listener
    for (const event of this.#undelivered.splice(0)) listener(event)
  }

  /**
   * Persists a step's lines and notes in one write, before its commands may run. On `NO_SPACE` or
   * `NO_PERMISSION` the step must not be taken.
   */
  async append(
    lines: readonly JournalDraft[],
    state: CutoverState,
    notes: Notes = []
  ): Promise<void> {
    const journal = this.#requireJournal()
    await journal.append(lines, notes)
    this.#state = state
    await this.#run?.follow(state)
    this.#crash.passed(lines)
    await this.writes.onStep(state)
    this.settings.onStep(lines, state)
    this.hooks.final.check()
    this.furtherProcesses.watch()
    await this.repair.journal.save(state, journal.notes)
    if (journal.isLong && state.op === null) await journal.compact(compactLines(state))
  }

  /** Durably stores a note in the journal. */
  async note(key: string, text: string): Promise<void> {
    await this.#requireJournal().note(key, text)
    await this.repair.journal.save(this.#state ?? this.recovered.state, this.notes)
  }

  /**
   * Queues a command; its result arrives as an event. Returns false for commands handled elsewhere:
   * `fetch`, `confirm`, `report` and `alarm`.
   */
  perform(command: Command): boolean {
    const work = this.#taskFor(command)
    if (work === null) return false
    this.#hostFaults.onCommand(command)
    this.#enqueue(async () => {
      await this.#refreshVariables(command)
      await (this.repair.guard?.run(command, work) ?? work())
    })
    return true
  }

  /** Replaces the values of the app's variables in a message that leaves the machine. */
  readonly hideVariables = (text: string): string => this.mask.hide(text)

  /** Sets the channel's variables. If the app's values change, a new process replaces the running one. */
  assignVariables(next: AssignedVariables): void {
    const state = this.#state ?? this.recovered.state
    const { variables } = this.#options
    if (variables === undefined) return
    const before = variables.all
    const hasChanged = variables.assign(next, state.pointer?.release ?? null)
    if (!haveSameValues(before, variables.all)) {
      this.mask.add(variables.all)
      this.#enqueue(async () => await this.mask.update(await valuesInUse(this.#parts())))
    }
    if (!hasChanged) return
    this.settings.onChanged()
    if (awaitsNewSettings(state)) this.#hostFaults.forward({ tag: 'reconfigured' })
  }

  /** Sends a line to every app that has a control stream. */
  async notifyApps(line: string): Promise<void> {
    for (const slot of ['a', 'b'] as const) await this.#processes?.control.sendLine(slot, line)
  }

  /** Resolves when all queued commands have run. */
  async idle(): Promise<void> {
    await this.#queue
  }

  noteVerified(tree: VerifiedTree): void {
    this.#files.trees.noteVerified(tree)
  }

  /** The signed list of an unpacked release's files, or null. */
  readonly manifestOf = async (release: string): Promise<Manifest | null> =>
    (await this.#files.trees.manifests.load(release, this.#options.release(release)))?.manifest ??
    null

  /** Hashes an installed tree again. Returns the failure reason, or null. */
  async verify(release: string): Promise<Reason | null> {
    const { live } = this.#state ?? this.recovered.state
    return await this.#files.verifyInstalled(release, startedAt(join(this.home.run, 'pids'), live))
  }

  /** Describes the disk space missing for a release; empty if none or unknown. */
  async describeDiskShortfall(release: string): Promise<string> {
    return await this.#files.describeDiskShortfall(release)
  }

  /** Whether the memory or a port is not enough for two versions of the app at once. */
  async mustStopFirst(): Promise<boolean> {
    const { live, op } = this.#state ?? this.recovered.state
    const next = op && (await this.#options.runners.lookUp(this.#parts(), op.release))
    // A release without a program needs no memory, and must be started before the old one stops.
    if (next !== null && next.runner.program === undefined) return false
    const running = op?.from && (await this.#options.runners.lookUp(this.#parts(), op.from.release))
    if (next && running && competeForPort(running.spec, next.spec)) return true
    const view = await this.#launcher().slot(live)
    const pid = view && (this.#processes?.measuredPid(live, view) ?? null)
    return pid !== null && lacksMemory(residentBytes(pid))
  }

  /**
   * Stops the launcher and the daemon. With `keep` the app keeps running and its PID is returned;
   * throws `HELD` if that is impossible.
   */
  async quit({ keep }: { readonly keep: boolean }): Promise<number | null> {
    const app = keep ? 'keep' : 'stop'
    const { pid, refused } = await this.#launcher().request('quit', { app })
    if (refused !== undefined) throw new OtaError('HELD', refused)
    return pid ?? null
  }

  /** Slots, ports, pids, traffic and lost requests, as the launcher knows them. */
  async view(): Promise<LauncherView> {
    const view = await this.#launcher().view()
    return { ...view, slots: this.#slots.visibleSlots(view) }
  }

  protected async start(): Promise<void> {
    await this.home.prepare()
    this.own(await takeLock(join(this.home.path, 'lock')))
    await this.own(this.failures).load([this.#options.local(), this.#options.user ?? null])
    await this.furtherProcesses.health.load()
    await this.own(this.repair).open()
    await this.hooks.load()
    this.own(this.hooks.final)
    const mayHoldSecrets = await hasHadVariables(this.#parts())
    await this.mask.load({ mayHoldSecrets, failures: this.failures.all })
    await this.mask.update(await valuesInUse(this.#parts()))
    const journal = await JournalFile.open(this.#disk, this.home.path, () => this.#clock.wallMs())
    this.#journal = journal
    const { client, view } = await LauncherClient.open(
      this.home.run,
      (event) => this.#onLauncherEvent(event),
      this.#options.onLost
    )
    this.#client = this.own(client)
    const isRunning = Object.values(view.slots).some(
      (slot) => slot?.status === 'up' || slot?.status === 'ending'
    )
    const { path, user } = this.home
    const unchecked = isRunning ? [] : await applyOwnership(path, user, this.#log, this.home)
    if (unchecked.length > 0) this.own(checkOwnersLater(unchecked, this.#clock, this.#log))
    const temporary = this.own(new TemporaryFiles(this.#clock, this.home.appTemp))
    if (!isRunning && releasesOfCommands(this.home).length === 0) await temporary.cleanUnused()
    if (this.#options.isSelfUpdate !== true) this.#launcherAge = launcherAge(view)
    const processes = new ProcessExecutor({
      ...this.#parts(),
      client,
      verify: async (release) =>
        this.repair.guard?.verified === release ? null : await this.#files.verifyInstalled(release),
      isHotfix: (release) => isHotfixPlan(this.#options.release(release)?.policy),
      countCrash: (crash) => this.furtherProcesses.health.countMainCrash(crash),
      read: this.traffic.addMetric
    })
    this.#processes = this.own(processes)
    const { furtherProcesses } = this
    this.#jobs = this.own(
      new BackgroundJobs({
        ...this.#parts(),
        hooks: this.hooks,
        control: processes.control,
        furtherProcesses
      })
    )
    await processes.adopt(view)
    this.own(this.traffic).startScraping()
    this.own(this.services)
    await this.#recover(journal, view)
    const { op } = this.recovered.state
    // A staged release or an interrupted first install has a run spec with the earlier settings.
    const isUnstarted = op?.state === 'waiting' || (op?.from === null && !isRunning)
    if (isUnstarted && op.gen !== null) await this.#files.reapplyConfig(op.release)
    await this.home.sweep(op?.op ?? null)
    // A pre-install check does not survive its daemon.
    await this.#disk.remove(join(this.home.path, 'snapshots'))
    await this.services.start()
    await this.copies.open()
    await this.own(this.folders).open()
    const early = this.#earlyEvents ?? []
    this.#earlyEvents = null
    for (const event of early) this.#onLauncherEvent(event)
    this.#hostFaults.checkSettings()
    if (this.#launcherAge !== 'unfit') this.#hostFaults.onCurrentLauncher()
    this.furtherProcesses.watch()
  }

  async #recover(journal: JournalFile, view: LauncherView): Promise<void> {
    const ports = { clock: this.#clock, disk: this.#disk, home: this.home.path }
    this.#run = this.own(await openRunFile(ports, view.daemonStarts > 1))
    const found = { slots: this.#slots, lastRun: this.#run.last }
    const recovery = await recoverHome({ ...this.#parts(), ...found }, journal, view)
    this.recoveredMs = recovery.atMs
    this.#recovered = recovery.step
    this.own(this.#hostFaults).watch()
    this.own(this.persistDisk).open(view)
  }

  /** What the deployer's components share. */
  #parts() {
    const { home, failures } = this
    const ports = { clock: this.#clock, disk: this.#disk, log: this.#log }
    return {
      ...this.#options,
      ...ports,
      home,
      failures,
      files: this.#files,
      verify: async (release: string) => await this.#files.verifyInstalled(release),
      reapplyConfig: async (release: string) => await this.settings.reapply(release),
      launcher: () => this.#launcher(),
      state: () => this.#state ?? this.recovered.state,
      enqueue: (task: () => Promise<void>) => this.#enqueue(task),
      emit: (event: Event) => this.#emit(event)
    }
  }

  #enqueue(work: () => Promise<void>): void {
    this.#queue = this.#queue.then(work).catch((error: unknown) => {
      if (this.closing !== null) return
      // An internal error: crash, and let the next start recover.
      throw error
    })
  }

  /**
   * A staged or previous release has a run spec from the time of its download, so a rollback would
   * bring old values back. A handover to the same release writes its own.
   */
  async #refreshVariables(command: Command): Promise<void> {
    const { op } = this.#state ?? this.recovered.state
    if (this.#options.variables?.isInUse !== true || (op !== null && isRestartOp(op))) return
    if (command.tag === 'start') await this.settings.reapply(command.release)
    else if (op !== null && ['snapshot', 'migrate'].includes(command.tag))
      await this.#files.reapplyConfig(op.release)
  }

  #taskFor(command: Command): (() => Promise<void>) | null {
    switch (command.tag) {
      case 'preflight':
      case 'verify':
      case 'place':
      case 'prepare':
      case 'flip':
        return async () => {
          if (command.tag === 'flip') {
            await this.fileTimes.beforeFlip(command.pointer)
            await this.copies.beforeFlip()
          }
          const event = await this.#files.perform(command)
          if (command.tag === 'flip' && event?.tag === 'flipped') {
            await this.services.onFlipped(command.pointer)
          }
          if (event !== null) this.#emit(event)
        }
      case 'gc':
        return async () => {
          const users = [this.services, this.furtherProcesses]
          const used = await Promise.all(users.map(async (user) => await user.releasesInUse()))
          await this.folders.keepOnly([...command.keep, ...used.flat()])
        }
      case 'release-command':
        return async () => {
          if (await this.services.beginCheck(command)) return
          await this.copies.beforeCommand()
          this.folders.runCommand(command)
        }
      case 'start':
      case 'keep':
      case 'route':
      case 'arm':
      case 'disarm':
      case 'end':
      case 'release':
      case 'takeover':
      case 'resume':
      case 'update-params':
        return async () => await this.#performOnSlot(command)
      case 'snapshot':
      case 'rehearse':
      case 'shadow':
      case 'end-shadow':
      case 'migrate':
      case 'down':
      case 'discard':
        return async () => await Promise.resolve(this.#startJob(command))
      case 'fetch':
      case 'confirm':
      case 'report':
      case 'alarm':
        return null
      default:
        return unreachable(command)
    }
  }

  async #performOnSlot(command: ProcessCommand): Promise<void> {
    if (await this.persistDisk.defers(command, () => this.#performOnSlot(command))) return
    if (command.tag === 'start' && !(await this.folders.prepareStart(command))) return
    await this.#slots.perform(command)
  }

  /** Starts in queue order without blocking later commands. */
  #startJob(command: BackgroundCommand): void {
    this.#jobs?.perform(command).catch((error: unknown) => {
      if (this.closing === null) inBackground(error)
    })
  }

  #onLauncherEvent(event: LauncherEvent): void {
    if (this.#earlyEvents !== null || this.#processes === null) {
      this.#earlyEvents?.push(event)
      return
    }
    this.#processes.onLauncherEvent(event)
    if (event.what === 'started') this.traffic.startScraping()
    if (isLoaded(event)) this.#emit({ tag: 'loaded', slot: event.slot })
  }

  #emit(event: Event): void {
    if (this.#recovered !== null) this.repair.guard?.onEvent(event)
    this.#hostFaults.forward(event)
  }

  #launcher(): LauncherClient {
    if (this.#client === null) throw new Error('the deployer is not open')
    return this.#client
  }

  #requireJournal(): JournalFile {
    if (this.#journal === null) throw new Error('the deployer is not open')
    return this.#journal
  }
}
