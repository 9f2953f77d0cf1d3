/**
 * A node works like a Kubernetes controller: it keeps comparing what should run with what does run,
 * and takes the next step to close the gap. Two parts share that work.
 *
 * - `RolloutController` asks the pure function `decide` what the node should do now. One such pass
 *   is a "reconcile".
 * - `CutoverExecutor` does it, by feeding events to the state machine of an upgrade.
 *
 * Both run their steps on one queue, so no two steps overlap. All I/O is passed in, which lets
 * tests and the simulator run a node on a virtual clock.
 */
import type { NodeFigures, NodeGroup, NodePace } from '../../core/records/node-pace.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { orNull, OtaError } from '../../core/base/errors.ts'
import { Resource, inBackground } from '../../core/base/resource.ts'
import { awaitsNewSettings } from '../../core/cutover/edges/new-settings.ts'
import { EvidenceStore } from '../../net/replica/evidence-store.ts'
import { Replication, trackAuthority } from '../../net/replica/replication.ts'
import type { VoteChoice } from '../../core/rollout/approval/votes.ts'
import type { AuthorityCheckInput } from '../../core/rollout/approval/authority-checks.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { narrowToCurrent } from '../../core/rollout/outcome/in-service.ts'
import { resolveRelease } from '../../core/trust/queries/resolve-release.ts'
import { MINUTE } from '../../core/base/units.ts'
import { EraController } from './eras/era-controller.ts'
import {
  clearQuarantine,
  removePrevious,
  restartLateInstall,
  rollBack,
  keepStuckRelease,
  applyRelease,
  type RollbackOptions,
  type RollbackResult,
  type ApplyResult
} from './operator/cutover-commands.ts'
import { findStartDelay } from './operator/start-delay.ts'
import { evaluateGuards, type GuardResult } from './release-guards.ts'
import { CutoverExecutor } from './cutover-executor.ts'
import { RolloutController } from './rollout-controller.ts'
import { OperatorSettings } from './operator/operator-settings.ts'
import { AlarmMonitor } from './alarm-monitor.ts'
import type { NodeOptions, NodeDeps, NodePorts } from './dependencies.ts'
import { FailStopQueue } from './fail-stop-queue.ts'
import { StopController } from './stop-guard/stop-controller.ts'
import { NodeTime } from './node-time.ts'
import { FaultMonitor, findingFault, regressionFault } from './views/fault-monitor.ts'
import type { NodeSnapshot } from './views/snapshot.ts'
import { buildStatus, withProbeFault } from './views/status.ts'
import { EventPublisher, type Listener } from './event-publisher.ts'
import type { StatusView, WhyView } from './views/views.ts'
import { explainRelease } from './views/why.ts'
import type { HoldOptions, ApplyOptions } from './operator/overrides.ts'
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import { variablesFault } from './variables-controller.ts'

/** The release a command referred to, and whether the command changed anything. */
interface ChangeResult {
  readonly release: string | null
  readonly changed: boolean
}

/** Lets the app and the network start first. */
const integrityDelayMs = MINUTE
const defaultApplyOptions: ApplyOptions = { now: false, skipWindow: false }

/**
 * Connects the rollout controller to the cutover executor, and routes network input and operator
 * commands to them.
 */
export class Node extends Resource {
  readonly #ports: NodePorts
  readonly #services: NodeDeps
  readonly #options: NodeOptions
  readonly #queue: FailStopQueue
  readonly #events: EventPublisher
  readonly #alarms: AlarmMonitor
  readonly #faults: FaultMonitor
  readonly #executor: CutoverExecutor
  readonly #controller: RolloutController
  readonly #operator: OperatorSettings
  readonly #eras: EraController
  readonly #time: NodeTime
  readonly #stops: StopController | null
  #evidence: EvidenceStore | null = null

  /** `onFatal` receives errors that require the process to exit. The next start recovers. */
  constructor(
    ports: NodePorts,
    services: NodeDeps,
    options: NodeOptions,
    onFatal: (error: unknown) => void
  ) {
    super()
    this.#ports = ports
    this.#services = services
    this.#options = options
    const queue = (this.#queue = new FailStopQueue(onFatal))
    const events = (this.#events = new EventPublisher(ports.log))
    const time = (this.#time = new NodeTime(ports, {
      services,
      queue,
      onJump: async (shift) => await this.#controller.shiftTimes(shift)
    }))
    const faults = (this.#faults = new FaultMonitor({
      clock: ports.clock,
      authority: services.authority,
      channel: options.channel,
      state: () => this.#executor.state
    }))
    events.onEvent((event, facts) => faults.onEvent(event, facts))
    const onChange = (): void => {
      faults.update()
      this.#controller.scheduleReconcile()
    }
    const common = { ports, services, options, queue, events, onChange }
    const alarms = (this.#alarms = new AlarmMonitor(common))
    const stops = (this.#stops = this.#createStopController())
    const executor = (this.#executor = new CutoverExecutor({
      ...common,
      stops,
      nowMs: () => time.nowMs(),
      checkRelease: (known) => this.#checkRelease(known),
      checkRestart: () => this.#controller.checkRestart(),
      mayPause: (release) => this.#controller.mayPause(release),
      onCrash: (release) => this.#controller.analysis.impact.addCrash(release),
      retriesDuringOutage: (release) => this.#controller.analysis.retriesDuringOutage(release)
    }))
    const deps = { ...common, executor }
    const operator = (this.#operator = new OperatorSettings(deps))
    const eras = (this.#eras = new EraController({ ...deps, nowMs: () => this.#dateMs() }))
    const saveEvidence = async () => await this.#evidence?.write()
    this.#controller = new RolloutController({
      ...deps,
      alarms,
      operator,
      eras,
      time,
      stops,
      saveEvidence
    })
  }

  #createStopController(): StopController | null {
    const port = this.#services.group
    if (port === undefined) return null
    return new StopController({
      port,
      ports: this.#ports,
      services: this.#services,
      options: this.#options,
      events: this.#events,
      state: () => this.#executor.state,
      appliedNow: () => this.#operator.overrides.now,
      labels: () => this.#operator.overrides.labels,
      onChange: () => this.#controller.scheduleReconcile()
    })
  }

  /** Recovers and starts the app, without using the network. */
  protected async start(): Promise<void> {
    const { disk, log } = this.#ports
    const { authority, deployer, pool } = this.#services
    this.own({
      close: async () => {
        this.#controller.close()
        this.#eras.close()
        await this.#queue.close()
        this.#stops?.close()
        await this.#controller.analysis.close()
        await this.#executor.close()
      }
    })
    // Load brakes first, because recovery may resume a handover that they should block.
    const path = `${deployer.home.path}/evidence`
    this.#evidence = await EvidenceStore.open(disk, log, { path, pool, nowMs: this.#dateMs() })
    authority.protect(() => this.#inUse())
    this.own(trackAuthority(pool, authority))
    await this.#stops?.open()
    await this.#executor.recover()
    this.#faults.update()
    this.own({ close: authority.onChange(() => this.#faults.update()) })
    await this.#queue.add(async () => await this.#time.sync())
    await this.#controller.analysis.open()
    // An era may have begun while the daemon was down.
    await this.#queue.add(async () => await this.#eras.reconcile())
  }

  /** Joins the network. The store and the gossip network must be open. */
  async attach(): Promise<void> {
    const { authority, pool, store, gossip } = this.#services
    this.own({ close: store.onAlarm(({ code, text }) => this.#events.alarm(code, text)) })
    const replication = new Replication(
      { clock: this.#ports.clock, authority, pool, store, gossip },
      {
        onChange: () => this.#controller.scheduleReconcile(),
        onFeedStatement: (feed, id) => this.#controller.onFeedStatement(feed, id),
        onFeedEvidence: ({ answer, code }) => {
          if (code !== undefined) this.#events.publish('evidence', { answer, code })
        },
        schedule: (task) => this.#queue.push(task)
      }
    )
    this.own(replication)
    this.#controller.open()
    await this.#queue.add(() => replication.ready())
    this.#controller.scheduleReconcile()
    this.#executor.open()
    const check = () => void this.#checkIntegrity().catch(inBackground)
    this.own({ close: this.#ports.clock.after(integrityDelayMs, check) })
  }

  /** Checks that the running release's files still match the signed tree. */
  async #checkIntegrity(): Promise<void> {
    const release = this.runs()
    const reason = release === null ? null : await this.#services.verify?.(release)
    if (release === null || reason !== 'tree-rule' || this.runs() !== release) return
    const text = `files of release ${release.slice(0, 8)} are not what was signed`
    this.#events.alarm('HASH_MISMATCH', text)
  }

  /** Call it before the network closes, so that no rollout waits for this node. */
  async leave(): Promise<void> {
    await this.#controller.leave()
  }

  /** The node's traffic, and the evidence that it is collecting. */
  get pace(): NodePace {
    return this.#controller.analysis.pace
  }

  get figures(): NodeFigures {
    return this.#controller.analysis.figures
  }

  get group(): NodeGroup | undefined {
    return this.#stops?.group
  }

  /** What the last decision says of the rollout. */
  get rolloutView(): RolloutView | undefined {
    return this.#controller.decision?.view
  }

  async status(): Promise<StatusView> {
    const disk = await this.#services.checkDisk?.()
    const snapshot = await this.#snapshot()
    const gen = snapshot.state.pointer?.gen
    const { gens } = this.#services.deployer.home
    const status = buildStatus({
      ...snapshot,
      stateDigest: gen === undefined ? null : await gens.digestOf(gen)
    })
    const about = snapshot.decision?.about
    const target = about ? toZ32(about) : null
    const errors = this.#controller.analysis.errorRise
    const variables = this.#controller.variables.view
    const [parts = [], clock] = [this.#services.partFaults?.(), this.#time.fault]
    const faults = {
      ...(parts.length > 0 && { parts }),
      ...(clock && { clock }),
      ...variablesFault(variables),
      ...this.#services.processFaults?.(),
      ...this.#stops?.fault,
      ...(errors && { errors }),
      ...(disk && { disk }),
      ...this.#faults.read(snapshot.authorityInput.nowMs),
      ...regressionFault(status, target),
      ...findingFault(status, target),
      ...this.#controller.analysis.fault
    }
    const outage = await this.#faults.readOutage(faults, this.#services.findServiceError)
    const { measured } = this.#controller.analysis
    const diagnosis = this.#faults.diagnose(status, faults, measured)
    const { shared } = diagnosis.diagnosis ?? {}
    if (shared) this.#controller.analysis.impact.addOutage(shared.release)
    const shown = {
      ...withProbeFault(status, parts),
      faults: { ...faults, ...outage, ...diagnosis }
    }
    return {
      ...shown,
      ...this.#faults.observe(shown, measured, () => ({
        runningMs: this.pace.timing?.runningMs ?? null,
        variablesMs: this.#controller.variables.ageMs
      })),
      ...(variables && { variables }),
      ...(this.#faults.failedWorker && { failedWorker: this.#faults.failedWorker })
    }
  }

  /** Explains why a release is not installed. An id prefix of six characters is enough. */
  async why(release: string | null): Promise<WhyView> {
    const id = release === null ? null : this.#resolveRelease(release)
    return explainRelease(await this.#snapshot(), id)
  }

  /** The current, previous and incoming releases, whose statements must not be evicted. */
  #inUse(): readonly Bytes[] {
    const { op, pointer } = this.#executor.state
    const names = [pointer?.release, pointer?.prev?.release, op?.release]
    return names.filter((name) => name !== undefined).map((name) => fromZ32(name))
  }

  /** The id of the installed release, or null. */
  runs(): string | null {
    return this.#executor.state.pointer?.release ?? null
  }

  /** Whether the app cannot run, and would be tried again with other settings. */
  awaitsNewSettings(): boolean {
    return awaitsNewSettings(this.#executor.state)
  }

  /** Subscribes to events. Returns a function that unsubscribes. */
  onEvent(listener: Listener): () => void {
    return this.#events.onEvent(listener)
  }

  /**
   * Blocks upgrades until `untilMs` or `unhold`. Returns whether anything changed. Throws `USAGE`
   * for a time in the past.
   */
  async hold({ untilMs = null, reason = '' }: Partial<HoldOptions> = {}): Promise<boolean> {
    if (untilMs !== null && untilMs <= this.#dateMs()) {
      throw new OtaError('USAGE', 'the end of a hold must be in the future')
    }
    return await this.#operator.hold({ untilMs, reason })
  }

  async unhold(): Promise<boolean> {
    return await this.#operator.unhold()
  }

  /** Allows only this release to be installed; null removes the pin. */
  async pin(release: string | null): Promise<ChangeResult> {
    const name = release === null ? null : toZ32(this.#resolveRelease(release))
    return { release: name, changed: await this.#operator.pin(name) }
  }

  /** Adds a release to the skip list, or removes it. */
  async skip(release: string, on: boolean): Promise<ChangeResult> {
    const name = toZ32(this.#resolveRelease(release, on ? [] : this.#operator.overrides.skipped))
    return { release: name, changed: await this.#operator.skip(name, on) }
  }

  /** Votes for this node's slot; a later vote replaces an earlier one. Throws as `draftVote`. */
  async vote(release: string, choice: VoteChoice, reason: string): Promise<ChangeResult> {
    const id = this.#resolveRelease(release)
    const changed = await this.#controller.vote({ release: id, choice, reason })
    return { release: toZ32(id), changed }
  }

  /** Sets labels and returns all of them. An empty value removes a label. */
  async label(labels: Readonly<Record<string, string>>): Promise<Readonly<Record<string, string>>> {
    return await this.#operator.label(labels)
  }

  /**
   * Rolls back to the previous version. Throws `ROLLBACK_REFUSED` if there is none, it does not
   * match `to`, it is below a floor, or data would be lost without `acceptLoss`.
   */
  async rollback({
    to = null,
    force = false,
    ...options
  }: RollbackOptions = {}): Promise<RollbackResult> {
    const { pointer } = this.#executor.state
    const previous = pointer?.prev?.release ?? ''
    const facts = {
      canMigrateDown:
        pointer?.prev?.back !== 'snapshot' || (await this.#services.canMigrateDown?.(pointer)),
      underAnalysis: this.#controller.analysis.releaseToRetry,
      isConverted: this.#controller.isConverted
    }
    const back = () =>
      rollBack(this.#executor, { ...options, to: to && this.#idOf(to, [previous]) }, facts)
    const isWaived = facts.isConverted && options.acceptLoss === true
    const run = isWaived ? () => this.#controller.ignoringConversion(back) : back
    return await (force ? this.overridingGuard(previous, run) : run())
  }

  /** Runs an operator's command, whose stop of the app for `release` needs no turn. */
  async overridingGuard<T>(release: string | null, command: () => Promise<T>): Promise<T> {
    this.#stops?.override(release)
    try {
      return await command()
    } finally {
      this.#stops?.override(null)
    }
  }

  /**
   * Resolves a stuck upgrade by keeping the installed release. Throws `NOTHING_TO_DO` otherwise.
   */
  async keep(): Promise<string> {
    return await keepStuckRelease(this.#executor)
  }

  /** Starts a late first install again, and throws unless it becomes healthy. False if there is none. */
  async restartLateInstall(): Promise<boolean> {
    return await restartLateInstall(this.#executor, this.#ports.clock)
  }

  /** Removes the previous version early and returns its id. Throws `NOTHING_TO_DO` or `HELD`. */
  async forget(): Promise<string> {
    return await removePrevious(this.#executor)
  }

  /** Lifts every quarantine of a release. Throws `NOTHING_TO_DO`. */
  async clear(release: string): Promise<string> {
    const quarantined = this.#executor.state.quarantine.map((entry) => entry.release)
    const name = await clearQuarantine(this.#executor, this.#idOf(release, quarantined))
    this.#controller.scheduleReconcile()
    return name
  }

  /**
   * Approves a release, so that it installs in its turn even at level `stage` or when it requires
   * consent. `now` skips the turn and `skipWindow` the maintenance window. An empty `release` means
   * the next one. Throws `USAGE`, `NOTHING_TO_DO`, or the code of a blocking condition.
   */
  async apply(release: string, options: ApplyOptions = defaultApplyOptions): Promise<ApplyResult> {
    // Take a preceding command such as `unhold` into account.
    await this.#controller.flush()
    const id =
      release === '' ? (this.#controller.decision?.about ?? null) : this.#resolveRelease(release)
    if (id === null) throw new OtaError('NOTHING_TO_DO', 'there is no release to apply')
    const parts = { queue: this.#queue, executor: this.#executor, operator: this.#operator }
    const target = { id, isNamed: release !== '' }
    const snapshot = () => this.#controller.flush().then(() => this.#snapshot())
    const result = await applyRelease({ ...parts, snapshot }, target, options)
    if (options.force === true) this.#stops?.override(result.release)
    this.#controller.scheduleReconcile()
    if (!options.now || result.waits !== null) return result
    const deps = {
      ...parts,
      clock: this.#ports.clock,
      stops: this.#stops,
      services: this.#services
    }
    return { ...result, waits: await findStartDelay(deps, result.release) }
  }

  /**
   * Call after importing these releases (z32 ids) from a file. Cancels any download backoff for
   * them and reconciles before returning.
   */
  async onImported(releases: readonly string[]): Promise<void> {
    const { op } = this.#executor.state
    const isWaiting = op?.state === 'admitted' && op.tries > 0 && releases.includes(op.release)
    if (isWaiting) await this.#executor.dispatch({ tag: 'superseded', release: op.release })
    this.#controller.onImported()
    await this.#controller.flush()
  }

  /** A shared label means one of the `preferred` ids, or else the channel's current release. */
  #resolveRelease(text: string, preferred: readonly string[] = []): Bytes {
    const { authority, pool } = this.#services
    const fleet = { trustState: authority.trustState, pool, nowMs: this.#dateMs() }
    return resolveRelease(fleet.trustState, text, (releases) => {
      const own = releases.filter(({ id }) => preferred.includes(toZ32(id)))
      return narrowToCurrent(fleet, own.length > 0 ? own : releases, this.#options.channel)
    })
  }

  /** Other text is kept: it may be the id of an installed release whose statement is gone. */
  #idOf(text: string, preferred: readonly string[]): string {
    return orNull(() => toZ32(this.#resolveRelease(text, preferred))) ?? text
  }

  #dateMs(): number {
    return this.#time.calendar.wallMs()
  }

  #authorityInput(): AuthorityCheckInput {
    const { authority, pool, gossip } = this.#services
    return {
      trustState: authority.trustState,
      pool,
      nowMs: this.#dateMs(),
      clockSkewMs: gossip.clockSkewMs(),
      platform: this.#options.platform,
      attest: this.#options.attest ?? 0
    }
  }

  /** Checks eras and release guards and, just before a handover, the operator's policy. */
  #checkRelease(known: KnownRelease): GuardResult {
    const era = this.#eras.checkRelease(toZ32(known.id))
    const { op, pointer } = this.#executor.state
    const context = { first: pointer === null, halted: this.#controller.isHalted(known.id) }
    const result = era ?? evaluateGuards(this.#authorityInput(), known, context)
    const isHandoverNext = op?.turn === 'upgrade' && op.release === toZ32(known.id)
    const blocker =
      isHandoverNext && result.tag === 'confirmed'
        ? this.#controller.handoverBlocker(known.id)
        : null
    if (blocker === null) return result
    return { tag: 'withhold', why: blocker, code: 'HELD' }
  }

  async #snapshot(): Promise<NodeSnapshot> {
    const { deployer, gossip, pool } = this.#services
    const { state, persisted } = this.#executor
    return {
      options: this.#options,
      authorityInput: this.#authorityInput(),
      state,
      persisted,
      overrides: this.#operator.overrides,
      unfit: [...this.#operator.unfit, ...this.#eras.unfit],
      isConverted: this.#controller.isConverted,
      eras: this.#eras.view,
      plannedSwitch: this.#stops?.fault.plannedSwitch,
      analysis: this.#controller.analysis.view,
      decision: this.#controller.decision,
      launcher: await deployer.view(),
      download: this.#executor.download,
      shortfalls: this.#controller.shortfalls,
      gossip,
      member: pool.memberOf(this.#options.pair.key) !== null,
      slotClashes: pool.doubledSlots(),
      reporters: (hex) => pool.reporters(hex),
      alarms: [
        // That alarm is cleared only with the next decision.
        ...this.#events.alarms.filter(
          (code) => code !== 'TAKE_BACK_FAILED' || state.op?.state === 'stuck'
        ),
        ...this.#alarms.codes,
        ...this.#time.codes,
        ...(this.#services.alarms?.() ?? []),
        ...this.#eras.codes,
        ...this.#controller.analysis.codes
      ]
    }
  }
}
