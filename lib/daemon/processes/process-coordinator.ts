import { join } from 'node:path'
import type { JobRun, ScheduledJobs } from '../../core/records/measurement.ts'
import { compare, equal, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import type { Clock, Disk, Log } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import {
  advanceElection,
  heartbeatMs,
  leaseMs,
  newElection,
  staleMs,
  type Election
} from '../../core/processes/election.ts'
import { advanceRuns, rememberStart, type LocalRun } from '../../core/processes/scheduled-runs.ts'
import * as json from '../../core/records/json-format.ts'
import { nextDueMs, type Schedule } from '../../core/records/ota-json/schedule.ts'
import {
  runFaults,
  shortName,
  type RunningProcesses,
  type RunRecord,
  type SharedProcess,
  type SharedProcesses
} from '../../core/records/process-status.ts'
import { isSelected } from '../../host/deploy/spec/processes.ts'
import type { ProcessSpec } from '../../host/deploy/spec/runspec-format.ts'
import { isRunning, type ProcessMonitor } from '../../host/deploy/supervisor/process-monitor.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import {
  processFaults,
  processRows,
  runningProcesses,
  type ProcessFacts,
  type ProcessRow
} from './process-status.ts'
import type { NodeFaults } from '../../core/records/node-faults.ts'

/** A server keeps its processes through a pause in service of this length, as in a handover. */
const pauseMs = 2 * MINUTE

const fileFormat = json.struct({
  v: json.oneOf(1),
  runs: json.record<RunRecord>(
    json.struct({
      schedule: json.count,
      hasHistory: json.boolean,
      handled: json.count,
      open: json.count,
      fault: json.oneOf(...runFaults),
      faultAt: json.count
    })
  ),
  started: json.optional(json.record(json.array(json.count)))
})

/** The other servers of the channel, as the gossip shows them. */
export interface ChannelLink {
  readonly key: Bytes
  /** False if this node publishes no status, or if the others ignore it: they cannot know what it runs. */
  readonly isVisible: boolean
  readonly servers: () => readonly Pick<KnownStatus, 'key' | 'ageMs' | 'report'>[]
  readonly hasPeers: () => boolean
  readonly poll: () => void
  /** Publishes this node's status if it has changed. */
  readonly refresh: () => void
}

export interface CoordinatorDeps {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
  readonly home: string
  readonly monitor: Pick<ProcessMonitor, 'view' | 'spec' | 'elect' | 'run' | 'health'>
}

type Peer = SharedProcess & { readonly ageMs: number; readonly isAhead: boolean }

/** Starts scheduled runs, and agrees with the channel which server runs a process that needs only one. */
export class ProcessCoordinator {
  readonly #deps: CoordinatorDeps
  readonly #path: string
  readonly #elections = new Map<string, Election>()
  /** The launcher forgets a run when the next one starts. */
  readonly #endedRuns = new Map<string, JobRun>()
  #records: Record<string, RunRecord> | null = null
  #started = new Map<string, readonly number[]>()
  #saved = ''
  #published = ''
  #link: ChannelLink | null = null
  #network: { readonly hasPeers: boolean; readonly sinceMs: number }
  #activeMs = -Infinity

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
    this.#path = join(deps.home, 'daemon', 'schedules.json')
    this.#network = { hasPeers: false, sinceMs: deps.clock.steadyMs() }
  }

  connect(link: ChannelLink): void {
    this.#link = link
  }

  /** For this node's status; undefined if no process of its release runs on one server only. */
  get shared(): SharedProcesses | undefined {
    const processes = [...this.#elections].map(([name, { role }]): SharedProcess => {
      const record = this.#records?.[name]
      const isRunningHere = this.#isRunning(name)
      return {
        name: shortName(name),
        role,
        isRunning: isRunningHere,
        record: record ? [record] : []
      }
    })
    if (processes.length === 0) return undefined
    const isNeeded = processes.some((one) => one.role !== 'standby' || one.isRunning)
    const heartbeat = isNeeded ? Math.floor(this.#deps.clock.steadyMs() / heartbeatMs) % 256 : 0
    return { heartbeat, processes }
  }

  get jobs(): ScheduledJobs {
    const working = Object.entries(this.#records ?? {}).filter(
      ([, { hasHistory, fault }]) => hasHistory && fault === 'none'
    )
    return { workingJobs: working.map(([name]) => name), jobRuns: [...this.#endedRuns.values()] }
  }

  get running(): RunningProcesses | undefined {
    return runningProcesses(this.#deps.monitor.view.instances, this.#deps.clock.wallMs())
  }

  get faults(): Pick<NodeFaults, 'processes'> {
    return processFaults(this.#facts())
  }

  /** For `machine` in the status. */
  get view(): { readonly processes?: readonly ProcessRow[] } {
    const processes = processRows(this.#facts())
    return processes.length === 0 ? {} : { processes }
  }

  /** Call it every few seconds, and never twice at once. */
  async update(): Promise<void> {
    const { clock, monitor } = this.#deps
    const specs = monitor.spec?.processes ?? []
    if (specs.length === 0 && this.#elections.size === 0) return this.#publish()
    const known = (this.#records ??= await this.#load())
    const nowMs = clock.steadyMs()
    const hasPeers = this.#link?.hasPeers() ?? false
    if (hasPeers !== this.#network.hasPeers) this.#network = { hasPeers, sinceMs: nowMs }
    if (monitor.view.active !== null) this.#activeMs = nowMs
    const single = specs.filter(({ servers }) => servers === 'one').map(({ name }) => name)
    const names = [...new Set([...single, ...this.#elections.keys()])]
    const polls = names.filter((name) => this.#advanceElection(name, single.includes(name)))
    const elected = single.filter((name) => this.#mayRun(name))
    if (elected.length + monitor.view.elected.length > 0) await monitor.elect(elected, leaseMs)
    for (const { name, release, dueMs, status, failure } of monitor.view.instances) {
      if (dueMs !== null && status === 'ended')
        this.#endedRuns.set(name, { name, release, dueMs, hasFailed: failure !== null })
    }
    const records: Record<string, RunRecord> = {}
    for (const spec of specs) {
      if (spec.schedule === null) continue
      records[spec.name] = await this.#advanceRuns(spec, spec.schedule, known[spec.name])
    }
    this.#records = records
    this.#publish()
    if (polls.length > 0) this.#link?.poll()
    await this.#save(records)
  }

  /** Returns whether to poll. A process that the release has dropped is announced until it has ended. */
  #advanceElection(name: string, isInRelease: boolean): boolean {
    const { clock, log, monitor } = this.#deps
    const nowMs = clock.steadyMs()
    // An earlier daemon may have held it until a moment ago.
    const adopted = monitor.view.elected.includes(name) ? 'holding' : 'standby'
    const before = this.#elections.get(name) ?? newElection(adopted, nowMs)
    const isOffered = isInRelease && monitor.spec !== null && isSelected(monitor.spec, name)
    const { election, polls } = advanceElection(before, {
      nowMs,
      isEligible: isOffered && this.#link?.isVisible !== false && nowMs - this.#activeMs < pauseMs,
      network: { hasPeers: this.#network.hasPeers, forMs: nowMs - this.#network.sinceMs },
      rivals: this.#peers(name)
    })
    if ((election.role === 'holding') !== (before.role === 'holding')) {
      const verb = election.role === 'holding' ? 'now runs' : 'no longer runs'
      log('process-moved', { process: name, text: `this node ${verb} process "${name}"` })
    }
    if (isInRelease || this.#isRunning(name)) this.#elections.set(name, election)
    else this.#elections.delete(name)
    return polls
  }

  /** A new holder waits for the process to end on the server that had it. */
  #mayRun(name: string): boolean {
    if (this.#elections.get(name)?.role !== 'holding') return false
    const isScheduled = this.#deps.monitor.spec?.processes?.find(
      (one) => one.name === name
    )?.schedule
    return Boolean(isScheduled) || this.#isRunning(name) || !this.#runsElsewhere(name)
  }

  async #advanceRuns(spec: ProcessSpec, schedule: Schedule, own?: RunRecord): Promise<RunRecord> {
    const { clock, log, monitor } = this.#deps
    const { name } = spec
    const isShared = spec.servers === 'one'
    const others = isShared ? this.#peers(name).flatMap(({ record }) => record) : []
    const started = rememberStart(this.#started.get(name) ?? [], own)
    this.#started.set(name, started)
    const advance = (records: readonly RunRecord[]) =>
      advanceRuns({
        nowMs: clock.wallMs(),
        schedule,
        records,
        started,
        local: this.#localRun(name),
        isHolder: this.#isHolder(spec),
        runsElsewhere: isShared && this.#runsElsewhere(name)
      })
    const { record, startMs } = advance(own === undefined ? others : [...others, own])
    if (startMs === null) return record
    await monitor.run(name, startMs)
    if (this.#localRun(name)?.dueMs !== startMs) return record
    log('process-started', { process: name, text: `started the scheduled process "${name}"` })
    return advance([record]).record
  }

  #isHolder({ name, servers }: ProcessSpec): boolean {
    const { spec } = this.#deps.monitor
    if (servers === 'one') return this.#elections.get(name)?.role === 'holding'
    return spec !== null && isSelected(spec, name)
  }

  #localRun(name: string): LocalRun | null {
    const run = this.#deps.monitor.view.instances.findLast((one) => one.name === name && one.dueMs)
    if (run === undefined || run.dueMs === null) return null
    return {
      dueMs: run.dueMs,
      result: isRunning(run) ? 'running' : run.failure ? 'failed' : 'done'
    }
  }

  #isRunning(name: string): boolean {
    return this.#deps.monitor.view.instances.some((one) => one.name === name && isRunning(one))
  }

  #runsElsewhere(name: string): boolean {
    return this.#peers(name).some((peer) => peer.isRunning && peer.ageMs < staleMs)
  }

  #peers(name: string): readonly Peer[] {
    const [link, wanted] = [this.#link, shortName(name)]
    if (link === null) return []
    return link.servers().flatMap(({ key, ageMs, report }) => {
      const entry = report.processes?.processes.find((one) => one.name === wanted)
      if (entry === undefined || equal(key, link.key)) return []
      return [{ ...entry, ageMs, isAhead: compare(key, link.key) < 0 }]
    })
  }

  #facts(): ProcessFacts {
    const { clock, monitor } = this.#deps
    const processes = (monitor.spec?.processes ?? []).map((spec) => {
      const vacantMs = this.#elections.get(spec.name)?.vacantMs ?? null
      return {
        spec,
        isHolder: this.#isHolder(spec),
        vacantForMs: vacantMs === null ? null : clock.steadyMs() - vacantMs,
        record: this.#records?.[spec.name] ?? null,
        nextMs: () => spec.schedule && nextDueMs(spec.schedule, clock.wallMs())
      }
    })
    const { troubles } = monitor.health
    return { spec: monitor.spec, instances: monitor.view.instances, troubles, processes }
  }

  #publish(): void {
    const text = JSON.stringify([this.shared, this.running, this.faults])
    if (text !== this.#published) this.#link?.refresh()
    this.#published = text
  }

  /** Without the file, the other servers still know the history. */
  async #load(): Promise<Record<string, RunRecord>> {
    const bytes = await orNull(() => this.#deps.disk.read(this.#path))
    const file = bytes && json.parseOr(fileFormat, toText(bytes), () => null)
    this.#started = new Map(Object.entries(file?.started ?? {}))
    return { ...file?.runs }
  }

  async #save(runs: Readonly<Record<string, RunRecord>>): Promise<void> {
    const started = Object.fromEntries(
      [...this.#started].filter(([name]) => Object.hasOwn(runs, name))
    )
    const text = `${json.stringify(fileFormat, { v: 1, runs, started })}\n`
    if (text === this.#saved || (this.#saved === '' && Object.keys(runs).length === 0)) return
    this.#saved = text
    await orNull(() => this.#deps.disk.writeDurable(this.#path, fromText(text)))
  }
}
