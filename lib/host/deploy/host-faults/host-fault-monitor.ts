import { join } from 'node:path'
import { backoffMs } from '../../../core/base/backoff.ts'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { HOUR, MINUTE, SECOND } from '../../../core/base/units.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import { isBefore } from '../../../core/cutover/edges/operation.ts'
import { quarantineKind, type Reason } from '../../../core/cutover/failure-reasons.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import { diskMarginBytes } from '../../../core/base/limits.ts'
import { isSystemError } from '../../system/system-errors.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import type { Failure, FailureInput, FailureStore } from '../diagnostics/failure-store.ts'
import { reportsMissingService } from '../../launcher/measure/missing-service.ts'
import type { HostFault, Requirement } from '../requirements/requirement.ts'
import { readOtaJson, readRunSpec, type LocalApp } from '../spec/runspec.ts'
import type { AppPaths } from '../home/home.ts'
import { checkRequirement } from '../requirements/check-requirement.ts'
import { hintOf, programSuspects, type FailedStage } from '../requirements/suspects.ts'
import { installationOf, readInstallation, type HomeContext } from '../spec/installation.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import { measureState } from '../home/walk.ts'
import { machineOomKills } from '../../sandbox/privileges/cgroup.ts'
import { freeDiskBytes } from '../../system/files.ts'

const pollMs = 5 * SECOND
/** A check can hang on a network mount, and must not hold up a rollback for long. */
const checkTimeoutMs = 5 * SECOND
/** The limit while the running version is undisturbed. */
const patientTimeoutMs = MINUTE
/** For this long, a slow check that found no fault stands in for others that time out. */
const clearedMs = HOUR
/** A fault that keeps returning may be caused by the attempts themselves. */
const promptRetries = 3
const retryBackoff = { leastMs: MINUTE, mostMs: 6 * HOUR }
/** How a shell reports that its command got SIGKILL. */
const killedExitCode = 137

export interface HostFaultMonitorDeps extends DiagnosisDeps {
  readonly failures: FailureStore
  readonly state: () => CutoverState
  readonly emit: (event: Event) => void
  readonly findMissingDisk?: (release: string) => Promise<string | null>
  /** How many processes the kernel has killed for lack of memory. */
  readonly oomKills?: () => number
}

type ProcessFailure = Extract<
  Event,
  { tag: 'exited' | 'unhealthy' | 'start-timeout' | 'start-failed' }
>
type HostReason = { readonly reason: Reason }
type Diagnose = (failure: Failure) => Promise<HostFault | null>

/**
 * Passes the deployer's events on in order, and attributes a failure to the host if a check finds a
 * fault that explains it. Requests a retry once that fault is repaired.
 */
export class HostFaultMonitor {
  readonly #deps: HostFaultMonitorDeps
  readonly #diagnosis: Diagnosis
  readonly #queue = new SerialQueue()
  /** By release, when a check that had timed out ended without finding a fault. */
  readonly #cleared = new Map<string, { readonly atMs: number; isRetryDue: boolean }>()
  readonly #oomKills: () => number
  /** The count when the last shadow run or release command began. */
  #earlierOomKills = Infinity
  #queued = 0
  #cancelPoll: (() => void) | null = null
  #isClosed = false

  constructor(deps: HostFaultMonitorDeps) {
    this.#deps = deps
    this.#diagnosis = new Diagnosis(deps)
    this.#oomKills = deps.oomKills ?? machineOomKills
  }

  /** Watches the faults that are on record. Call it after recovery. */
  watch(): void {
    const { clock, failures } = this.#deps
    if (this.#isClosed || this.#cancelPoll !== null) return
    const isRetryDue = [...this.#cleared.values()].some((cleared) => cleared.isRetryDue)
    if (!isRetryDue && !failures.all.some(({ fault }) => fault !== undefined)) return
    this.#cancelPoll = clock.after(pollMs, () => void this.#poll().catch(inBackground))
  }

  /** Requests a retry if the settings have changed since the previous daemon. */
  checkSettings(): void {
    const { failures } = this.#deps
    const { haveSettingsChanged, isSameVersion: isByOperator } = failures
    if (haveSettingsChanged) this.forward({ tag: 'reconfigured', isByOperator })
    failures.storeSettings()
  }

  /** Requests a retry of the releases for which an earlier launcher was too old. */
  onCurrentLauncher(): void {
    const { failures } = this.#deps
    for (const { release, kind } of failures.all) {
      if (kind !== 'old-launcher') continue
      failures.clear(release)
      this.forward({ tag: 'retry', release, isRepaired: true })
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelPoll?.()
  }

  onCommand(command: Command): void {
    if (command.tag === 'start' && !command.restart) this.#diagnosis.onTrialStart(command)
    if (command.tag === 'shadow' || command.tag === 'release-command')
      this.#earlierOomKills = this.#oomKills()
  }

  forward(event: Event): void {
    const attribute = this.#attribution(event)
    if (attribute === null && this.#queued === 0) return this.#deps.emit(event)
    this.#queued++
    const task = async (): Promise<void> => {
      const attributed = (await attribute?.()) ?? event
      this.#queued--
      if (!this.#isClosed) this.#deps.emit(attributed)
    }
    this.#queue.run(task).catch(inBackground)
  }

  /** The work that may replace `event`; null if it needs none. */
  #attribution(event: Event): (() => Promise<Event | null>) | null {
    const { tag } = event
    if ('isPlanned' in event) return null
    if (
      tag === 'exited' ||
      tag === 'unhealthy' ||
      tag === 'start-timeout' ||
      tag === 'start-failed'
    )
      return async () => await this.#attributeProcess(event)
    if (tag === 'prepared') return async () => await this.#checkPrepared(event)
    if (tag !== 'failed' && tag !== 'flip-failed') return null
    return async () => {
      const fault = await this.#diagnoseCommand(event.reason)
      return fault && { ...event, reason: hostReason(event.reason, fault) }
    }
  }

  async #attributeProcess(event: ProcessFailure): Promise<Event | null> {
    const state = this.#deps.state()
    const slot = state.slots[event.slot]
    const pair = slot === null || slot.status === 'ending' ? null : pairOf(state, slot.release)
    if (pair === null) return null
    const diagnose: Diagnose = async (failure) =>
      await this.#diagnosis.ofRelease(pair, failure, 'app')
    const isValidation = event.tag === 'start-failed' && event.reason === 'validation'
    const fault: HostReason | null = (await this.#missingDisk(pair.release))
      ? { reason: 'mount' }
      : await this.#explain(pair.release, [isValidation ? 'install' : 'app'], diagnose)
    if (event.tag === 'start-failed')
      return fault && { ...event, reason: hostReason(event.reason, fault) }
    if (fault !== null) return { ...event, fault: fault.reason }
    const output = this.#latestFailure(pair.release, ['app'])?.output ?? ''
    return reportsMissingService(output) ? { ...event, loggedConnectionError: true } : null
  }

  async #checkPrepared({ op, plan }: Extract<Event, { tag: 'prepared' }>): Promise<Event | null> {
    const { op: current } = this.#deps.state()
    if (current?.op !== op || !plan.restarts) return null
    const { release } = current
    const message = await this.#missingDisk(release)
    if (message !== null) {
      this.#deps.failures.record({ release, source: 'install', message })
      return { tag: 'failed', op, reason: 'mount' }
    }
    const fault = await this.#bounded(
      this.#diagnosis.beforeStart({ release, gen: plan.gen }),
      checkTimeoutMs
    )
    if (fault === null || fault === 'timeout') return null
    this.#record({ release, source: 'install', message: 'cannot run on this machine' }, fault)
    return { tag: 'failed', op, reason: fault.reason }
  }

  async #missingDisk(release: string): Promise<string | null> {
    const check = this.#deps.findMissingDisk?.(release)
    const found = check === undefined ? null : await this.#bounded(check, checkTimeoutMs)
    return found === 'timeout' ? null : found
  }

  async #diagnoseCommand(reason: Reason): Promise<HostReason | null> {
    const { op } = this.#deps.state()
    const diagnosis = this.#diagnosis
    // A rollback that cannot be completed is the operator's to resolve.
    if (op === null || op.state === 'back') return null
    const { release } = op
    const pair = { release, gen: op.gen ?? '' }
    if (await this.#wasStarved(release, reason)) return { reason: 'neighbour' }
    if (reason === 'denied')
      return await this.#explain(release, ['install', 'shadow'], () => diagnosis.ofHome())
    if (reason === 'command')
      return await this.#explain(release, ['install'], () => diagnosis.ofLocalCommand(release))
    if (reason === 'hook')
      return await this.#explain(release, ['hook'], (hook) => diagnosis.ofOperatorHook(hook))
    if (reason === 'validation') {
      const diagnose: Diagnose = (failure) => diagnosis.ofRelease(pair, failure, 'app')
      return await this.#explain(release, ['install'], diagnose)
    }
    if (reason === 'migrate' || reason === 'check') {
      const diagnose: Diagnose = (hook) => diagnosis.ofRelease(pair, hook, reason)
      return await this.#explain(release, ['hook'], diagnose)
    }
    if (reason !== 'exit' && reason !== 'start-timeout' && reason !== 'health') return null
    return await this.#explain(release, ['shadow'], (shadow) =>
      diagnosis.ofRelease(pair, shadow, 'shadow')
    )
  }

  /**
   * Whether the machine's lack of memory has killed a shadow run or the release command. The count
   * includes kills at a cgroup's limit, so it says nothing about a release that has one.
   */
  async #wasStarved(release: string, reason: Reason): Promise<boolean> {
    const { disk, home, failures } = this.#deps
    if (reason !== 'exit' && reason !== 'release-command') return false
    if (this.#oomKills() <= this.#earlierOomKills) return false
    await failures.settled()
    const failure = this.#latestFailure(release, [reason === 'exit' ? 'shadow' : 'hook'])
    if (failure?.signal !== 'SIGKILL' && failure?.exitCode !== killedExitCode) return false
    return (await orNull(() => readRunSpec(disk, home.runSpec(release))))?.limits.memory === null
  }

  /**
   * Diagnoses the release's latest failure from one of `sources`, and records the fault with it. A
   * check that takes too long blames nobody yet, and goes on in the background.
   */
  async #explain(
    release: string,
    sources: readonly Failure['source'][],
    diagnose: Diagnose
  ): Promise<HostReason | null> {
    const { clock, failures, state } = this.#deps
    const check = async (): Promise<HostFault | null> => {
      await failures.settled()
      const failure = this.#latestFailure(release, sources)
      const fault = failure === undefined ? null : await diagnose(failure).catch(ignoreUnreadable)
      // Meanwhile, another attempt may have begun.
      const isLatest = failure !== undefined && failure === this.#latestFailure(release, sources)
      if (fault !== null && isLatest && !this.#isClosed) this.#record(failure, fault)
      return fault
    }
    const checking = check()
    const limitMs = isUndisturbed(state(), release) ? patientTimeoutMs : checkTimeoutMs
    const fault = await this.#bounded(checking, limitMs)
    if (fault !== 'timeout') return fault
    if (clock.steadyMs() - (this.#cleared.get(release)?.atMs ?? -Infinity) < clearedMs) return null
    checking.then((late) => {
      if (late === null) this.#cleared.set(release, { atMs: clock.steadyMs(), isRetryDue: true })
      return this.watch()
    }, inBackground)
    return { reason: 'slow-host' }
  }

  /** The host was sound after all, so another attempt can count against the release. */
  #retryCleared(): void {
    const { op, quarantine } = this.#deps.state()
    for (const [release, cleared] of this.#cleared) {
      if (!cleared.isRetryDue || op?.release === release) continue
      cleared.isRetryDue = false
      const entry = quarantine.find((item) => item.release === release && item.code === 'slow-host')
      if (entry?.active === true) this.forward({ tag: 'retry', release, isRepaired: true })
    }
  }

  #latestFailure(release: string, sources: readonly Failure['source'][]): Failure | undefined {
    return this.#deps.failures.all.findLast(
      (entry) => entry.release === release && sources.includes(entry.source)
    )
  }

  #record(failure: FailureInput, fault: HostFault): void {
    const { reason, text, remedy } = fault
    this.#deps.failures.record({ ...failure, fault })
    this.#deps.log('host-fault', { release: failure.release, reason, text, remedy })
    this.watch()
  }

  async #poll(): Promise<void> {
    const { clock, failures, log, state } = this.#deps
    for (const { release, atMs, fault } of failures.all) {
      const entry = state().quarantine.find(
        (item) => item.active && item.why === 'host' && item.release === release
      )
      if (fault === undefined || entry === undefined) continue
      const repeats = entry.tries - promptRetries
      if (repeats > 0 && Math.abs(clock.wallMs() - atMs) < backoffMs(repeats, retryBackoff))
        continue
      if ((await this.#diagnosis.firstFault([fault.requirement])) !== null) continue
      if (this.#isClosed) return
      log('host-fault-repaired', { release, text: fault.text })
      failures.clear(release)
      this.forward({ tag: 'retry', release, isRepaired: true })
    }
    this.#retryCleared()
    this.#cancelPoll = null
    this.watch()
  }

  async #bounded<T>(work: Promise<T>, limitMs: number): Promise<T | 'timeout' | null> {
    let cancel: () => void = noop
    const timeout = new Promise<'timeout'>((resolve) => {
      cancel = this.#deps.clock.after(limitMs, () => resolve('timeout'))
    })
    try {
      return await Promise.race([work.catch(ignoreUnreadable), timeout])
    } finally {
      cancel()
    }
  }
}

/** A check that cannot read what it needs finds nothing. */
function ignoreUnreadable(error: unknown): null {
  if (isOtaError(error) || isSystemError(error)) return null
  throw error
}

/** Whether the running version still serves while `release` is being tried. */
function isUndisturbed({ op }: CutoverState, release: string): boolean {
  if (op?.release !== release) return false
  const isBeside = op.state === 'cutover' && op.handover === 'overlap' && op.next === null
  return isBeside || isBefore(op.state, 'cutover')
}

/** Keeps a reason that already names the host. */
function hostReason(reason: Reason, fault: HostReason): Reason {
  return quarantineKind(reason) === 'host' ? reason : fault.reason
}

/** The state generation that a running release uses. */
function pairOf({ op, pointer }: CutoverState, release: string): Pair | null {
  const next = op === null || op.gen === null ? null : { release: op.release, gen: op.gen }
  return [pointer, next, op?.from, pointer?.prev].find((pair) => pair?.release === release) ?? null
}

interface DiagnosisDeps extends HomeContext {
  readonly local: () => LocalApp
  readonly runners: RunnerSet
}

/** Each method returns the fault that it found on the host, or null. */
class Diagnosis {
  readonly #deps: DiagnosisDeps
  readonly #usage: DiskUsage

  constructor(deps: DiagnosisDeps) {
    this.#deps = deps
    this.#usage = new DiskUsage(deps.clock)
  }

  onTrialStart({ release, gen }: Pair): void {
    this.#usage.onStart(this.#deps.home.places(release, gen))
  }

  /** Looks for missing programs while the running version is still undisturbed. */
  async beforeStart(pair: Pair): Promise<HostFault | null> {
    // The operator's hook may install them.
    if (this.#deps.local().hooks.before !== null) return null
    const app = await readInstallation(this.#deps, pair)
    return await this.firstFault(this.#deps.runners.of(app.spec).requirements(app))
  }

  /** For a failure of the release's own code. */
  async ofRelease(pair: Pair, failure: Failure, stage: FailedStage): Promise<HostFault | null> {
    const app = await readInstallation(this.#deps, pair)
    const suspects = await this.#deps.runners.of(app.spec).suspects(app, failure, stage)
    const fault = await this.firstFault(suspects)
    const mayBeOwnFault = stage === 'app' && fault?.reason === 'disk'
    return mayBeOwnFault && (await this.#usage.hasFilledDisk(app.paths)) ? null : fault
  }

  async ofOperatorHook(failure: Failure): Promise<HostFault | null> {
    const { home, local } = this.#deps
    const program = (name: string) =>
      ({ kind: 'program', name, path: systemPath, tree: home.run, by: 'daemon' }) as const
    const names = local().hooks.before?.slice(0, 1) ?? []
    return await this.firstFault([
      ...programSuspects(hintOf(failure), program),
      ...names.map(program)
    ])
  }

  /** For an `[app] command` that was not found. */
  async ofLocalCommand(release: string): Promise<HostFault | null> {
    const { disk, home, local, runners } = this.#deps
    const ota = await readOtaJson(disk, home.tree(release))
    const runner = runners.accepting(ota)
    const spec = await runner.createSpec({ release, ota }, local(), this.#deps)
    return await this.firstFault(runner.requirements(installationOf(this.#deps, spec)))
  }

  /** For a write of the daemon that was denied. */
  async ofHome(): Promise<HostFault | null> {
    const paths = ['tmp', 'versions', 'state', ''].map((name) => join(this.#deps.home.path, name))
    return await this.firstFault(
      paths.map((path) => ({ kind: 'access', path, mode: 'write', by: 'daemon' }))
    )
  }

  async firstFault(requirements: readonly Requirement[]): Promise<HostFault | null> {
    const { home, local, runners } = this.#deps
    for (const requirement of requirements) {
      const fault = await (requirement.kind === 'runner'
        ? runners.check(requirement, home, local())
        : checkRequirement(requirement, home))
      if (fault !== null) return fault
    }
    return null
  }
}

/** After this long, growth is ordinary use rather than a defect. */
const validMs = HOUR

interface DiskSpace {
  readonly freeBytes: number
  readonly usedBytes: number
}

/** Tells a release that fills the disk from one that meets a full disk. */
class DiskUsage {
  readonly #clock: Clock
  #start: { paths: AppPaths; atMs: number; usage: Promise<DiskSpace | null> } | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call when a release starts on trial. Restarts keep the first measurement. */
  onStart(paths: AppPaths): void {
    if (this.#usageAtStart(paths) !== null) return
    this.#start = {
      paths,
      atMs: this.#clock.steadyMs(),
      usage: measure(paths).catch(ignoreUnreadable)
    }
  }

  /** Whether the app's folders have taken most of the space that was free at its start. */
  async hasFilledDisk(paths: AppPaths): Promise<boolean> {
    const before = await this.#usageAtStart(paths)
    const now = before === null ? null : await measure(paths).catch(ignoreUnreadable)
    if (before === null || now === null) return false
    return now.usedBytes - before.usedBytes > Math.max(before.freeBytes, diskMarginBytes) / 2
  }

  #usageAtStart({ tree, state }: AppPaths): Promise<DiskSpace | null> | null {
    const start = this.#start
    if (start?.paths.tree !== tree || start.paths.state !== state) return null
    return this.#clock.steadyMs() - start.atMs < validMs ? start.usage : null
  }
}

async function measure({ state, tmp }: AppPaths): Promise<DiskSpace> {
  const freeBytes = await freeDiskBytes(state)
  const [first, second] = await Promise.all([measureState(state), measureState(tmp)])
  return { freeBytes, usedBytes: first.bytes + second.bytes }
}
