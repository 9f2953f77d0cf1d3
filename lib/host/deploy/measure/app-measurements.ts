import { assert } from '../../../core/base/assert.ts'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type {
  AppMeasurement,
  Measurements,
  MetricTotals,
  ProgressReading,
  QuotedErrors,
  RouteCounts,
  RouteTotals,
  TrafficPort,
  TrafficSplit
} from '../../../core/records/measurement.ts'
import type { MetricsEndpoint } from '../../../core/records/ota-json/types.ts'
import type { CommandReply } from '../../launcher/requests.ts'
import type { LauncherView, ProcessesView, SlotRequests, SlotView } from '../../launcher/types.ts'
import { type LauncherClient, unlessRefused } from '../../launcher/client.ts'
import { listPids, readStat, readStatus } from '../../system/proc.ts'
import type { MetricListener } from '../supervisor/process-executor.ts'
import { readOtaJson } from '../spec/runspec.ts'
import { readLastError, readLogEnd } from '../diagnostics/log-tail.ts'
import type { TestRunner } from '../health/test-runner.ts'
import type { ExternalApp, RunCommand } from '../runner/runner.ts'
import type { MetricScraper, ScrapeResult } from './metric-scraper.ts'
import { withInheritedHeaders } from '../../../core/records/ota-json/probes.ts'
import { mainProcess } from '../../../core/records/ota-json/process-names.ts'
import { isSelected } from '../spec/processes.ts'
import { ReadingFaults } from './reading-faults.ts'
import { measureWorker, workerNames } from './worker-measurements.ts'
import { readInstallation, type HomeContext } from '../spec/installation.ts'

type Launcher = Pick<LauncherClient, 'view' | 'request'>

interface MeasurementDeps extends HomeContext {
  readonly launcher: () => Launcher
  /** The leader of the process group to measure; by default the slot's own process. */
  readonly measuredPid?: (slot: 'a' | 'b', view: SlotView) => number | null
  /** Runs the commands from which readings come. */
  readonly commands?: Pick<TestRunner, 'exec'>
  /** Receives every reading of a named metric. */
  readonly onMetric?: MetricListener
}

const namesMax = 64
const oldLauncher: SlotRequests = { generation: 0, http: null, unmeasured: 'old-launcher' }
const unmeasuredApp = {
  isRouted: true,
  http: null,
  unmeasured: 'no-proxy',
  cpuMs: null,
  memoryBytes: null,
  metrics: {}
} as const

/** Combines the launcher's request counts with resource usage and the app's own metrics. */
export class AppMeasurements implements TrafficPort {
  readonly faults: ReadingFaults
  /** Gets each scrape of a release's `progress` readings. */
  onProgress: ((release: string, readings: readonly ProgressReading[]) => void) | undefined
  readonly #deps: MeasurementDeps
  /** Part of every series, because CPU and metric totals do not survive the daemon. */
  readonly #startedMs: number
  readonly #usage = new Map<'a' | 'b', { series: string; usage: ResourceUsage }>()
  /** By release, then by name. */
  readonly #metrics = new Map<string, Map<string, MetricTotals>>()
  readonly #scrapers = new Map<'a' | 'b', { pid: number; scraper: MetricScraper }>()
  readonly #workerNames = new Map<'a' | 'b', { release: string; names: readonly string[] }>()
  readonly #external = new Set<AppMeasurement>()
  #externalCount = 0
  #isClosed = false

  constructor(deps: MeasurementDeps) {
    this.#deps = deps
    this.faults = new ReadingFaults(deps.clock)
    this.#startedMs = deps.clock.wallMs()
  }

  readonly addMetric: MetricListener = ({ release, name, value }) => {
    this.#deps.onMetric?.({ release, name, value })
    const totals = this.#metrics.get(release) ?? new Map<string, MetricTotals>()
    if (!totals.has(name) && totals.size >= namesMax) return
    const { count = 0, sum = 0, sumOfSquares = 0 } = totals.get(name) ?? {}
    const next = { count: count + 1, sum: sum + value, sumOfSquares: sumOfSquares + value ** 2 }
    if (Number.isFinite(next.sumOfSquares)) this.#metrics.set(release, totals.set(name, next))
  }

  /** Lists a release that has no process here, and scrapes its metrics, until `signal` aborts. */
  readonly addExternal = (app: ExternalApp, signal: AbortSignal): void => {
    const { slot, release } = app
    const series = [this.#startedMs, 'external', ++this.#externalCount, release].join(':')
    const measurement = { slot, release, series, ...unmeasuredApp }
    this.#metrics.delete(release)
    this.faults.onStart(release)
    this.#external.add(measurement)
    signal.addEventListener('abort', () => this.#external.delete(measurement))
    this.#scrapeExternal(app, signal).catch((error: unknown) => this.#onScrapeError(slot, error))
  }

  async read(): Promise<Measurements> {
    const view = await this.#view()
    if (view === null) return { apps: [], split: null }
    const inSlots = (['a', 'b'] as const).flatMap((slot) => this.#measure(slot, view) ?? [])
    const apps = await Promise.all(inSlots.map(async (app) => await this.#withWorkers(app, view)))
    for (const release of this.#metrics.keys()) {
      if (!apps.some((app) => app.release === release)) this.#metrics.delete(release)
    }
    for (const [index, app] of apps.entries()) {
      if (app.outcomes === undefined) continue
      const routes = await this.#routes(app.slot, view.requests?.[app.slot].generation)
      if (routes === null) return { apps: [], split: null }
      apps[index] = { ...app, routes }
    }
    return { apps, split: view.split ?? null }
  }

  async split(split: TrafficSplit | null): Promise<boolean> {
    const reply = await unlessRefused(this.#deps.launcher().request('split', { split }))
    return reply?.applied === true
  }

  /** If workers have printed more errors than the main process, this is the last of theirs. */
  async lastOutput(release: string, quoted?: QuotedErrors): Promise<string> {
    const view = await this.#view()
    // With new variables, both slots have the same release.
    const slot = ([view?.routed ?? 'a', 'a', 'b'] as const).find(
      (name) => view?.slots[name]?.release === release
    )
    if (view === null || slot === undefined) return ''
    const { output, processOutput, outputByProcess = {} } = view.requests?.[slot] ?? oldLauncher
    const own = view.slots[slot]?.output ?? ''
    if (!quoted && (processOutput?.errors ?? 0) <= (output?.errors ?? 0)) return own
    const { kind = 'errors', from = 'workers' } = quoted ?? {}
    const [worst] = Object.entries({
      ...(from !== 'main' && outputByProcess),
      ...(from !== 'workers' && output && { [mainProcess]: output })
    }).toSorted(([, a], [, b]) => (b[kind] ?? b.errors) - (a[kind] ?? a.errors))
    const error = worst && (await orNull(() => readLastError(this.#deps, worst[0], kind)))
    return error ?? (await orNull(() => readLogEnd(this.#deps))) ?? own
  }

  /** Starts to scrape each running process whose release declares readings. */
  startScraping(): void {
    for (const slot of ['a', 'b'] as const) {
      this.#startScraper(slot).catch((error: unknown) => this.#onScrapeError(slot, error))
    }
  }

  /** Takes the readings of a slot at once, without counting them. Null if that is not possible. */
  async readNow(slot: 'a' | 'b'): Promise<readonly ScrapeResult[] | null> {
    await this.#startScraper(slot)
    return (await this.#scrapers.get(slot)?.scraper.read({ suggestsSeries: true })) ?? null
  }

  close(): void {
    this.#isClosed = true
    for (const { scraper } of this.#scrapers.values()) scraper.stop()
  }

  async #startScraper(slot: 'a' | 'b'): Promise<void> {
    const running = (await this.#view())?.slots[slot] ?? null
    if (running === null || running.pid === null) return
    const { release, gen, pid, ports } = running
    const endpoint = await this.#endpointOf(release)
    if (endpoint === null) return
    const app = { ...(await readInstallation(this.#deps, { release, gen })), slot, pid, ports }
    if (!isSelected(app.spec, mainProcess)) return
    const { MetricScraper, locateProcess } = await import('./metric-scraper.ts')
    if (this.#isClosed || this.#scrapers.get(slot)?.pid === pid) return
    this.#scrapers.get(slot)?.scraper.stop()
    this.faults.onStart(release)
    const entry = app.spec.listen.find(({ name }) => name === endpoint.listen)
    const locate = async () => locateProcess(await this.#view(), { slot, pid }, entry)
    const run: RunCommand = async (argv, { timeMs, ...bounds }) => {
      const { commands } = this.#deps
      assert(commands !== undefined, 'readings from commands have a runner')
      return await commands.exec(app, { release, run: argv, timeoutMs: timeMs }, bounds)
    }
    const onReadings = (readings: readonly ScrapeResult[]): void =>
      this.#addReadings(release, readings)
    const options = { ...this.#deps, slot, endpoint, locate, run, onReadings }
    this.#scrapers.set(slot, { pid, scraper: new MetricScraper(options) })
  }

  async #scrapeExternal({ slot, release, addresses, run }: ExternalApp, signal: AbortSignal) {
    const endpoint = await this.#endpointOf(release)
    if (endpoint === null) return
    const { MetricScraper } = await import('./metric-scraper.ts')
    if (signal.aborted) return
    const locate = async () => ({ address: addresses[endpoint.listen ?? ''] ?? '' })
    const onReadings = (readings: readonly ScrapeResult[]): void =>
      this.#addReadings(release, readings)
    const options = { ...this.#deps, slot, endpoint, locate, run, onReadings }
    const scraper = new MetricScraper(options)
    signal.addEventListener('abort', () => scraper.stop())
  }

  #addReadings(release: string, readings: readonly ScrapeResult[]): void {
    this.faults.record(release, readings)
    for (const { metric, value } of readings)
      if (value !== null) this.addMetric({ release, name: metric.name, value })
    const progress = readings
      .filter(({ metric }) => metric.progress === true)
      .map(({ metric, value }) => ({ name: metric.name, isGauge: 'gauge' in metric, value }))
    this.onProgress?.(release, progress)
  }

  async #endpointOf(release: string): Promise<MetricsEndpoint | null> {
    const { disk, home } = this.#deps
    const { metrics, health } = await readOtaJson(disk, home.tree(release))
    return metrics === undefined ? null : withInheritedHeaders(metrics, health.probe)
  }

  #onScrapeError(slot: 'a' | 'b', error: unknown): void {
    if (isOtaError(error)) this.#deps.log('metrics-not-read', { slot, message: error.message })
    else inBackground(error)
  }

  async #view(): Promise<LauncherView | null> {
    return await unlessRefused(this.#deps.launcher().view())
  }

  /** Null if the launcher does not answer. Empty if the slot has changed since the view. */
  async #routes(slot: 'a' | 'b', generation: number | undefined): Promise<RouteTotals | null> {
    const routes: (readonly [string, RouteCounts])[] = []
    for (let after: number | null = 0; after !== null;) {
      const reply: CommandReply<'routes'> | null = await unlessRefused(
        this.#deps.launcher().request('routes', { slot, after })
      )
      if (reply === null) return null
      if (reply.generation !== generation) return {}
      routes.push(...reply.routes)
      after = reply.next
    }
    return Object.fromEntries(routes)
  }

  #measure(slot: 'a' | 'b', view: LauncherView): AppMeasurement | null {
    const external = [...this.#external].find((app) => app.slot === slot)
    if (external !== undefined) return { ...external, metrics: this.#metricsOf(external.release) }
    const running = view.slots[slot]
    if (running === null) return null
    const { release } = running
    const { measuredPid } = this.#deps
    const pid = measuredPid === undefined ? running.pid : measuredPid(slot, running)
    const {
      generation,
      outputByProcess: _byProcess,
      ...counts
    } = view.requests?.[slot] ?? oldLauncher
    const series = [this.#startedMs, slot, generation, release].join(':')
    const known = this.#usage.get(slot)
    const usage = known?.series === series ? known.usage : new ResourceUsage()
    this.#usage.set(slot, { series, usage })
    const used = pid === null ? null : usage.read(pid, this.#deps.clock.steadyMs())
    return {
      slot,
      release,
      series,
      isRouted: view.routed === slot,
      ...counts,
      cpuMs: used?.cpuMs ?? null,
      memoryBytes: used?.memoryBytes ?? null,
      metrics: this.#metricsOf(release)
    }
  }

  async #withWorkers(app: AppMeasurement, view: LauncherView): Promise<AppMeasurement> {
    const { slot, cpuMs, output, processOutput } = app
    const names = cpuMs === null ? [] : await this.#workersOf(app)
    if (names.length === 0) return app
    const instances = processOutput === undefined ? [] : await this.#instances()
    const workers = names.flatMap((name) => {
      if (name === mainProcess)
        return [[name, measureWorker([view.slots[slot]?.pid ?? null], output)] as const]
      const pids = instances
        .filter((one) => one.name === name && one.slot === slot && one.status !== 'ending')
        .map(({ pid }) => pid)
      // An older launcher has only the sum, which can only make a worker look busier.
      const printed = view.requests?.[slot].outputByProcess?.[name] ?? processOutput
      return pids.length === 0 ? [] : [[name, measureWorker(pids, printed)] as const]
    })
    const hasOldWorkers = instances.some(
      (one) => one.slot === null && one.dueMs === null && one.pid !== null
    )
    return { ...app, workers: Object.fromEntries(workers), ...(hasOldWorkers && { hasOldWorkers }) }
  }

  async #workersOf({ slot, release }: AppMeasurement): Promise<readonly string[]> {
    const { disk, home } = this.#deps
    const known = this.#workerNames.get(slot)
    if (known?.release === release) return known.names
    const names = await orNull(async () => workerNames(await readOtaJson(disk, home.tree(release))))
    if (names !== null) this.#workerNames.set(slot, { release, names })
    return names ?? []
  }

  async #instances(): Promise<ProcessesView['instances']> {
    const reply = await unlessRefused(
      this.#deps.launcher().request('processes', { action: 'list' })
    )
    return reply?.instances ?? []
  }

  #metricsOf(release: string): AppMeasurement['metrics'] {
    return Object.fromEntries(this.#metrics.get(release) ?? [])
  }
}

const scanIntervalMaxMs = 60_000

/** Reads the CPU time and memory of an app's process group from `/proc`, across its restarts. */
class ResourceUsage {
  #leader = 0
  #members: readonly number[] = []
  #firstSeenMs = 0
  #nextScanMs = 0
  #groupCpuMs = 0
  #totalCpuMs = 0

  /** Null if no process of the group can be read. */
  read(leader: number, nowMs: number): { cpuMs: number; memoryBytes: number } | null {
    if (leader !== this.#leader) {
      this.#leader = leader
      this.#firstSeenMs = nowMs
      this.#nextScanMs = nowMs
      this.#groupCpuMs = 0
    }
    if (nowMs >= this.#nextScanMs) {
      // A scan reads every process of the host. Most workers start early, so scans become rarer.
      this.#members = listPids()
      this.#nextScanMs = nowMs + Math.min(nowMs - this.#firstSeenMs, scanIntervalMaxMs)
    }
    const found = this.#members.flatMap((pid) => usageOf(pid, leader) ?? [])
    this.#members = found.map(({ pid }) => pid)
    if (found.length === 0) return null
    const cpuMs = found.reduce((sum, member) => sum + member.cpuMs, 0)
    // The sum falls when a member exits whose parent is outside the group.
    this.#totalCpuMs += Math.max(0, cpuMs - this.#groupCpuMs)
    this.#groupCpuMs = cpuMs
    const memoryBytes = found.reduce((sum, member) => sum + member.memoryBytes, 0)
    return { cpuMs: this.#totalCpuMs, memoryBytes }
  }
}

function usageOf(pid: number, group: number) {
  const stat = readStat(pid)
  if (stat?.group !== group) return null
  return { pid, cpuMs: stat.cpuMs, memoryBytes: readStatus(pid)?.residentBytes ?? 0 }
}
