/** An app with a web process and a worker that need a service. The real judge observes the worker. */
import { backoffMs } from '../../../lib/core/base/backoff.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { emptyState } from '../../../lib/core/cutover/journal-replay.ts'
import { defaultBackoff } from '../../../lib/core/cutover/restart-backoff.ts'
import type { SlotName } from '../../../lib/core/cutover/state.ts'
import { emptyCrashRecord } from '../../../lib/core/processes/crash-record.ts'
import { ProcessJudge, type ProcessTrouble } from '../../../lib/core/processes/process-judge.ts'
import type { Measurements } from '../../../lib/core/records/measurement.ts'
import { App, type AppWorld } from './app.ts'
import type { Host } from './network.ts'

/** How the app behaves without its service, or with a defect. `late-exit` passes its probe first. */
export interface Symptoms {
  readonly web: 'none' | 'exit' | 'late-exit' | 'probe' | 'requests' | 'verify'
  readonly worker: 'none' | 'exit' | 'probe' | 'error-lines'
  /** How long a process tries to connect before it exits. */
  readonly connectMs: number
  /** Whether Upswell knows the wording of the error. */
  readonly isWordingKnown: boolean
}

export interface OutageWorld extends AppWorld {
  readonly symptoms: Symptoms
  /** Whether a release shows the symptoms now, `ageMs` after its handover began. */
  fails(release: string, ageMs: number): boolean
}

interface Running {
  readonly release: string
  startMs: number
  /** Since when it has shown the symptoms. */
  failingMs: number | null
}

interface Worker extends Running {
  readonly id: number
  crashesInRow: number
  hasPassed: boolean
}

const badForMs = 15 * SECOND
const startTimeoutMs = MINUTE
const jobsPerSecond = 5

export class OutageApp extends App {
  /** What the judge has last found wrong with the processes. */
  troubles: readonly ProcessTrouble[] = []
  readonly #world: OutageWorld
  readonly #judge = new ProcessJudge(emptyCrashRecord)
  readonly #web = new Map<SlotName, Running>()
  readonly #output = new Map<string, { lines: number; errors: number }>()
  #state = emptyState
  #worker: Worker | null = null
  #workers = 0
  #handoverMs = 0
  #printedMs = 0
  #isTicking = false

  constructor(server: Host, world: OutageWorld) {
    super(server, world)
    this.#world = world
  }

  override async append(...args: Parameters<App['append']>): Promise<void> {
    const [, state] = args
    // A note comes with a replayed state, which has no processes.
    if (state.healthPeriod !== null) {
      if (state.op?.state === 'cutover') this.#handoverMs = this.#nowMs
      this.#state = state
      this.#judge.follow(state, this.#nowMs)
      this.wake()
    }
    await super.append(...args)
  }

  /** The machine stops, and all processes with it. */
  powerOff(): void {
    this.count()
    this.#web.clear()
    this.#worker = null
    this.troubles = []
    this.#state = emptyState
    this.recover(false)
  }

  override perform(command: Command): boolean {
    if (command.tag === 'end') this.#web.delete(command.slot)
    if (command.tag !== 'start') return super.perform(command)
    const { slot, release } = command
    this.slots[slot] = { release, status: 'starting', exits: [] }
    this.#web.set(slot, { release, startMs: this.#nowMs, failingMs: null })
    this.wake()
    return true
  }

  override measure(): Measurements {
    const { apps, split } = super.measure()
    const withOutput = apps.map((app) => {
      const processOutput = { lines: 0, errors: 0, ...this.#output.get(app.release) }
      return { ...app, cpuMs: 0, memoryBytes: 1e8, output: { lines: 0, errors: 0 }, processOutput }
    })
    return { apps: withOutput, split }
  }

  override count(): void {
    super.count()
    const jobs = jobsPerSecond * Math.floor((this.#nowMs - this.#printedMs) / SECOND)
    this.#printedMs += (jobs / jobsPerSecond) * SECOND
    if (this.#worker === null) return
    const { release } = this.#worker
    const { lines = 0, errors = 0 } = this.#output.get(release) ?? {}
    const fail = this.#world.symptoms.worker === 'error-lines' && this.fails(release)
    this.#output.set(release, { lines: lines + jobs, errors: errors + (fail ? jobs : 0) })
  }

  /** Observes the processes each second, until all of them work. */
  wake(): void {
    if (this.#isTicking) return
    this.#isTicking = true
    this.#world.network.clock.after(SECOND, () => {
      this.#isTicking = false
      this.count()
      const isWebBusy = [...this.#web].map(([slot, web]) => this.#observeWeb(slot, web))
      if (this.#observeWorker() || isWebBusy.includes(true)) this.wake()
    })
  }

  /** Whether the worker waits for its next start after a crash. */
  get isWorkerDown(): boolean {
    return this.#worker !== null && this.#worker.startMs > this.#nowMs
  }

  fails(release: string): boolean {
    return this.#world.fails(release, this.#nowMs - this.#handoverMs)
  }

  protected override failsRequests(release: string): boolean {
    return ['requests', 'probe'].includes(this.#world.symptoms.web) && this.fails(release)
  }

  /** Whether the app's last output names a failed connection in words that Upswell knows. */
  protected get logsConnectionError(): boolean {
    return this.#world.symptoms.isWordingKnown
  }

  get #nowMs(): number {
    return this.#world.network.nowMs
  }

  /** For how long the process has shown the symptoms, or -1. */
  #failingForMs(process: Running): number {
    process.failingMs = this.fails(process.release) ? (process.failingMs ?? this.#nowMs) : null
    return process.failingMs === null ? -1 : this.#nowMs - process.failingMs
  }

  /** Returns whether time alone can change the process. */
  #observeWeb(slot: SlotName, process: Running): boolean {
    const { web, connectMs } = this.#world.symptoms
    const current = this.slots[slot]!
    const forMs = this.#failingForMs(process)
    const cause = this.logsConnectionError && ({ loggedConnectionError: true } as const)
    if ((web === 'exit' && forMs >= 0) || (web === 'late-exit' && forMs > connectMs)) {
      if (current.status === 'healthy' && slot === this.#state.live)
        this.#judge.countMainCrash(
          { exit: '1', isUncaughtError: true, ...cause },
          { isWorker: false }
        )
      this.#web.delete(slot)
      this.slots[slot] = null
      this.tell({ tag: 'exited', slot, restarting: false, ...cause })
    } else if (web !== 'probe' || forMs < 0) {
      if (current.status !== 'healthy') this.becomeHealthy(slot)
    } else if (current.status === 'bad') return false
    else if (forMs >= (current.status === 'healthy' ? badForMs : startTimeoutMs)) {
      this.slots[slot] = { ...current, status: 'bad' }
      this.tell({
        tag: current.status === 'healthy' ? 'unhealthy' : 'start-timeout',
        slot,
        ...cause
      })
    }
    return web.endsWith('exit') || web === 'probe' ? this.#mayFail(process) : false
  }

  #mayFail({ release }: Running): boolean {
    return this.#world.fails(release, Infinity)
  }

  /** As the launcher does, it runs the worker of the routed slot. */
  #followRoute(): Worker | null {
    const routed = this.routed && this.slots[this.routed]
    if (this.routed === null) this.#worker = null
    else if (routed?.status === 'healthy' && routed.release !== this.#worker?.release) {
      const fresh = { failingMs: null, crashesInRow: 0, hasPassed: false }
      this.#worker = {
        id: ++this.#workers,
        release: routed.release,
        startMs: this.#nowMs,
        ...fresh
      }
    }
    return this.#worker
  }

  #observeWorker(): boolean {
    const { live, slots, op, pointer } = this.#state
    const worker = this.#followRoute()
    const facts = worker && this.#runWorker(worker)
    const isCurrent = facts !== null && worker?.release === pointer?.release && op?.state !== 'back'
    this.#judge.follow(this.#state, this.#nowMs)
    this.#judge.observe(isCurrent ? [facts] : [], this.#nowMs)
    const { troubles, ...found } = this.#judge.judge(this.#state)
    this.troubles = troubles
    const slot = slots[live]
    const isRepeated = facts?.newCrashes === 1 && found.finding?.status === 'crashing'
    const isNew = JSON.stringify(slot?.finding) !== JSON.stringify(found.finding)
    if (slot !== null && op?.state !== 'back' && (isNew || isRepeated))
      this.tell({ tag: 'process-finding', live, release: slot.release, ...found })
    const isAffected = ['exit', 'probe'].includes(this.#world.symptoms.worker)
    return (
      found.finding !== undefined ||
      (worker !== null && isAffected && (this.#mayFail(worker) || worker.crashesInRow > 0))
    )
  }

  #runWorker(worker: Worker) {
    const { worker: symptom, connectMs } = this.#world.symptoms
    const ranMs = this.#nowMs - worker.startMs
    const forMs = ranMs < 0 ? -1 : this.#failingForMs(worker)
    const crashes = symptom === 'exit' && forMs >= connectMs
    if (ranMs >= MINUTE) worker.crashesInRow = 0
    if (crashes) {
      worker.startMs = this.#nowMs + backoffMs(++worker.crashesInRow, defaultBackoff)
      worker.failingMs = null
    }
    worker.hasPassed ||= symptom !== 'probe' || forMs < 0
    const hasFailed = symptom === 'probe' && forMs >= (worker.hasPassed ? badForMs : startTimeoutMs)
    return {
      id: worker.id,
      name: 'worker',
      instance: 1,
      isUp: ranMs > 0,
      newCrashes: Number(crashes),
      exit: '1',
      isUncaughtError: true,
      loggedConnectionError: this.logsConnectionError,
      isFailing: worker.crashesInRow >= 3,
      hasPredecessor: false,
      probe: hasFailed ? 'failed' : worker.hasPassed ? 'passed' : 'pending'
    } as const
  }
}
