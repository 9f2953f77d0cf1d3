/**
 * The observer of a shadow, a test start of a new version in a sandbox without a network (the jail). It runs
 * in the jail: it starts the app, probes and measures it for `windowMs`, stops it and reports to the daemon.
 */
import type { ChildProcess } from 'node:child_process'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { SECOND } from '../../../core/base/units.ts'
import { isCleanExit } from '../../../core/cutover/restart-backoff.ts'
import type { ProcessExit } from '../../system/run-bounded.ts'
import { openOutputPipes, type OutputPipes } from '../../system/output-pipes.ts'
import { realClock } from '../../system/clock.ts'
import { AppChannel } from '../../launcher/process/control-stream.ts'
import { closeOutput, type Started } from '../../launcher/process/start.ts'
import { portExpander, freePort } from '../../launcher/sockets/ports.ts'
import {
  addressOf,
  bindRaw,
  isRaw,
  splitAddress,
  type RawSocket
} from '../../launcher/sockets/listening.ts'
import { EgressMonitor } from '../../sandbox/egress/monitor.ts'
import { signalGroup } from '../../system/deliver-signal.ts'
import {
  readProc,
  listDescriptors,
  listPids,
  readStat,
  readStatus,
  readWrittenBytes
} from '../../system/proc.ts'
import type { Destination } from '../../sandbox/egress/destination.ts'
import { listenersOf, listenNote } from '../diagnostics/listen-note.ts'
import { probeEnvironment } from '../spec/environment.ts'
import {
  commandFailure,
  probeFailure,
  probeTimeoutMs,
  type ProbeTarget
} from '../health/health-probe.ts'
import { ProbeLimit } from '../health/probe-limit.ts'
import { interpretHookExit } from '../state/hook-verdict.ts'
import type { Limits } from '../spec/runspec-format.ts'
import type { AppIsolation } from './app-isolation.ts'
import {
  selfCheckMs,
  shadowProbeMs,
  noMeters,
  type ObserverResult,
  type ObserverReason,
  type ShadowJob,
  type ObserverMessage,
  type Meters
} from './messages.ts'

const pollMs = 100
const meterMs = 500
const backlog = 128
/** Lower than the incarnation number of any live process. */
const shadowIncarnation = 0

type Outcome = Pick<ObserverResult, 'answer' | 'reason' | 'why' | 'exitCode' | 'signal' | 'errno'>
const passed: Outcome = { answer: 'pass', reason: null, why: '' }
const failed = (reason: ObserverReason, why: string): Outcome => ({ answer: 'fail', reason, why })
const unavailable = (why: string): Outcome => ({ answer: 'unavailable', reason: null, why })

class AppObserver {
  readonly #job: ShadowJob
  readonly #app: AppIsolation
  readonly #send: (message: ObserverMessage) => void
  readonly #clock = realClock()
  readonly #meter: ResourceMeter
  readonly #limit = new ProbeLimit()
  #ports: Readonly<Record<string, number>> = {}
  /** Bound addresses, with port 0 resolved. */
  readonly #bound = new Map<string, string>()
  #readyMs: number | null = null
  #selfCheck: ObserverResult['selfCheck'] = 'silent'
  #probe: string | null = null
  /** Failed connections that were health probes, not the app's. */
  #refusedProbes = 0
  /** The first outcome that ended the shadow early. */
  #earlyOutcome: Outcome | null = null
  /** Set if the app ended the shadow by a planned exit. */
  #plannedOutcome: Outcome | null = null
  #wake: () => void = () => undefined

  constructor(job: ShadowJob, app: AppIsolation, send: (message: ObserverMessage) => void) {
    this.#job = job
    this.#app = app
    this.#meter = new ResourceMeter(app.isApp)
    this.#send = send
  }

  /** Never rejects: an error that is not the app's fault gives `unavailable`. */
  async run(): Promise<ObserverResult> {
    const { watch: egress } = this.#job
    let watch: EgressMonitor | null = null
    let outcome: Outcome
    let seen: ObserverResult['seen'] = null
    try {
      const onFirst = (destination: Destination) => this.#send({ tag: 'tried', destination })
      watch = egress && (await EgressMonitor.start(egress, onFirst))
      outcome = await this.#runApp()
      seen = watch === null ? null : await watch.seen()
    } catch (error) {
      outcome = unavailable(error instanceof Error ? error.message : 'internal error in the shadow')
    }
    watch?.close()
    const [meters, readyMs, selfCheck] = [this.#meter.meters, this.#readyMs, this.#selfCheck]
    const refused = failedConnections() - this.#refusedProbes
    return { ...outcome, meters, seen, readyMs, selfCheck, refused, probe: this.#probe }
  }

  async #runApp(): Promise<Outcome> {
    const missing = this.#app.missingProgram()
    if (missing !== null) {
      return { ...unavailable(`the jail has no program "${missing}"`), errno: 'ENOENT' }
    }
    const sockets = this.#bind()
    await this.#choosePorts()
    const { started, channel } = this.#start(sockets, await openOutputPipes())
    const { child } = started
    const startedMs = this.#clock.steadyMs()
    const stop = this.#measure()
    try {
      if (this.#job.isCommand) return await this.#awaitCommand(startedMs)
      const observed = await this.#observe(startedMs, channel)
      // Probes may have failed only because the app had exited.
      const outcome = this.#plannedOutcome ?? observed
      if (outcome.reason === 'start-timeout') return this.#withListenNote(outcome, child.pid)
      return outcome.answer === 'pass' ? await this.#checkStop(child, channel) : outcome
    } finally {
      stop()
      channel?.close()
      this.#earlyOutcome ??= passed
      if (child.pid !== undefined) signalGroup(child.pid, 'SIGKILL')
      await closeOutput(started)
    }
  }

  /** A command that needs a service cannot succeed here, however long it retries. */
  async #awaitCommand(startedMs: number): Promise<Outcome> {
    while (this.#earlyOutcome === null) {
      const isLate = this.#clock.steadyMs() - startedMs >= this.#job.startTimeoutMs
      if (isLate || failedConnections() > 0) return unavailable('the command did not finish')
      await this.#pause(pollMs)
    }
    return this.#earlyOutcome
  }

  #withListenNote(outcome: Outcome, pid: number | undefined): Outcome {
    const { addresses } = this.#probeTarget(0)
    const expected = this.#job.listen
      .filter(({ how }) => how !== 'passed')
      .map(({ name, address, how, port }) => ({
        name,
        address: addresses[name] ?? address,
        isAssigned: how === 'port' && port === undefined
      }))
    const note = pid === undefined ? null : listenNote(listenersOf(pid), expected)
    return note === null ? outcome : { ...outcome, why: `${outcome.why}; ${note}` }
  }

  #bind(): ReadonlyMap<string, RawSocket> {
    const sockets = new Map<string, RawSocket>()
    for (const { name, address, how } of this.#job.listen) {
      if (how !== 'passed') continue
      const { host, port } = splitAddress(address)
      const socket = bindRaw(host, port)
      if (!isRaw(socket)) throw new Error(`cannot bind ${address}: errno ${-socket}`)
      sockets.set(name, socket)
      this.#bound.set(name, addressOf(socket) ?? address)
    }
    return sockets
  }

  async #choosePorts(): Promise<void> {
    const ports: Record<string, number> = {}
    for (const { name, how, port } of this.#job.listen) {
      if (how === 'port') ports[name] = port ?? (await freePort())
    }
    this.#ports = ports
  }

  #start(
    sockets: ReadonlyMap<string, RawSocket>,
    pipes: OutputPipes
  ): { readonly started: Started; readonly channel: AppChannel | null } {
    const { release, gen, argv, env, literalEnv, cwd, pass, listen } = this.#job
    const ports = listen.flatMap(({ name, how }) => (how === 'port' ? [name] : []))
    // Listen, pass on and close within one tick, so that this process accepts nothing.
    for (const socket of sockets.values()) socket.listen(backlog)
    const started = this.#app.start({
      order: { release, gen, argv, env, literalEnv, cwd, ports, signal: 'SIGTERM', pass },
      ports: this.#ports,
      incarnation: shadowIncarnation,
      socket: (name) => sockets.get(name)?.fd,
      pipes,
      output: (bytes) => void process.stderr.write(bytes)
    })
    const { child, stream } = started
    for (const socket of sockets.values()) socket.close()
    child.once('error', (error) =>
      this.#end(unavailable(`the app could not be started: ${error.message}`))
    )
    const startedMs = this.#clock.steadyMs()
    child.once('exit', (code, signal) => {
      if (this.#job.isCommand && code === 0) return this.#end(passed)
      const isClean = isCleanExit(code, this.#clock.steadyMs() - startedMs)
      if (isClean && this.#readyMs !== null) return this.#onPlannedExit()
      const how = signal === null ? `exited with code ${code}` : `was killed by ${signal}`
      const when = this.#readyMs === null ? 'before it was ready' : 'during observation'
      this.#end({ ...failed('exit', `the app ${how} ${when}`), exitCode: code, signal })
    })
    return { started, channel: stream === null ? null : this.#listen(stream) }
  }

  /** A worker that exits to be replaced has been observed for a whole run. */
  #onPlannedExit(): void {
    const why = 'the app exited with code 0 before the shadow probe ended; shorten shadow.window'
    if (this.#earlyOutcome !== null) return
    this.#plannedOutcome = this.#job.shadowProbe === null ? passed : unavailable(why)
    this.#end(this.#plannedOutcome)
  }

  #listen(stream: Socket): AppChannel {
    return new AppChannel(stream, {
      watchdogMs: this.#job.pass.watchdogMs,
      onMessage: (message) => {
        if (message.tag !== 'health') return
        this.#selfCheck = message.reason === null ? 'ok' : 'bad'
        if (message.reason !== null)
          this.#end(failed('health', `the app reports: ${message.reason}`))
      },
      onWatchdog: () => this.#end(failed('watchdog', 'the app missed its watchdog deadline')),
      onClosed: () => undefined
    })
  }

  async #observe(startedMs: number, channel: AppChannel | null): Promise<Outcome> {
    const { startTimeoutMs, intervalMs, windowMs, badForMs, pass } = this.#job
    const target = this.#probeTarget(startedMs)
    const wait = this.#job.isOptional === true ? new ServiceWait() : null
    let isActivated = false
    for (;;) {
      const isReady = pass.level < 2 || channel?.report.ready === true
      // A level 2 app accepts only after `takeover`, which is safe on the jail's sockets.
      if (isReady && !isActivated)
        isActivated = channel?.send(`OTA=takeover:${shadowIncarnation}`) === true
      if (isReady && (await this.#probesPass(target))) break
      if (this.#earlyOutcome !== null) return this.#earlyOutcome
      if (this.#clock.steadyMs() - startedMs >= startTimeoutMs) {
        return failed('start-timeout', `the app was not ready after ${startTimeoutMs} ms`)
      }
      if (wait?.isHopeless(failedConnections() - this.#refusedProbes, this.#clock.steadyMs()))
        return failed('start-timeout', 'the app was waiting for a connection')
      const delayMs = this.#limit.startDelayMs(pollMs, this.#clock.steadyMs())
      await this.#pause(Math.min(delayMs, Math.max(pollMs, intervalMs)))
    }
    this.#readyMs = Math.round(this.#clock.steadyMs() - startedMs)
    this.#send({ tag: 'ready' })
    const end = this.#clock.steadyMs() + windowMs
    let healthyMs = this.#clock.steadyMs()
    while (this.#earlyOutcome === null && this.#clock.steadyMs() < end) {
      await this.#pause(Math.min(intervalMs, end - this.#clock.steadyMs()))
      if (await this.#probesPass(target)) healthyMs = this.#clock.steadyMs()
      else if (this.#clock.steadyMs() - healthyMs >= badForMs) {
        return failed('health', `health probes failed for ${badForMs} ms`)
      }
    }
    return this.#earlyOutcome ?? (await this.#finalChecks(target, channel))
  }

  /** Runs the app's self-check, then the release's shadow probe. */
  async #finalChecks(target: ProbeTarget, channel: AppChannel | null): Promise<Outcome> {
    if (channel !== null) {
      this.#selfCheck = 'silent'
      channel.send('OTA=shadow-check')
      const until = this.#clock.steadyMs() + Math.min(selfCheckMs, this.#job.windowMs)
      while (this.#isSilent() && this.#clock.steadyMs() < until) await this.#pause(pollMs)
    }
    if (this.#earlyOutcome !== null) return this.#earlyOutcome
    const { shadowProbe } = this.#job
    if (shadowProbe !== null) {
      const verdict = interpretHookExit(await this.#hook(shadowProbe, target))
      if (verdict.tag === 'retry')
        return unavailable('the shadow probe cannot answer now (exit 75)')
      if (verdict.tag === 'failed')
        return failed('health', `the shadow probe failed: ${verdict.text}`)
    }
    return this.#earlyOutcome ?? passed
  }

  /** Fails a version that would have to be killed at every upgrade. */
  async #checkStop(child: ChildProcess, channel: AppChannel | null): Promise<Outcome> {
    const { signal, graceMs } = this.#job.stop
    const { pid } = child
    // From here on, an exit is expected.
    this.#earlyOutcome ??= passed
    if (this.#earlyOutcome !== passed || pid === undefined) return this.#earlyOutcome
    if (child.exitCode !== null) return passed
    const isGone = new Promise<boolean>((resolve) => {
      child.once('exit', () => resolve(true))
      setTimeout(() => resolve(false), graceMs).unref()
    })
    channel?.send('OTA=drain')
    if (!signalGroup(pid, signal) || (await isGone)) return passed
    return failed('stop-timeout', `the app did not exit within ${graceMs} ms of ${signal}`)
  }

  #isSilent(): boolean {
    return this.#selfCheck === 'silent' && this.#earlyOutcome === null
  }

  async #hook(run: readonly string[], target: ProbeTarget): Promise<ProcessExit> {
    const result = await target.run(run, shadowProbeMs)
    this.#probe = commandFailure(result)
    return result.end
  }

  async #probesPass(target: ProbeTarget): Promise<boolean> {
    const { probes } = this.#job
    const timeoutMs = probeTimeoutMs(this.#job)
    const refusedBefore = failedConnections()
    const failures = await Promise.all(
      probes.map(async (probe) => await probeFailure(this.#clock, probe, target, timeoutMs))
    )
    // A command may connect any number of times, so all failures while it ran count as its own.
    this.#refusedProbes += probes.some((probe) => 'run' in probe)
      ? failedConnections() - refusedBefore
      : failures.filter((failure) => failure?.endsWith(': connect ECONNREFUSED') === true).length
    this.#probe = this.#limit.judge(failures, this.#clock.steadyMs())
    return this.#probe === null
  }

  #probeTarget(startedMs: number): ProbeTarget {
    const { cwd, env, literalEnv, listen } = this.#job
    const addresses = listen.map(({ name, address, how }) => {
      const port = this.#ports[name]
      const bound = this.#bound.get(name) ?? address
      return [name, how === 'port' && port !== undefined ? `127.0.0.1:${port}` : bound]
    })
    const probeEnv = probeEnvironment(env, listen, this.#ports, literalEnv)
    const fill = portExpander(Object.keys(this.#ports), this.#ports)
    const run: ProbeTarget['run'] = async (argv, timeMs) =>
      await this.#app.run(argv.map(fill), { cwd, env: probeEnv, timeMs })
    return { run, addresses: Object.fromEntries(addresses), startedMs }
  }

  #measure(): () => void {
    const sample = (): void => {
      this.#meter.sample()
      const exceeded = overLimit(this.#meter.meters, this.#job.limits)
      if (exceeded !== null) this.#end(failed('over-limit', exceeded))
    }
    const timer = setInterval(sample, meterMs)
    return () => {
      clearInterval(timer)
      sample()
    }
  }

  #end(outcome: Outcome): void {
    this.#earlyOutcome ??= outcome
    this.#wake()
  }

  /** Sleeps, waking early if the shadow ends. */
  async #pause(ms: number): Promise<void> {
    if (this.#earlyOutcome !== null) return
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, Math.max(0, ms))
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}

/** Failed TCP connection attempts in this network namespace; 0 if the kernel does not say. */
function failedConnections(): number {
  const [names = [], values = []] = readProc('net/snmp')
    .split('\n')
    .filter((line) => line.startsWith('Tcp:'))
    .map((line) => line.split(' '))
  return Number(values[names.indexOf('AttemptFails')] ?? 0)
}

type ResourceSample = Omit<Meters, 'pids'>

/**
 * Samples the app's resource use from the jail's `/proc`. A process that lives only between two
 * samples counts only through its parent's CPU time.
 */
class ResourceMeter {
  readonly #isApp: (pid: number) => boolean
  readonly #sums = new Map<string, ResourceSample>()
  #peak: Meters = noMeters

  constructor(isApp: (pid: number) => boolean) {
    this.#isApp = isApp
  }

  get meters(): Meters {
    return this.#peak
  }

  sample(): void {
    const now: ResourceSample[] = []
    for (const pid of listPids()) {
      if (!this.#isApp(pid)) continue
      const found = readProcess(pid)
      if (found === null) continue
      now.push(found.reading)
      this.#sums.set(found.key, found.reading)
    }
    const all = [...this.#sums.values()]
    const before = this.#peak
    this.#peak = {
      rssBytes: Math.max(before.rssBytes, total(now, 'rssBytes')),
      cpuMs: total(all, 'cpuMs'),
      pids: Math.max(before.pids, now.length),
      fds: Math.max(before.fds, ...now.map(({ fds }) => fds)),
      writtenBytes: total(all, 'writtenBytes')
    }
  }
}

/** Describes the first exceeded limit; null if there is none. */
export function overLimit(meters: Meters, limits: Limits): string | null {
  const rows = [
    ['memory', meters.rssBytes, limits.memory],
    ['processes', meters.pids, limits.pids],
    ['open files', meters.fds, limits.nofile],
    ['bytes written', meters.writtenBytes, limits.disk]
  ] as const
  const exceeded = rows.find(([, used, max]) => max !== null && used > max)
  if (exceeded === undefined) return null
  const [name, used, max] = exceeded
  return `${name}: ${used}, at most ${max}`
}

function total(readings: readonly ResourceSample[], key: keyof ResourceSample): number {
  return readings.reduce((sum, reading) => sum + reading[key], 0)
}

/** Null if the process is gone. The key stays unique when a PID is reused. */
function readProcess(
  pid: number
): { readonly key: string; readonly reading: ResourceSample } | null {
  const stat = readStat(pid)
  if (stat === null) return null
  const reading = {
    rssBytes: readStatus(pid)?.residentBytes ?? 0,
    cpuMs: stat.cpuMs,
    fds: listDescriptors(pid).length,
    writtenBytes: readWrittenBytes(pid)
  }
  return { key: `${pid} ${stat.startTime}`, reading }
}

/** How long after its first failed connection an app may still become ready. */
const patienceMs = { retrying: 5 * SECOND, silent: 15 * SECOND }

/**
 * Notices an app that waits for a service which the jail lacks, such as its database. Running it
 * until its start timeout would delay every upgrade, and its failure would say nothing.
 */
class ServiceWait {
  #count = 0
  #firstMs: number | null = null
  #isRetrying = false

  /** Call while the app is not ready, with the number of its failed connections so far. */
  isHopeless(count: number, nowMs: number): boolean {
    if (count > this.#count) {
      this.#count = count
      this.#firstMs ??= nowMs
      // Attempts in quick succession are one connection to several addresses.
      this.#isRetrying ||= nowMs - this.#firstMs >= SECOND
    }
    const limitMs = this.#isRetrying ? patienceMs.retrying : patienceMs.silent
    return this.#firstMs !== null && nowMs - this.#firstMs >= limitMs
  }
}

/** Reads a job from descriptor 4 and reports there, ending with the result. Then exits. */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- each runner extends the job
export function serveObserver<Job extends ShadowJob>(isolate: (job: Job) => AppIsolation): void {
  const channel = new Socket({ fd: 4 })
  const send = (message: ObserverMessage): void => void channel.write(encode(message))
  channel.on('error', () => process.exit(1))
  createInterface({ input: channel }).once('line', (line) => {
    // Written by the daemon that started this process.
    const job = JSON.parse(line) as Job
    send({ tag: 'up' })
    void new AppObserver(job, isolate(job), send).run().then((end) => {
      channel.end(encode({ tag: 'end', end }), () => process.exit(0))
    })
  })
}

function encode(message: ObserverMessage): string {
  return `${JSON.stringify(message)}\n`
}
