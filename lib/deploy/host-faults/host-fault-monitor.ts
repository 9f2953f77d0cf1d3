import { isOtaError } from '../../base/errors.ts'
import { noop } from '../../base/noop.ts'
import type { Log } from '../../base/ports.ts'
import { SerialQueue } from '../../base/queue.ts'
import { inBackground } from '../../base/resource.ts'
import { HOUR, MINUTE, SECOND } from '../../base/units.ts'
import type { Command } from '../../cutover/commands.ts'
import type { Event } from '../../cutover/events.ts'
import { quarantineKind, type Reason } from '../../cutover/failure-reasons.ts'
import { backoffMs } from '../../cutover/restart-backoff.ts'
import type { CutoverState } from '../../cutover/state.ts'
import { isSystemError } from '../../host/system/system-errors.ts'
import type { Pair } from '../../records/current-pointer.ts'
import type { Failure, FailureInput, FailureStore } from '../diagnostics/failure-store.ts'
import { Diagnosis, type DiagnosisDeps } from './diagnosis.ts'
import { reportsMissingService } from '../requirements/error-hints.ts'
import type { HostFault } from '../requirements/requirement.ts'

const pollMs = 5 * SECOND
/** A check can hang on a network mount, and must not hold up a rollback for long. */
const checkTimeoutMs = 5 * SECOND
/** A fault that keeps returning may be caused by the attempts themselves. */
const promptRetries = 3
const retryBackoff = { leastMs: MINUTE, mostMs: 6 * HOUR }

export interface HostFaultMonitorDeps extends DiagnosisDeps {
  readonly log: Log
  readonly failures: FailureStore
  readonly state: () => CutoverState
  readonly emit: (event: Event) => void
}

type ProcessFailure = Extract<
  Event,
  { tag: 'exited' | 'unhealthy' | 'start-timeout' | 'start-failed' }
>
type Diagnose = (failure: Failure) => Promise<HostFault | null>

/**
 * Passes the deployer's events on in order, and attributes a failure to the host if a check finds a
 * fault that explains it. Requests a retry once that fault is repaired.
 */
export class HostFaultMonitor {
  readonly #deps: HostFaultMonitorDeps
  readonly #diagnosis: Diagnosis
  readonly #queue = new SerialQueue()
  #queued = 0
  #cancelPoll: (() => void) | null = null
  #isClosed = false

  constructor(deps: HostFaultMonitorDeps) {
    this.#deps = deps
    this.#diagnosis = new Diagnosis(deps)
  }

  /** Watches the faults that are on record. Call it after recovery. */
  watch(): void {
    const { clock, failures } = this.#deps
    if (this.#isClosed || this.#cancelPoll !== null) return
    if (!failures.all.some(({ fault }) => fault !== undefined)) return
    this.#cancelPoll = clock.after(pollMs, () => void this.#poll().catch(inBackground))
  }

  /** Requests a retry if the settings have changed since the last failure. */
  checkSettings(): void {
    if (this.#deps.failures.haveSettingsChanged) this.forward({ tag: 'reconfigured' })
  }

  close(): void {
    this.#isClosed = true
    this.#cancelPoll?.()
  }

  onCommand(command: Command): void {
    if (command.tag === 'start' && !command.restart) this.#diagnosis.onTrialStart(command)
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
    const fault = await this.#explain(pair.release, [isValidation ? 'install' : 'app'], diagnose)
    if (event.tag === 'start-failed')
      return fault && { ...event, reason: hostReason(event.reason, fault) }
    if (fault !== null) return { ...event, fault: fault.reason }
    const output = this.#latestFailure(pair.release, ['app'])?.output ?? ''
    return reportsMissingService(output) ? { ...event, lacksService: true } : null
  }

  async #checkPrepared({ op, plan }: Extract<Event, { tag: 'prepared' }>): Promise<Event | null> {
    const { op: current } = this.#deps.state()
    if (current?.op !== op || !plan.restarts) return null
    const { release } = current
    const fault = await this.#bounded(this.#diagnosis.beforeStart({ release, gen: plan.gen }))
    if (fault === null) return null
    this.#record({ release, source: 'install', message: 'cannot run on this machine' }, fault)
    return { tag: 'failed', op, reason: fault.reason }
  }

  async #diagnoseCommand(reason: Reason): Promise<HostFault | null> {
    const { op } = this.#deps.state()
    const diagnosis = this.#diagnosis
    // A rollback that cannot be completed is the operator's to resolve.
    if (op === null || op.state === 'back') return null
    const { release } = op
    const pair = { release, gen: op.gen ?? '' }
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

  /** Diagnoses the release's latest failure from one of `sources`, and records the fault with it. */
  async #explain(
    release: string,
    sources: readonly Failure['source'][],
    diagnose: Diagnose
  ): Promise<HostFault | null> {
    await this.#bounded(this.#deps.failures.settled())
    const failure = this.#latestFailure(release, sources)
    const fault = failure === undefined ? null : await this.#bounded(diagnose(failure))
    if (failure !== undefined && fault !== null) this.#record(failure, fault)
    return fault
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
    this.#cancelPoll = null
    this.watch()
  }

  /** Null if the work takes too long, or cannot read what it needs. */
  async #bounded<T>(work: Promise<T>): Promise<T | null> {
    let cancel: () => void = noop
    const timeout = new Promise<null>((resolve) => {
      cancel = this.#deps.clock.after(checkTimeoutMs, () => resolve(null))
    })
    try {
      return await Promise.race([work, timeout])
    } catch (error) {
      if (isOtaError(error) || isSystemError(error)) return null
      throw error
    } finally {
      cancel()
    }
  }
}

/** Keeps a reason that already names the host. */
function hostReason(reason: Reason, fault: HostFault): Reason {
  return quarantineKind(reason) === 'host' ? reason : fault.reason
}

/** The state generation that a running release uses. */
function pairOf({ op, pointer }: CutoverState, release: string): Pair | null {
  const next = op === null || op.gen === null ? null : { release: op.release, gen: op.gen }
  return [pointer, next, op?.from, pointer?.prev].find((pair) => pair?.release === release) ?? null
}
