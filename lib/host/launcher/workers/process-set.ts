/** Keeps the workers and scheduled jobs of the serving release running, and retires those of the previous one. */
import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '../../../core/base/backoff.ts'
import { noop } from '../../../core/base/noop.ts'
import { defaultBackoff, isCleanExit } from '../../../core/cutover/restart-backoff.ts'
import { newOutputCounters, type OutputCounters } from '../measure/error-output.ts'
import { logNote, runProcess, type ProcessHost, type ProcessRunOptions } from './process-run.ts'
import type { ProcessAction } from '../requests.ts'
import { LingeringPorts, OtherCopy, recheckMs, type OtherCopyDeps } from '../sockets/port-owner.ts'
import type {
  ProcessesView,
  ProcessExit,
  ProcessOrder,
  ProcessView,
  SlotRequests,
  SpawnOrder,
  StopCause
} from '../types.ts'

/** This many crashes in a row make a process failing, until it has run for `recoveryMs`. */
const crashesMax = 3
const recoveryMs = 60_000

export interface InstanceOptions extends Omit<
  ProcessRunOptions,
  'stop' | 'onStarted' | 'onBackground'
> {
  readonly id: number
  /** It starts once these have resolved. */
  readonly after: readonly Promise<void>[]
  /** The address at which another copy of the app may answer. Nothing starts unless it is null. */
  readonly findOtherCopy: () => string | null
  /** Resolves once the old workers that run beside it have ended. */
  readonly alone: Promise<unknown>
  /** Shared by the versions of this instance. */
  readonly ports: LingeringPorts
  readonly wasFailing: boolean
  /** Set for a scheduled run, which is not restarted. */
  readonly dueMs: number | null
}

/** Keeps one instance of a worker or scheduled job running until it is stopped. */
class ProcessInstance {
  readonly options: InstanceOptions
  /** Resolves once nothing of it runs, or will run again. */
  readonly ended: Promise<void>
  readonly #stop = new AbortController()
  #running: { readonly pid: number; readonly sinceMs: number } | null = null
  #endWait: () => void = noop
  #crashes = 0
  #crashesInRow = 0
  #failure: ProcessExit | null = null
  #hasEnded = false
  #isHeld = false
  #startedMs: number | null = null
  /** Set once the command of a scheduled run has exited, and has left tasks running. */
  #backgroundPids: readonly number[] | null = null
  #cause: StopCause | undefined

  constructor(host: ProcessHost, options: InstanceOptions) {
    this.options = options
    this.ended = this.#keepRunning(host)
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** Only the background tasks of its run remain. */
  get isInBackground(): boolean {
    return this.#backgroundPids !== null && !this.#hasEnded
  }

  get isStopped(): boolean {
    return this.#stop.signal.aborted
  }

  get isFailing(): boolean {
    return this.#crashesInRow >= crashesMax && this.#ranMs < recoveryMs
  }

  get #ranMs(): number {
    return this.#running === null ? 0 : performance.now() - this.#running.sinceMs
  }

  /** With a cause, a scheduled run has failed, whatever its exit code. */
  stop(cause?: StopCause): void {
    if (!this.isStopped) this.#cause = cause
    if (!this.isStopped && this.#running !== null) this.options.ports.observe(this.#running.pid)
    this.#stop.abort()
    this.#endWait()
  }

  view(slot: ProcessView['slot']): ProcessView {
    const { id, order, instance, wasFailing, dueMs } = this.options
    const status = this.isStopped ? 'ending' : this.#running === null ? 'waiting' : 'up'
    return {
      id,
      name: order.name,
      instance,
      release: order.run.release,
      slot,
      status: this.#hasEnded || this.isInBackground ? 'ended' : status,
      pid: this.#running?.pid ?? null,
      isHeld: this.#isHeld,
      startedMs: this.#startedMs,
      backgroundPids: this.#hasEnded ? [] : (this.#backgroundPids ?? []),
      crashes: this.#crashes,
      failure: this.#failure,
      isFailing: this.isFailing,
      wasFailing,
      dueMs
    }
  }

  async #keepRunning(host: ProcessHost): Promise<void> {
    const stop = this.#stop.signal
    const onStarted = (pid: number): void => {
      this.#running = { pid, sinceMs: performance.now() }
      this.#startedMs = Date.now()
    }
    const onBackground = (exit: ProcessExit, pids: readonly number[]): void => {
      if (this.#backgroundPids === null) this.#onExit(exit)
      this.#backgroundPids = pids
    }
    void this.options.alone.then(() => this.#retryNow())
    this.#isHeld = this.options.after.length > 0
    await Promise.all(this.options.after)
    const { timeoutMs } = this.options.order
    const timer = timeoutMs && setTimeout(() => this.stop('timeout'), timeoutMs)
    while (await this.#mayStart(host)) {
      const exit = await runProcess(host, { ...this.options, stop, onStarted, onBackground })
      const cause = this.#cause
      if (this.#backgroundPids === null) this.#onExit({ ...exit, ...(cause && { cause }) })
      else if (cause && cause !== 'request') this.#onExit({ ...exit, cause, isBackground: true })
      if (this.options.dueMs !== null) break
      await this.#awaitRestart()
    }
    clearTimeout(timer)
    this.#hasEnded = true
  }

  /** Waits while another copy of the app runs, or a port lingers. False once this instance is stopped. */
  async #mayStart(host: ProcessHost): Promise<boolean> {
    const { signal } = this.#stop
    const note = (text: string): void => logNote(host, this.options, text)
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const address = this.options.findOtherCopy()
      this.#isHeld = address !== null || (await this.options.ports.mustWait([], note))
      if (!this.#isHeld) return !this.isStopped
      const text = `not started while another copy of the app may answer at ${address}; stop that copy`
      if (isFirst && address !== null) note(text)
      await sleep(recheckMs, undefined, { signal }).catch(noop)
    }
    return false
  }

  async #awaitRestart(): Promise<void> {
    const wait = new AbortController()
    const { signal } = wait
    this.#endWait = () => wait.abort()
    if (this.isStopped) return
    await sleep(backoffMs(this.#crashesInRow, defaultBackoff), undefined, { signal }).catch(noop)
  }

  /** It may have crashed only because an old worker held its port or lock. */
  #retryNow(): void {
    this.#crashesInRow = 0
    this.#endWait()
  }

  #onExit(exit: ProcessExit): void {
    const ranMs = this.#ranMs
    this.#running = null
    const isScheduled = this.options.dueMs !== null
    const isPlanned = isScheduled
      ? exit.code === 0 && exit.cause === undefined
      : this.isStopped || isCleanExit(exit.code, ranMs)
    if (isPlanned || ranMs >= recoveryMs) this.#crashesInRow = 0
    if (isPlanned) return
    this.#crashes++
    this.#crashesInRow++
    this.#failure = exit
  }
}

type SlotName = 'a' | 'b'

/** Bounds a job that leaves a daemon behind each time. */
const backgroundRunsMax = 16
/** 0.22.0 killed those tasks, so a job may leave a helper behind that holds its port or lock. */
const leftoverNote =
  'this run failed while background tasks of an earlier run were running; if they are in its way, end them in the job, or give the process a timeout'

/** The workers and scheduled jobs of what was last started in a slot. */
interface Version {
  readonly slot: SlotName
  readonly release: string
  readonly orders: readonly ProcessOrder[]
  /** By name. A scheduled job has none, since it would distort a comparison of versions. */
  readonly counts: ReadonlyMap<string, OutputCounters>
  readonly otherCopy: OtherCopy
}

/**
 * Runs the workers and scheduled jobs of the routed slot, once the daemon has found that slot healthy. They
 * belong to no slot, so a handover need not wait for an old worker to finish its job.
 */
export class ProcessSet {
  readonly #host: ProcessHost & OtherCopyDeps
  readonly #versions = new Map<SlotName, Version>()
  /** Oldest first. Of those that have ended, only the last run of each schedule is kept. */
  readonly #ports = new Map<string, LingeringPorts>()
  readonly #instances = new Map<ProcessInstance, Version>()
  #routed: SlotName | null = null
  #active: Version | null = null
  #elected: readonly string[] = []
  #expiry: NodeJS.Timeout | undefined
  /** The processes that were failing when their version was replaced. */
  #failing: readonly string[] = []
  #lastId = 0

  constructor(host: ProcessHost & OtherCopyDeps) {
    this.#host = host
  }

  get isIdle(): boolean {
    return this.#active === null && this.#running().length === 0
  }

  /** A restart of the slot's own process with the same order leaves the others running. */
  onSpawn(slot: SlotName, { release, processes: orders = [] }: SpawnOrder): void {
    if (JSON.stringify(this.#versions.get(slot)?.orders) === JSON.stringify(orders)) return
    this.onEnd(slot)
    const counted = orders.filter(({ runs }) => runs !== 'scheduled')
    const counts = new Map(counted.map(({ name }) => [name, newOutputCounters()]))
    const otherCopy = new OtherCopy(this.#host)
    if (orders.length > 0) this.#versions.set(slot, { slot, release, orders, counts, otherCopy })
  }

  onRoute(slot: SlotName | null): void {
    this.#routed = slot
    if (this.#active?.slot !== slot) this.#switchTo(null)
  }

  onEnd(slot: SlotName): void {
    this.#versions.delete(slot)
    if (this.#active?.slot === slot) this.#switchTo(null)
  }

  /** Does nothing unless the slot is routed. */
  activate(slot: SlotName): void {
    if (slot === this.#routed) this.#switchTo(this.#versions.get(slot) ?? null)
  }

  /** Answers the daemon's `processes` requests with the resulting view. */
  perform(request: ProcessAction): ProcessesView {
    if (request.action === 'activate') this.activate(request.slot)
    else if (request.action === 'elect') this.#elect(request.names, request.forMs)
    else if (request.action === 'run') this.#run(request.name, request.dueMs)
    else if (request.action === 'stop-run') this.#stopRuns(request.name)
    else if (request.action === 'interrupt') this.#interrupt()
    return this.view()
  }

  outputOf(slot: SlotName): Pick<SlotRequests, 'processOutput' | 'outputByProcess'> {
    const counts = structuredClone([...(this.#versions.get(slot)?.counts ?? [])])
    if (counts.length === 0) return {}
    const processOutput = newOutputCounters()
    for (const key of Object.keys(processOutput) as (keyof OutputCounters)[])
      processOutput[key] = counts.reduce((total, [, one]) => total + one[key], 0)
    return { processOutput, outputByProcess: Object.fromEntries(counts) }
  }

  view(): ProcessesView {
    const active = this.#active
    const instances = [...this.#instances].map(([instance, version]): ProcessView =>
      instance.view(version === active ? version.slot : null)
    )
    const where = active && { slot: active.slot, release: active.release }
    return { active: where, elected: this.#elected, instances }
  }

  /** Stops everything, and waits until all have ended. */
  async stop(): Promise<void> {
    clearTimeout(this.#expiry)
    this.#versions.clear()
    this.#switchTo(null)
    this.#interrupt()
    await Promise.all(this.#running().map(({ ended }) => ended))
  }

  /** A scheduled run is otherwise left to finish with the version that began it. */
  #interrupt(): void {
    for (const [instance, version] of this.#instances) if (version !== this.#active) instance.stop()
  }

  #switchTo(version: Version | null): void {
    if (version === this.#active) return
    if (this.#active !== null) {
      const failing = this.#running().filter(({ isFailing, isStopped }) => isFailing && !isStopped)
      this.#failing = failing.map(({ options }) => options.order.name)
    }
    this.#active = version
    this.#reconcile()
  }

  /** The election expires, because other servers take over from a daemon that has gone silent. */
  #elect(names: readonly string[], forMs: number): void {
    clearTimeout(this.#expiry)
    if (names.length > 0) this.#expiry = setTimeout(() => this.#elect([], 0), forMs).unref()
    this.#elected = names
    this.#reconcile()
  }

  #run(name: string, dueMs: number): void {
    const version = this.#active
    const order = version?.orders.find((one) => one.name === name && one.runs === 'scheduled')
    if (version === null || order === undefined) return
    const earlier = this.#running(name)
    if (earlier.some(({ isInBackground }) => !isInBackground)) return
    for (const instance of earlier.slice(0, -backgroundRunsMax)) instance.stop('limit')
    for (const instance of this.#instances.keys()) {
      if (instance.hasEnded && instance.options.order.name === name)
        this.#instances.delete(instance)
    }
    const run = this.#start(version, order, 1, dueMs)
    void run.ended.then(() => {
      const hasFailed = run.view(null).failure !== null && !run.isStopped
      if (hasFailed && earlier.some(({ isInBackground }) => isInBackground))
        logNote(this.#host, run.options, leftoverNote)
    })
  }

  #stopRuns(name: string): void {
    for (const one of this.#running(name)) if (one.options.dueMs !== null) one.stop('request')
  }

  #reconcile(): void {
    const version = this.#active
    const wanted = (version?.orders ?? []).filter(
      ({ name, runs }) => runs === 'always' || (runs === 'elected' && this.#elected.includes(name))
    )
    for (const instance of this.#running()) {
      const { order, dueMs } = instance.options
      if (dueMs === null && !wanted.includes(order)) instance.stop()
    }
    if (version === null) return
    for (const order of wanted) {
      if (this.#running().some((one) => one.options.order === order && !one.isStopped)) continue
      for (let number = 1; number <= order.count; number++)
        this.#start(version, order, number, null)
    }
  }

  #start(
    version: Version,
    order: ProcessOrder,
    number: number,
    dueMs: number | null
  ): ProcessInstance {
    const keys = new Set(this.#running().map(({ options }) => options.key))
    let free = 1
    while (keys.has(`p${free}`)) free++
    const next = { order, instance: number, orders: version.orders }
    const predecessors = [...this.#instances].flatMap(([old, { orders }]) =>
      !old.hasEnded && !old.isInBackground && mustWaitFor(next, { ...old.options, orders })
        ? [old]
        : []
    )
    // A worker that the release no longer has may be this one under its former name.
    const others = new Set(version.orders.filter((one) => one !== order).map(({ name }) => name))
    const replaced = this.#running().filter(
      ({ isStopped, options }) =>
        isStopped && options.dueMs === null && !others.has(options.order.name)
    )
    const ports = this.#ports.getOrInsertComputed(
      `${order.name}.${number}`,
      () => new LingeringPorts()
    )
    const instance = new ProcessInstance(this.#host, {
      id: ++this.#lastId,
      order,
      instance: number,
      key: `p${free}`,
      counts: version.counts.get(order.name) ?? newOutputCounters(),
      after: predecessors.map(({ ended }) => ended),
      findOtherCopy: () => (order.probed ? version.otherCopy.find(order.probed) : null),
      alone: Promise.all(replaced.map(({ ended }) => ended)),
      ports,
      wasFailing: this.#failing.includes(order.name),
      dueMs
    })
    this.#instances.set(instance, version)
    if (dueMs === null) void instance.ended.then(() => this.#instances.delete(instance))
    return instance
  }

  #running(name?: string): readonly ProcessInstance[] {
    return [...this.#instances.keys()].filter(
      ({ hasEnded, options }) => !hasEnded && options.order.name === (name ?? options.order.name)
    )
  }
}

/** One instance of a process, and all processes of its version. */
interface Member {
  readonly order: ProcessOrder
  readonly instance: number
  readonly orders: readonly ProcessOrder[]
}

/** Whether `old` must have ended before `next` starts. */
export function mustWaitFor(next: Member, old: Member): boolean {
  const mayOverlap = next.order.overlaps && old.order.overlaps
  if (isSame(next, old)) return !mayOverlap
  const isExclusive = [next, old].some(({ orders }) => !orders.some(({ overlaps }) => overlaps))
  const areSingletons = !next.order.overlaps && !old.order.overlaps
  return (isExclusive || areSingletons) && mayReplace(next, old)
}

/**
 * Whether a worker may do the work of an old one with another name or number. It does not if both
 * exist in both versions, unless it has taken over the other's command.
 */
function mayReplace(next: Member, old: Member): boolean {
  if (next.order.runs === 'scheduled' || old.order.runs === 'scheduled') return false
  const former = counterpart(next, old.orders)
  if (former === undefined || counterpart(old, next.orders) === undefined) return true
  const command = commandOf(next.order)
  return command !== commandOf(former) && command === commandOf(old.order)
}

function isSame(a: Member, b: Member): boolean {
  return a.order.name === b.order.name && a.instance === b.instance
}

/** The order of the same worker in another version. */
function counterpart({ order, instance }: Member, orders: Member['orders']) {
  return orders.find(
    ({ name, count, runs }) => name === order.name && instance <= count && runs !== 'scheduled'
  )
}

function commandOf({ run }: ProcessOrder): string {
  return JSON.stringify(run.container?.argv ?? run.argv).replaceAll(run.release, '')
}
