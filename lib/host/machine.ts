import { join } from 'node:path'
import { unreachable } from '../base/assert.ts'
import { OtaError } from '../base/errors.ts'
import type { Clock, Disk, Log } from '../base/ports.ts'
import { inBackground, Life } from '../base/life.ts'
import type { Command } from '../cutover/commands.ts'
import { compactLines } from '../cutover/fold.ts'
import { recover } from '../cutover/recover.ts'
import type { Step } from '../cutover/edges/turn.ts'
import type { Event } from '../cutover/events.ts'
import type { Reason } from '../cutover/reasons.ts'
import type { State } from '../cutover/state.ts'
import type { JournalDraft } from '../records/journal-line.ts'
import { LauncherClient } from './app/client.ts'
import { Beside, type BesideCommand } from './beside.ts'
import { FailureStore } from './diagnostics/failures.ts'
import { CrashPoint } from './files/crash.ts'
import { Home } from './files/home.ts'
import { JournalFile, type Notes } from './files/journal-file.ts'
import type { LauncherEvent, LauncherView } from './launcher/config.ts'
import { applyOwnership } from './files/ownership.ts'
import { startedAt } from './launcher/pids.ts'
import { takeLock } from './files/lock.ts'
import { restorePointer } from './files/pointer.ts'
import { Outbox } from './outbox.ts'
import { FilePerformer, type ReleaseFacts } from './performer.ts'
import { lacksMemory, residentBytes } from './app/room.ts'
import { Processes, type MetricListener } from './app/processes.ts'
import { foundSlot } from './app/running.ts'
import type { Facts, LocalApp } from './app/runspec.ts'
import type { AppUser } from './rights/user.ts'
import { shadowMeans } from './shadow/means.ts'
import { Rehearsal, type RehearsalOptions } from './shadow/rehearsal.ts'
import type { Freezer } from './snapshot/take.ts'
import { StateWork } from './state/work.ts'

export interface MachineOptions {
  /** Absolute path. */
  readonly home: string
  /** Asked at each `prepare`, so that a change of the config is in force from then on. */
  readonly local: () => LocalApp
  readonly facts: Facts
  /** The artifact of a release for this platform, null if there is none or it is unknown. */
  readonly release: (name: string) => ReleaseFacts | null
  /** What else a tree must be to run here; rejects with `BAD_TREE`. */
  readonly check?: (tree: string) => Promise<void>
  /** Edges after whose journal line this process is to die; for tests. */
  readonly crashAfter?: string | undefined
  /** Whom the app runs as; left out: as ourselves. */
  readonly user?: AppUser | null
  /** What a rehearsal finds here; left out: what this machine has. */
  readonly means?: Pick<RehearsalOptions, 'jail' | 'watches'>
  /** Hears every number the app reports of itself. */
  readonly onMetric?: MetricListener
  /** Which of the releases named an era forbids to run, by the notes kept here; left out: none. */
  readonly parked?: (
    notes: ReadonlyMap<string, string>,
    releases: readonly string[]
  ) => Promise<readonly string[]>
  /** The launcher went: a daemon has nothing to do then. */
  readonly onLost: () => void
}

/**
 * The machine in the hands of the daemon: its lock, journal and pointer, its version folders, and
 * through the launcher its processes. Opened, it has recovered; then it is told commands and tells
 * events, one at a time, in the order in which they happened.
 */
export class Machine extends Life {
  readonly home: Home
  readonly failures: FailureStore
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #log: Log
  readonly #options: MachineOptions
  readonly #files: FilePerformer
  readonly #crash: CrashPoint
  #journal: JournalFile | null = null
  #client: LauncherClient | null = null
  #renews = false
  #processes: Processes | null = null
  #beside: Beside | null = null
  /** As of the last step. */
  #state: State | null = null
  #recovered: Step | null = null
  readonly #events = new Outbox<Event>()
  #configFault: string | null = null
  /** What came before we were open; null from then on. */
  #earlyNews: LauncherEvent[] | null = []
  #turn: Promise<void> = Promise.resolve()

  constructor(clock: Clock, disk: Disk, log: Log, options: MachineOptions) {
    super()
    this.#clock = clock
    this.#disk = disk
    this.#log = log
    this.#options = options
    this.home = new Home(disk, options.home, options.user ?? null)
    const failures = new FailureStore(clock, disk, options.home)
    this.failures = failures
    const renews = (): boolean => this.#renews
    this.#files = new FilePerformer(disk, this.home, { ...options, renews, log, failures })
    this.#crash = new CrashPoint(this.home.run, options.crashAfter)
  }

  /**
   * What recovery found: journal its lines, perform its commands, go on from its state. Valid once
   * open.
   */
  get recovered(): Step {
    if (this.#recovered === null) throw new Error('the machine is not open')
    return this.#recovered
  }

  /** How much depends on the app right now, 0 to 100, by its release or by its own word. */
  get responsibility(): number {
    const { live } = this.#state ?? this.recovered.state
    return this.#processes?.responsibilityOf(live) ?? 0
  }

  /** Why the app runs by an earlier configuration than the one that is there; null: it does not. */
  get configFault(): string | null {
    return this.#configFault
  }

  /** What other rooms asked to be kept with `note`, as of opening and since. */
  get notes(): ReadonlyMap<string, string> {
    return this.#open().notes
  }

  /** Hears every event from now on, those before included. One listener. */
  onEvent(listener: (event: Event) => void): void {
    this.#events.listen(listener)
  }

  /**
   * Makes the lines of a step durable, and what others remember of it in the same write; only then
   * may its commands be performed. `NO_SPACE` and `NO_PERMISSION` reject: the step must not be
   * taken.
   */
  async append(lines: readonly JournalDraft[], state: State, notes: Notes = []): Promise<void> {
    const journal = this.#open()
    await journal.append(lines, notes)
    this.#state = state
    this.#crash.passed(lines)
    if (journal.isLong && state.op === null) await journal.compact(compactLines(state))
  }

  /** Keeps a text of another room in the journal, durable when it resolves. */
  async note(key: string, text: string): Promise<void> {
    await this.#open().note(key, text)
  }

  /**
   * Performs a command of the machine's own; its answer comes as an event. False for those that
   * others perform: `fetch`, `confirm`, `report`, `alarm`. Commands are performed in order, one
   * after the other.
   */
  perform(command: Command): boolean {
    const work = this.#workOf(command)
    if (work === null) return false
    this.#enqueue(work)
    return true
  }

  /** Says one line to every app that reads its stream; the others are passed over. */
  async tellApps(line: string): Promise<void> {
    for (const slot of ['a', 'b'] as const) await this.#processes?.control.tell(slot, line)
  }

  /** Resolves when the commands given so far are performed. */
  async idle(): Promise<void> {
    await this.#turn
  }

  /** Hashes an installed tree again; a reason if it is not what was signed. */
  async verify(release: string): Promise<Reason | null> {
    const { live } = this.#state ?? this.recovered.state
    return await this.#files.verifyInstalled(release, startedAt(join(this.home.run, 'pids'), live))
  }

  /** What the disk lacks for a release, in words; "": there is room, or nobody can say. */
  async roomText(release: string): Promise<string> {
    return await this.#files.roomText(release)
  }

  /** Whether two versions of the app at once would need more memory than there is. */
  async lacksRoom(): Promise<boolean> {
    const { live } = this.#state ?? this.recovered.state
    const pid = await this.#launcher().pidOf(live)
    return pid !== null && (await lacksMemory(await residentBytes(pid)))
  }

  /**
   * Ends the launcher, and us with it. `keep`: the app goes on by itself until the next launcher of
   * this home; its process number. Throws `HELD` with the reason where that cannot be.
   */
  async quit({ keep }: { readonly keep: boolean }): Promise<number | null> {
    const app = keep ? 'keep' : 'stop'
    const { pid, refused } = await this.#launcher().request('quit', { app })
    if (typeof refused === 'string') throw new OtaError('HELD', refused)
    return typeof pid === 'number' ? pid : null
  }

  /** Slots, ports, pids, traffic and lost requests, as the launcher knows them. */
  async view(): Promise<LauncherView> {
    return await this.#launcher().view()
  }

  protected async start(): Promise<void> {
    await this.home.prepare()
    this.own(await takeLock(join(this.home.path, 'lock')))
    await this.own(this.failures).load()
    const nowMs = (): number => this.#clock.wallMs()
    const journal = await JournalFile.open(this.#disk, this.home.path, nowMs)
    this.#journal = journal
    const { client, view } = await LauncherClient.open(
      this.home.run,
      (event) => this.#take(event),
      this.#options.onLost
    )
    this.#client = this.own(client)
    if (
      !Object.values(view.slots).some((one) => one?.status === 'up' || one?.status === 'ending')
    ) {
      await applyOwnership(this.home.path, this.#options.user ?? null, this.#log)
    }
    // One that was started by an earlier version does not know how.
    this.#renews = view.renews === true
    const processes = new Processes(this.#clock, this.#disk, this.#log, {
      home: this.home,
      client,
      failures: this.failures,
      emit: (event) => this.#emit(event),
      verify: async (release) => await this.#files.verifyInstalled(release),
      meet: async (release) => {
        this.#configFault = await this.#files.meetAgain(release)
      },
      read: this.#options.onMetric,
      user: this.#options.user ?? null
    })
    this.#processes = this.own(processes)
    this.#beside = this.own(this.#makeBeside())
    await processes.adopt(view)
    const restored = await restorePointer(this.#disk, this.#log, this.home, journal)
    const found = restored.pointer
    const named = [found?.release, found?.prev?.release].filter((name) => name !== undefined)
    this.#recovered = recover(
      {
        lines: journal.lines,
        ...restored,
        slots: { a: foundSlot(view.slots.a), b: foundSlot(view.slots.b) },
        routed: view.routed,
        alive: view.daemonStarts > 1,
        parked: (await this.#options.parked?.(journal.notes, named)) ?? []
      },
      nowMs()
    )
    await this.home.sweep(this.#recovered.state.op?.op ?? null)
    // Whatever was rehearsed died with the daemon that began it.
    await this.#disk.remove(join(this.home.path, 'snapshots'))
    const early = this.#earlyNews ?? []
    this.#earlyNews = null
    for (const event of early) this.#take(event)
  }

  #enqueue(work: () => Promise<void>): void {
    const before = this.#turn
    const run = async (): Promise<void> => {
      await before
      await work()
    }
    this.#turn = run().catch((error: unknown) => {
      if (this.closing !== null) return
      // Neither a disk nor a release is at fault, so we are, and the next start recovers.
      throw error
    })
  }

  #workOf(command: Command): (() => Promise<void>) | null {
    switch (command.tag) {
      case 'preflight':
      case 'verify':
      case 'place':
      case 'prepare':
      case 'flip':
      case 'gc':
        return async () => {
          const event = await this.#files.perform(command)
          if (event !== null) this.#emit(event)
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
      case 'tell':
        return async () => await this.#processes?.perform(command)
      case 'snapshot':
      case 'rehearse':
      case 'shadow':
      case 'end-shadow':
      case 'migrate':
      case 'down':
      case 'discard':
        return async () => await Promise.resolve(this.#goBeside(command))
      case 'fetch':
      case 'confirm':
      case 'report':
      case 'alarm':
        return null
      default:
        return unreachable(command)
    }
  }

  /** Begun in its turn; nothing behind it waits for its end. */
  #goBeside(command: BesideCommand): void {
    this.#beside?.perform(command).catch((error: unknown) => {
      if (this.closing === null) inBackground(error)
    })
  }

  #makeBeside(): Beside {
    const [clock, disk, log] = [this.#clock, this.#disk, this.#log]
    const { means = shadowMeans(), local } = this.#options
    const { home, failures } = this
    const verify = async (release: string) => await this.#files.verifyInstalled(release)
    const emit = (event: Event): void => this.#emit(event)
    const state = new StateWork(clock, disk, log, { ...means, home, local, verify, failures })
    const rehearsal = new Rehearsal(clock, disk, log, {
      ...means,
      home,
      state,
      failures,
      verify,
      app: () => this.#freezer(),
      onEvent: emit
    })
    const discard = async (op: number): Promise<void> => {
      await this.#files.perform({ tag: 'discard', op })
    }
    return new Beside({ rehearsal, state, discard, emit })
  }

  /** Whoever writes the state now, so that it can be asked to stand still; null: nobody. */
  #freezer(): Freezer | null {
    const { live, slots } = this.#state ?? this.recovered.state
    const control = this.#processes?.control
    const status = slots[live]?.status
    if (control === undefined || status === undefined || status === 'down') return null
    return {
      freeze: async () => await control.freeze(live),
      thaw: async () => await control.thaw(live)
    }
  }

  #take(event: LauncherEvent): void {
    if (this.#earlyNews !== null || this.#processes === null) {
      this.#earlyNews?.push(event)
      return
    }
    this.#processes.take(event)
    if (isLoaded(event)) this.#emit({ tag: 'loaded', slot: event.slot })
  }

  #emit(event: Event): void {
    this.#events.tell(event)
  }

  #launcher(): LauncherClient {
    if (this.#client === null) throw new Error('the machine is not open')
    return this.#client
  }

  #open(): JournalFile {
    if (this.#journal === null) throw new Error('the machine is not open')
    return this.#journal
  }
}

/** A process that waits says so when it lacks nothing but the lock. */
function isLoaded(event: LauncherEvent): boolean {
  if (event.what !== 'said' || event.said.tag !== 'state') return false
  return event.said.state === 'idle' || event.said.state === 'synced'
}
