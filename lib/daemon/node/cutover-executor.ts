/**
 * Gives the pure cutover state machine its side effects, with a write-ahead log as in a database.
 * For each event, the state machine returns journal lines and commands. The lines are written to
 * disk first, and the commands run afterwards. The result of a command comes back as a new event.
 * After a crash, the journal shows which commands to repeat.
 */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Command } from '../../core/cutover/commands.ts'
import { isRestartOp } from '../../core/cutover/edges/operation.ts'
import type { Step } from '../../core/cutover/step-builder.ts'
import { loggedTag, type Event } from '../../core/cutover/events.ts'
import type { CutoverState, Op } from '../../core/cutover/state.ts'
import { beginsOverlap } from '../../core/cutover/edges/own-files.ts'
import { step } from '../../core/cutover/state-machine.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { resumeNumber } from '../../core/trust/queries/release-permission.ts'
import { alarmCode, alarmText, type EventPublisher } from './event-publisher.ts'
import { unknownReleaseResult, type GuardResult } from './release-guards.ts'
import type { NodeOptions, NodeDeps, NodePorts } from './dependencies.ts'
import type { FailStopQueue } from './fail-stop-queue.ts'
import { changedNotes, readPersistedState } from './journal-notes.ts'
import { afterStep, type PersistedState } from './persisted-state.ts'
import { ReleaseFetcher, type DownloadState } from './release-fetcher.ts'
import { mapTimes, type TimeMap } from '../../core/base/map-times.ts'
import { shiftCutoverTimes } from '../../core/cutover/shift-times.ts'
import { findArtifact } from '../../core/records/authority/platforms.ts'
import { rolloutsOf } from '../../core/evidence/rollouts.ts'
import type { PlanRules } from '../../core/evidence/modes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { isPreparingHandover } from '../../core/cutover/edges/pre-install-check.ts'
import { plannedStop } from '../../core/cutover/guard/app-state.ts'
import { stopRequest } from '../../core/cutover/guard/stop-request.ts'
import { overrideText } from '../../core/cutover/guard/wait-text.ts'
import type { StopController } from './stop-guard/stop-controller.ts'

/**
 * An operator's command asks the stop guard (which limits how many nodes of a cluster stop at once) every
 * `everyMs`. It fails after `turnMs` while other nodes go first, and after `totalMs` in any other wait.
 */
const commandWait = { totalMs: 8 * SECOND, turnMs: 45 * SECOND, everyMs: SECOND / 4 }
const rollbackPostponementMs = SECOND

export interface CutoverExecutorDeps {
  readonly ports: NodePorts
  readonly services: Pick<
    NodeDeps,
    | 'authority'
    | 'deployer'
    | 'store'
    | 'builder'
    | 'homes'
    | 'mustStopFirst'
    | 'needsReleaseCommand'
    | 'findOwnFiles'
  >
  readonly options: Pick<NodeOptions, 'platform'>
  readonly queue: FailStopQueue
  readonly events: EventPublisher
  readonly nowMs: () => number
  /** Evaluates whether a release may proceed. */
  readonly checkRelease: (known: KnownRelease) => GuardResult
  /** Evaluates whether a baseline restart may proceed. */
  readonly checkRestart: () => GuardResult
  /** Whether downtime may exceed the release's limit. */
  readonly mayPause: (release: Bytes) => boolean
  /** Whether the release has served here, and is started again while an outage may go on. */
  readonly retriesDuringOutage: (release: string) => boolean
  /** The main process of a release has exited, although nobody has stopped it. */
  readonly onCrash?: (release: string) => void
  /** Null if nothing limits when the app may stop. */
  readonly stops: Pick<StopController, 'recover' | 'whenPermitted' | 'wait' | 'yieldsTurn'> | null
  /** Called after each step, to trigger a new rollout decision. */
  readonly onChange: () => void
}

/**
 * Holds the cutover state, and sends each step's commands to the deployer or the release fetcher.
 */
export class CutoverExecutor {
  /** The last crash of a serving web process that neither the machine nor a service explains. The time is steady. */
  lastCrash: { readonly release: string; readonly atMs: number } | null = null
  readonly #deps: CutoverExecutorDeps
  readonly #fetcher: ReleaseFetcher
  #state: CutoverState
  #persisted: PersistedState
  /** The op whose handover the stop guard has refused. */
  #refusedOp: number | null = null
  #handover: { readonly sinceMs: number | null; readonly lastMs: number | null } = {
    sinceMs: null,
    lastMs: null
  }

  constructor(deps: CutoverExecutorDeps) {
    this.#deps = deps
    const { ports, services } = deps
    this.#state = services.deployer.recovered.state
    this.#persisted = readPersistedState(services.deployer.notes)
    this.#fetcher = new ReleaseFetcher({
      ...ports,
      store: services.store,
      builder: services.builder ?? null,
      deployer: services.deployer,
      homes: services.homes ?? [],
      emit: (event) => this.push(event),
      publish: (event, facts) => deps.events.publish(event, facts),
      knownArtifacts: () => this.#knownArtifacts(),
      isFetching: (op) => this.#state.op?.op === op && this.#state.op.state === 'admitted',
      find: (name) => this.#find(name),
      checkRelease: (name) => this.#checkRelease(name)
    })
  }

  get state(): CutoverState {
    return this.#state
  }

  get persisted(): PersistedState {
    return this.#persisted
  }

  get download(): DownloadState {
    return this.#fetcher.download
  }

  /** How long the last handover took until the new version served. Only estimates use it. */
  get handoverMs(): number | null {
    return this.#handover.lastMs
  }

  /** Executes the recovery step, then handles host events, including any buffered meanwhile. */
  async recover(): Promise<void> {
    const { queue, services, stops, nowMs } = this.#deps
    const { deployer } = services
    await queue.add(async () => {
      const state = { ...deployer.recovered.state, migration: this.#persisted.migration }
      await this.#execute({ ...deployer.recovered, state }, nowMs())
      // The node's reports go by the age of its upgrade, which is the time that the release has served.
      const later = (ms: number): number => Math.min(ms + state.trialGapMs, Math.max(ms, nowMs()))
      const { ownUpgrade } = this.#persisted
      if (state.trialGapMs > 0 && ownUpgrade?.release === state.pointer?.release)
        await this.persist({
          ...this.#persisted,
          ownUpgrade: mapTimes(ownUpgrade, later, ['startedMs'])
        })
      await stops?.recover(this)
    })
    deployer.onEvent((event) => this.push(event))
  }

  /** Starts fetching and seeding. Call it once the store is open. */
  open(): void {
    this.#fetcher.open()
    const { pointer } = this.#state
    // The trees share files, so an edit can damage the previous release too.
    for (const pair of [pointer?.prev, pointer]) if (pair) this.#fetcher.seed(pair.release)
  }

  async close(): Promise<void> {
    await this.#fetcher.close()
  }

  push(event: Event): void {
    this.#deps.queue.push(async () => {
      await this.step(event)
    })
  }

  /**
   * Queues an event and waits for it. Returns false if the state machine ignored it. Throws `HELD`
   * if it would stop the app, and the stop guard does not permit that within seconds.
   */
  async dispatch(event: Event): Promise<boolean> {
    const { queue, ports, stops } = this.#deps
    // A member that has just restarted counts as available only after a while.
    const limitMs = (): number =>
      (stops?.wait?.cause ?? 'turn') === 'turn' ? commandWait.turnMs : commandWait.totalMs
    const startMs = ports.clock.steadyMs()
    while (ports.clock.steadyMs() - startMs <= limitMs()) {
      const result = await queue.add(async () => await this.#tryStep(event))
      if (result !== 'refused') return result === 'taken'
      await sleep(ports.clock, commandWait.everyMs)
    }
    const text = `handover.maxUnavailable forbids a stop now: waiting for ${stops?.wait?.text ?? 'answers'}`
    throw new OtaError('HELD', text, { hint: `the app keeps running; ${overrideText('rollback')}` })
  }

  /** Returns false if the event had no effect. Must run on the queue. */
  async step(event: Event): Promise<boolean> {
    return (await this.#tryStep(event)) === 'taken'
  }

  /**
   * Asks again for a handover that the stop guard has refused, or gives up the turn if the wait is
   * for a repair or a busy machine. Must run on the queue.
   */
  async retryHandover(): Promise<void> {
    const { op } = this.#state
    const isRefused = op?.op === this.#refusedOp && isPreparingHandover(op)
    this.#refusedOp = null
    if (!isRefused) return
    if (this.#deps.stops?.yieldsTurn === true)
      await this.step({ tag: 'withhold', release: op.release })
    else this.#confirm(op, { isRepeated: true })
  }

  /** Every planned stop of the app passes here. A step that the guard refuses is discarded. */
  async #tryStep(event: Event, isRepeated = false): Promise<'taken' | 'ignored' | 'refused'> {
    const { ports, stops, services } = this.#deps
    const nowMs = this.#deps.nowMs()
    const next = step(this.#state, event, nowMs)
    const overlapping = beginsOverlap(this.#state, next.state)
    if (overlapping !== null && services.findOwnFiles !== undefined && !isRepeated) {
      const found = await services.findOwnFiles(overlapping)
      if (found !== null && (await this.step(found))) return await this.#tryStep(event, true)
    }
    if (next.ignored) {
      ports.log('ignored', { event: loggedTag(event), state: this.#state.op?.state ?? 'idle' })
      return 'ignored'
    }
    this.#noteCrash(event)
    const execute = async (): Promise<void> => await this.#execute(next, nowMs)
    const release = plannedStop(this.#state, event, next.state)
    const request = stopRequest(this.#state, event, next.state)
    if ((release === null && request === null) || stops === null) await execute()
    else if (!(await stops.whenPermitted({ release, request, event }, execute))) {
      this.#postpone(event, nowMs)
      return 'refused'
    }
    return 'taken'
  }

  #noteCrash(event: Event): void {
    if (event.tag !== 'exited' || event.isPlanned) return
    const slot = this.#state.slots[event.slot]
    if (slot && slot.status !== 'ending') this.#deps.onCrash?.(slot.release)
    if (event.slot !== this.#state.routed) return
    if (slot?.status !== 'healthy' || event.loggedConnectionError) return
    if (event.fault === undefined || event.fault === 'slow-host')
      this.lastCrash = { release: slot.release, atMs: this.#deps.ports.clock.steadyMs() }
  }

  /**
   * Arranges to repeat a refused stop. New settings, the analysis and a pending failure repeat theirs
   * themselves.
   */
  #postpone(event: Event, nowMs: number): void {
    const { scheduledRollback: due } = this.#state
    if (event.tag === 'confirmed') this.#refusedOp = event.op
    if (event.tag !== 'tick' || due === null) return
    // Not journaled: a new daemon finds the rollback due, and asks again.
    const scheduledRollback = { ...due, atMs: nowMs + rollbackPostponementMs }
    this.#state = { ...this.#state, scheduledRollback }
  }

  /** Persists state as journal notes. Must run on the queue. */
  async persist(after: PersistedState): Promise<void> {
    for (const [key, text] of changedNotes(this.#persisted, after)) {
      await this.#deps.services.deployer.note(key, text)
    }
    this.#persisted = after
  }

  /** Shifts all stored times and journals them together with `note`. Must run on the queue. */
  async shiftTimes(shift: TimeMap, note: readonly [key: string, text: string]): Promise<void> {
    const { state, lines } = shiftCutoverTimes(this.#state, shift)
    const before = this.#persisted
    this.#state = state
    this.#persisted = {
      ...before,
      ownUpgrade: mapTimes(before.ownUpgrade, shift, ['startedMs']),
      restarted: mapTimes(before.restarted, shift, ['atMs'])
    }
    if (state.fault !== null) return
    const notes = [...changedNotes(before, this.#persisted), note]
    await this.#deps.services.deployer.append(lines, state, notes)
  }

  /** Journals a step, then executes its idempotent commands. */
  async #execute(next: Step, nowMs: number): Promise<void> {
    const { services, events, onChange } = this.#deps
    const { deployer, authority } = services
    const { trustState } = authority
    const resumeOf = (release: string) => resumeNumber(trustState, fromZ32(release))
    const isEarly = (release: string) => this.#rulesOf(release)?.hasStages === false
    const after = afterStep(this.#persisted, next, { ms: nowMs, resumeOf, isEarly })
    // A single write: a crash between the two would leave a canary that never reports.
    await deployer.append(next.lines, next.state, changedNotes(this.#persisted, after))
    this.#logDecisions(next)
    this.#timeHandover(next.state.op)
    this.#state = next.state
    this.#persisted = after
    for (const line of next.lines) {
      if (line.tag === 'edge') {
        events.publish('edge', { edge: line.edge, state: line.state, release: line.release })
      }
    }
    for (const command of next.commands) {
      if (!deployer.perform(command)) this.#perform(command)
      if (command.tag === 'prepare') this.#fetcher.seed(command.release)
      if (command.tag === 'gc') await this.#pruneCores(command.keep)
    }
    onChange()
  }

  #timeHandover(op: Op | null): void {
    const nowMs = this.#deps.ports.clock.steadyMs()
    const { sinceMs, lastMs } = this.#handover
    const hasEnded = sinceMs !== null && op?.state === 'trial'
    this.#handover = {
      sinceMs: op?.state === 'cutover' ? (sinceMs ?? nowMs) : null,
      lastMs: hasEnded ? Math.round(nowMs - sinceMs) : lastMs
    }
  }

  /**
   * Logs the rules of `core/blame/` that decided. A rule that repeats, as at each exit in an outage, is
   * logged once.
   */
  #logDecisions({ decisions }: Step): void {
    let last = this.#state.lastDecision
    for (const decision of decisions) {
      const { release, row } = decision
      if (last?.row !== row || last.release !== release) {
        const { name, action, explanation: text } = row
        this.#deps.ports.log('blame', { release, row: name, action, text })
      }
      last = decision
    }
  }

  /** Executes the commands that the deployer does not handle. */
  #perform(command: Command): void {
    const { events } = this.#deps
    const { tag } = command
    if (tag === 'fetch') this.#fetcher.fetch(command.op, command.release)
    else if (tag === 'confirm') this.#confirm(command)
    else if (tag === 'report') {
      const { release, result, why, reason, again } = command
      events.publish(again ? 'restarted' : 'report', { release, result, why, reason })
    } else if (tag === 'alarm') events.alarm(alarmCode(command), alarmText(command))
  }

  #confirm({ op, release }: Pick<Op, 'op' | 'release'>, { isRepeated = false } = {}): void {
    const { op: current } = this.#state
    const isRestart = current !== null && isRestartOp(current)
    const result = isRestart ? this.#deps.checkRestart() : this.#checkRelease(release, isRepeated)
    if (result.tag === 'confirmed') {
      const mayPause = this.#deps.mayPause(fromZ32(release))
      this.#deps.queue.push(async () => {
        const { services } = this.#deps
        const mustStopFirst = (await services.mustStopFirst?.()) === true
        // Its command has succeeded here, and would now fail because of the outage.
        const isInOutage = this.#deps.retriesDuringOutage(release)
        const needsReleaseCommand =
          !isInOutage && (await services.needsReleaseCommand?.(op, release)) === true
        const rules = this.#rulesOf(release)
        // A shadow run can show nothing new about a release that has already served here.
        const isRetry = rules?.shadowsEarly === true && release in this.#persisted.attempts
        const skipsChecks = isRetry || isInOutage || rules?.isImmediate === true
        const facts = { mayPause, mustStopFirst, needsReleaseCommand, skipsChecks }
        await this.step({ tag: 'confirmed', op, ...facts })
      })
    } else if (result.tag === 'withhold') this.push({ tag: 'withhold', release })
    else this.push({ tag: 'halted', release, why: result.why })
  }

  #rulesOf(release: string): PlanRules | undefined {
    const { trustState } = this.#deps.services.authority
    return rolloutsOf(trustState).get(toHex(fromZ32(release)))?.rules
  }

  #checkRelease(release: string, isRepeated = false): GuardResult {
    const known = findStoredRelease(this.#deps.services.authority.trustState, fromZ32(release))
    const result = known === null ? unknownReleaseResult : this.#deps.checkRelease(known)
    const why = 'why' in result ? result.why : ''
    if (!isRepeated || result.tag !== 'confirmed')
      this.#deps.events.publish('guards', { release, verdict: result.tag, why })
    return result
  }

  /** Frees the cores of all releases except `keep`. */
  async #pruneCores(keep: readonly string[]): Promise<void> {
    const { cores } = this.#persisted
    const removed = cores.filter((release) => !keep.includes(release))
    const remaining = [...new Set([...cores.filter((release) => keep.includes(release)), ...keep])]
    if (remaining.join() !== cores.join())
      await this.persist({ ...this.#persisted, cores: remaining })
    this.#fetcher.drop(removed, keep)
  }

  #find(name: string) {
    const known = findStoredRelease(this.#deps.services.authority.trustState, fromZ32(name))
    const artifact = known === null ? null : this.#platformArtifact(known)
    return known === null || artifact === null ? null : { known, artifact }
  }

  #platformArtifact({ body }: KnownRelease): Artifact | null {
    return findArtifact(body.artifacts, this.#deps.options.platform)
  }

  #knownArtifacts(): readonly Artifact[] {
    const { held } = this.#deps.services.authority.trustState
    return [...held.values()].flatMap(({ parsed }) => {
      const artifact = parsed.tag === 'release' ? this.#platformArtifact(parsed.known) : null
      return artifact === null ? [] : [artifact]
    })
  }
}
