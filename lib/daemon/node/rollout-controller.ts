/**
 * The node's reconcile loop. Any change, such as a new statement, a report or an operator's
 * command, schedules a reconcile. A reconcile does not handle that change in particular: it
 * collects the whole current state, calls `decide`, and turns the decision into events for the
 * cutover state machine. A burst of changes therefore needs only one reconcile.
 */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { attempt, isOtaError } from '../../core/base/errors.ts'
import type { TimeMap } from '../../core/base/map-times.ts'
import { nextDeadlineMs } from '../../core/cutover/edges/deadlines.ts'
import { givesWayTo } from '../../core/cutover/edges/late-first-install.ts'
import { firstInstallFailure } from '../../core/cutover/quarantine.ts'
import { FirstInstallCheck, FirstInstallSources } from '../../net/replica/first-install.ts'
import { Participant } from '../../net/replica/participant.ts'
import type { VoteRequest } from '../../core/rollout/approval/votes.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import { type DecideInput, includesId } from '../../core/rollout/state/input.ts'
import { mapRolloutTimes, type RolloutMemory } from '../../core/rollout/state/memory.ts'
import {
  mayExceedMaxPause,
  findOperatorBlock
} from '../../core/rollout/eligibility/operator-conditions.ts'
import { findRestartBlock } from '../../core/rollout/reporting/baseline-restart.ts'
import { findLostGround } from '../../core/rollout/decide/turn.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { countEnrolments } from '../../net/replica/metric-history.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { AnalysisController } from './analysis/analysis-controller.ts'
import { decisionEvents, type EventPublisher } from './event-publisher.ts'
import type { EraController } from './eras/era-controller.ts'
import type { GuardResult } from './release-guards.ts'
import type { CutoverExecutor } from './cutover-executor.ts'
import { buildDecisionInput, type DecisionState } from './decision-input.ts'
import { InstalledFormats } from './installed-formats.ts'
import { cutoverEvents, retryEvents, precedentEvents } from './cutover-events.ts'
import type { AlarmMonitor } from './alarm-monitor.ts'
import type { NodeOptions, NodeDeps, NodePorts } from './dependencies.ts'
import type { FailStopQueue } from './fail-stop-queue.ts'
import type { OperatorSettings } from './operator/operator-settings.ts'
import { followSignerCommands } from './operator/signer-commands.ts'
import { rolloutNote } from './journal-notes.ts'
import type { NodeTime } from './node-time.ts'
import { firstInstallAlarm, lateFailureAlarm } from './app-health.ts'
import { PresenceReporter } from './presence-reporter.ts'
import { VariablesController } from './variables-controller.ts'
import type { StopController } from './stop-guard/stop-controller.ts'
import type { Event } from '../../core/cutover/events.ts'

/** Delay that coalesces a burst of events into one reconcile. */
const debounceMs = 20
/** Longest time between reconciles. */
const maxIntervalMs = 60_000
/** Time for the last record to leave the socket. */
const leaveFlushMs = 100

export interface RolloutControllerDeps {
  readonly ports: NodePorts
  readonly services: NodeDeps
  readonly options: NodeOptions
  readonly queue: FailStopQueue
  readonly executor: CutoverExecutor
  readonly events: EventPublisher
  readonly alarms: AlarmMonitor
  readonly operator: OperatorSettings
  readonly eras: EraController
  readonly time: NodeTime
  readonly stops: StopController | null
  /** Saves the evidence that must survive a restart. */
  readonly saveEvidence: () => Promise<unknown>
}

/**
 * Decides this node's part in the rollout, after every event and at least once a minute. The
 * controller first persists a decision, then publishes the decision's evidence, and only then acts.
 */
export class RolloutController {
  readonly analysis: AnalysisController
  readonly variables: VariablesController
  readonly #deps: RolloutControllerDeps
  readonly #firstInstall = new FirstInstallCheck()
  readonly #sources = new FirstInstallSources()
  /** The trust state whose releases were last looked up in the store. */
  #scanned: TrustState | null = null
  #failedAttempt = ''
  readonly #participant: Participant
  readonly #presence: PresenceReporter
  readonly #diskSpace: DiskSpaceMonitor
  readonly #formats: InstalledFormats
  #memory: RolloutMemory
  #decision: Decision | null = null
  #isOpen = false
  #ignoresConversion = false
  #isReconcileDue = false
  #cancelTimer: () => void = () => undefined
  #cancelReconcile: (() => void) | null = null

  constructor(deps: RolloutControllerDeps) {
    this.#deps = deps
    const { executor, services } = deps
    this.#participant = new Participant({
      ...services,
      nodeKey: deps.options.pair.key,
      persist: (memory, nowMs) => this.#persist(memory, nowMs)
    })
    this.#presence = new PresenceReporter(deps.ports.clock, services, deps.options)
    this.analysis = new AnalysisController({
      ...deps,
      isCompleted: (release) =>
        this.#decision?.completed.some((id) => toZ32(id) === release) ?? false,
      onChange: () => this.scheduleReconcile()
    })
    this.variables = new VariablesController({ ...deps, analysis: this.analysis })
    this.#diskSpace = new DiskSpaceMonitor({
      executor,
      describeShortfall: services.describeDiskShortfall ?? (() => Promise.resolve(''))
    })
    this.#formats = new InstalledFormats(services, deps.ports)
    this.#memory = rolloutNote.read(deps.services.deployer.notes)
  }

  get decision(): Decision | null {
    return this.#decision
  }

  /** Descriptions of disk space shortfalls, by release id. */
  get shortfalls(): ReadonlyMap<string, string> {
    return this.#diskSpace.shortfalls
  }

  /** Whether the installed release has converted the data, so that the previous one cannot read it. */
  get isConverted(): boolean {
    return this.#formats.preventsRollback(this.#deps.executor.state)
  }

  /** Runs the rollback of an operator who has accepted that, and will restore the data. */
  async ignoringConversion<T>(command: () => Promise<T>): Promise<T> {
    this.#ignoresConversion = true
    try {
      this.scheduleReconcile()
      await this.flush()
      return await command()
    } finally {
      this.#ignoresConversion = false
      this.scheduleReconcile()
    }
  }

  /** Whether the latest decision found the release halted or aborted. */
  isHalted(release: Bytes): boolean {
    return includesId(release, this.#decision?.halted)
  }

  /** What blocks a handover in the operator's policy or by the switch rule, or null. */
  handoverBlocker(release: Bytes): string | null {
    const input = this.#input()
    return findOperatorBlock(input, release)?.text ?? findLostGround(input, release)
  }

  /** The final check before a baseline restart. */
  checkRestart(): GuardResult {
    const reason = findRestartBlock(this.#input())
    return reason === null ? { tag: 'confirmed' } : { tag: 'withhold', why: reason, code: 'HELD' }
  }

  /** Whether downtime may exceed the release's limit. */
  mayPause(release: Bytes): boolean {
    return mayExceedMaxPause(this.#input(), release)
  }

  /** Enables reconciling. Call it once the network is open. */
  open(): void {
    this.#participant.republish()
    this.#isOpen = true
  }

  /** Tells the fleet that this node stops, and waits until that has been sent. */
  async leave(): Promise<void> {
    const { ports, services } = this.#deps
    if (this.#presence.leave() && services.gossip.peers().length > 0)
      await sleep(ports.clock, leaveFlushMs)
  }

  close(): void {
    this.#presence.close()
    this.#cancelTimer()
    this.#cancelReconcile?.()
  }

  /** Records that `feed` delivered the statement `id`. */
  onFeedStatement(feed: Bytes, id: Bytes): void {
    this.#firstInstall.fromFeed(feed, id)
  }

  /** Call it after content was added to the store. */
  onImported(): void {
    this.#scanned = null
    this.scheduleReconcile()
  }

  /** Durably moves every stored time after a jump of the clock. Must run on the queue. */
  async shiftTimes(shift: TimeMap): Promise<void> {
    const { executor, services } = this.#deps
    this.#memory = mapRolloutTimes(this.#memory, shift)
    services.readings?.shiftTimes(shift)
    await executor.shiftTimes(shift, [rolloutNote.key, rolloutNote.encode(this.#memory)])
    this.scheduleReconcile()
  }

  /** Signs and publishes this node's vote; false if it repeats the current one. */
  async vote(ballot: VoteRequest): Promise<boolean> {
    const { queue, time } = this.#deps
    // A refused vote is the caller's error. Thrown inside the queue, it would stop the daemon.
    const [result] = await queue.add(() =>
      Promise.allSettled([this.#participant.vote(ballot, time.calendar.wallMs())])
    )
    if (result.status === 'rejected') throw result.reason
    if (result.value) this.scheduleReconcile()
    return result.value
  }

  scheduleReconcile(): void {
    const { ports, queue } = this.#deps
    if (!this.#isOpen) return
    this.#isReconcileDue = true
    this.#cancelReconcile ??= ports.clock.after(debounceMs, () => {
      this.#cancelReconcile = null
      queue.push(async () => await this.#reconcileIfDue())
    })
  }

  /** Runs a scheduled reconcile immediately, so that the caller sees an up-to-date decision. */
  async flush(): Promise<void> {
    await this.#deps.queue.add(async () => await this.#reconcileIfDue())
  }

  async #reconcileIfDue(): Promise<void> {
    if (!this.#isReconcileDue) return
    this.#isReconcileDue = false
    this.#cancelReconcile?.()
    this.#cancelReconcile = null
    await this.#reconcile()
  }

  async #reconcile(): Promise<void> {
    const { ports, services, options, executor, events, alarms, time } = this.#deps
    await this.#updateSources()
    await this.#formats.update(executor.state)
    await time.sync()
    const { trustState } = services.authority
    const steadyMs = ports.clock.steadyMs()
    const nowMs = time.nowMs()
    const leftMs = this.#settleMs(steadyMs)
    const { pointer } = executor.state
    const installed = {
      running: pointer?.release ?? null,
      previous: pointer?.prev?.release ?? null,
      isConverted: this.isConverted,
      failure: firstInstallAlarm(executor.state) ?? lateFailureAlarm(executor.state)
    }
    if (executor.state.op?.state !== 'stuck') events.clearAlarm('TAKE_BACK_FAILED')
    alarms.update(trustState, nowMs, installed)
    await this.#deps.operator.reconcile(nowMs)
    await this.#deps.eras.reconcile()
    for (const event of precedentEvents(executor.state, services.pool, trustState))
      await executor.step(event)
    for (const event of this.#formats.conversionEvents(executor.state)) await executor.step(event)
    await this.#followCommands()
    await this.#reconcileStops()
    await this.analysis.reconcile()
    await this.variables.reconcile(nowMs)
    await this.#diskSpace.poll(steadyMs)
    await this.#deps.saveEvidence()
    const state = this.#decisionState(leftMs === 0)
    const input = buildDecisionInput(services, options, state, { nowMs, steadyMs })
    const { decision, published } = this.#participant.step(input)
    const count = await attempt(async () => await published)
    if (isOtaError(count)) {
      // The daemon ends, so the next one must decide again what this one could not sign.
      await attempt(async () => await this.#persist(input.memory, nowMs))
      throw count
    }
    for (const { event, facts } of decisionEvents(this.#decision, decision))
      events.publish(event, facts)
    this.#decision = decision
    if (input.node.stopWait && input.node.staged)
      this.#deps.stops?.probe({ isTurn: awaitsOnlyGroup(decision) })
    const isConverted = this.isConverted && !this.#ignoresConversion
    const pending = cutoverEvents(decision, executor.state, trustState, isConverted).filter(
      (event) => !this.#waitsForVariables(event)
    )
    for (const event of pending) {
      if (event.tag !== 'upgrade' || !(await this.analysis.delaysUpgrade(event.release)))
        await executor.step(event)
    }
    const hasAnnounced = this.#presence.update(decision, input.node.running)
    if (count > 0 || hasAnnounced) this.scheduleReconcile()
    this.#armTimer(nowMs, leftMs)
  }

  /** A person's command outranks the waits that the node has chosen. */
  async #followCommands(): Promise<void> {
    const { executor, services, options } = this.#deps
    const { trustState } = services.authority
    for (const event of retryEvents(executor.state, executor.persisted, trustState))
      await executor.step(event)
    const { analysis } = this
    await followSignerCommands({ executor, analysis, trustState, channel: options.channel })
    for (const release of this.#deps.operator.overrides.now) await analysis.overrule(release)
  }

  async #reconcileStops(): Promise<void> {
    const { stops, executor } = this.#deps
    if (stops === null) return
    await stops.reconcile()
    const isRising = this.analysis.facts.analysis?.isRising === true
    stops.canary.update(this.#memory, { isRising })
    await stops.followOutage(executor, this.#deps.time.nowMs())
    await executor.retryHandover()
    for (const event of stops.retryEvents()) await executor.step(event)
  }

  /** A release may need the variables that were set just before it. A rollback and `apply --now` do not wait. */
  #waitsForVariables(event: Event): boolean {
    if (!this.variables.delaysUpgrade || (event.tag !== 'upgrade' && event.tag !== 'shadow'))
      return false
    const { services, executor, operator } = this.#deps
    const isForced = operator.overrides.now.includes(event.release)
    const rollout = services.pool.rollout(toHex(fromZ32(event.release)))
    return executor.state.pointer === null || (!isForced && rollout?.rules.isImmediate !== true)
  }

  /** Until the first install, finds out which releases the node can obtain. */
  async #updateSources(): Promise<void> {
    const { ports, services, options, executor } = this.#deps
    const { trustState } = services.authority
    const { pointer, op } = executor.state
    if (pointer !== null) return
    const [newest] = admittedReleases(trustState, options.channel)
    const hasEnded = op === null || givesWayTo(executor.state, newest && toZ32(newest.id))
    const quarantined = hasEnded ? firstInstallFailure(executor.state) : null
    const failed = op?.state === 'admitted' && op.tries > 0 ? op : quarantined
    if (failed !== null) {
      const failure = `${executor.state.lastOp} ${failed.tries}`
      if (failure !== this.#failedAttempt)
        this.#sources.recordFailure(fromZ32(failed.release), hasEnded ? 'start' : 'download')
      this.#failedAttempt = failure
    }
    if (this.#scanned === trustState) return
    this.#scanned = trustState
    try {
      const releases = admittedReleases(trustState, options.channel)
      const unpacked = await ports.disk.list(`${services.deployer.home.path}/versions`)
      await this.#sources.scan(releases, { ...options, store: services.store, unpacked })
    } catch (error) {
      if (!isOtaError(error)) throw error
      ports.log('store-not-scanned', { code: error.code, message: error.message })
    }
  }

  #input(): DecideInput {
    const { ports, services, options } = this.#deps
    const time = { nowMs: this.#deps.time.nowMs(), steadyMs: ports.clock.steadyMs() }
    return buildDecisionInput(services, options, this.#decisionState(true), time)
  }

  async #persist(memory: RolloutMemory, nowMs: number): Promise<void> {
    if (memory === this.#memory) return
    const { services } = this.#deps
    await services.deployer.note(rolloutNote.key, rolloutNote.encode(memory))
    const isEnrolled = countEnrolments(memory) > countEnrolments(this.#memory)
    this.#memory = memory
    if (isEnrolled) await services.readings?.cut(nowMs)
  }

  #decisionState(trustSettled: boolean): DecisionState {
    const { services, options, executor, operator, eras } = this.#deps
    return {
      trustState: services.authority.trustState,
      state: executor.state,
      memory: this.#memory,
      persisted: executor.persisted,
      trustSettled,
      data: this.#formats.facts(executor.state, executor.persisted),
      sources: this.#sources.observe(services.gossip.peers().length),
      highest: services.authority.height(options.channel),
      overrides: operator.overrides,
      unfit: [...operator.unfit, ...eras.unfit],
      analysis: this.analysis.facts,
      stops: this.#deps.stops?.facts,
      eras: eras.facts
    }
  }

  /** Time until the newest trust may be relied on: 0 if now, null if waiting is not enough. */
  #settleMs(steadyMs: number): number | null {
    const { services, executor } = this.#deps
    const { trustState } = services.authority
    const observed = {
      peers: services.gossip.peers(),
      isInstalled: executor.state.pointer !== null
    }
    return this.#firstInstall.leftMs(trustState, observed, steadyMs)
  }

  #armTimer(nowMs: number, settleMs: number | null): void {
    const { ports, queue, executor } = this.#deps
    this.#cancelTimer()
    const due = nextDeadlineMs(executor.state, nowMs)
    const until = this.#decision?.untilMs ?? null
    // 0 means already settled, which needs no timer.
    const settled = settleMs === null || settleMs === 0 ? null : nowMs + settleMs
    const { dueInMs } = this.variables
    const times = [due, until, settled, dueInMs && nowMs + dueInMs, this.#deps.operator.holdEndMs]
    const nextMs = Math.min(nowMs + maxIntervalMs, ...times.filter((ms) => ms !== null))
    this.#cancelTimer = ports.clock.after(Math.max(1, nextMs - nowMs), () => {
      queue.push(async () => await this.#wake())
    })
  }

  async #wake(): Promise<void> {
    const { executor, time } = this.#deps
    const nowMs = (): number => time.nowMs()
    for (let due = nextDeadlineMs(executor.state, nowMs()); due !== null && due <= nowMs();) {
      await executor.step({ tag: 'tick' })
      const next = nextDeadlineMs(executor.state, nowMs())
      if (next === due) break
      due = next
    }
    if (this.#isOpen) await this.#reconcile()
    else this.#armTimer(nowMs(), null)
  }
}

function awaitsOnlyGroup({ conditions }: Decision): boolean {
  return conditions.find(({ ok }) => ok === false)?.id === 'group'
}

/** Polling is throttled because it measures the size of the app's state. */
const pollIntervalMs = 30 * SECOND

interface DiskSpaceMonitorDeps {
  readonly executor: Pick<CutoverExecutor, 'state' | 'step'>
  /** Describes the disk space shortfall for a release; empty if there is none. */
  readonly describeShortfall: (release: string) => Promise<string>
}

/**
 * Retries releases quarantined for lack of disk space as soon as space is freed, instead of after
 * half an hour or more. A shortfall must have been observed first, so a release that fails despite
 * free space keeps its normal backoff.
 */
export class DiskSpaceMonitor {
  readonly #deps: DiskSpaceMonitorDeps
  #shortfalls: ReadonlyMap<string, string> = new Map()
  #lastPollMs = -Infinity

  constructor(deps: DiskSpaceMonitorDeps) {
    this.#deps = deps
  }

  /** Descriptions of the shortfalls, by release id. */
  get shortfalls(): ReadonlyMap<string, string> {
    return this.#shortfalls
  }

  /** Must run on the queue. */
  async poll(steadyMs: number): Promise<void> {
    const { executor, describeShortfall } = this.#deps
    const waiting = executor.state.quarantine
      .filter(({ active, why, code }) => active && why === 'host' && code === 'disk')
      .map(({ release }) => release)
    const isNew = waiting.some((release) => !this.#shortfalls.has(release))
    if (!isNew && steadyMs - this.#lastPollMs < pollIntervalMs) return
    this.#lastPollMs = steadyMs
    const before = this.#shortfalls
    const shortfalls = new Map<string, string>()
    for (const release of waiting) {
      const text = await describeShortfall(release)
      if (text !== '') shortfalls.set(release, text)
      else if (before.has(release)) await executor.step({ tag: 'retry', release, isRepaired: true })
    }
    this.#shortfalls = shortfalls
  }
}
