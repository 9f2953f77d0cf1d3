/**
 * Keeps too many members (nodes) of a cluster, or group, from stopping their app at once. Before a planned
 * stop, it asks the operator's hook and the other members, and gives the answers to `decideStop`. A refused
 * caller repeats its request until it is permitted, and the group is polled for as long as that goes on. The
 * limit is a release's `handover.maxUnavailable`, and the roster is the list of members.
 */
import { fromHex, toHex } from '../../../core/base/bytes.ts'
import { attempt, isOtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { isPreparingHandover } from '../../../core/cutover/edges/pre-install-check.ts'
import type { Event } from '../../../core/cutover/events.ts'
import { appState, mainProcessState, stopsApp } from '../../../core/cutover/guard/app-state.ts'
import type { GroupView } from '../../../core/cutover/guard/group-view.ts'
import { stopRule, type StopCause, type StopRule } from '../../../core/cutover/guard/outage.ts'
import { decideStop, nextGuardStep, type StopWait } from '../../../core/cutover/guard/stop-guard.ts'
import type { StopRequest } from '../../../core/cutover/guard/stop-request.ts'
import { busyText, describeStopWait, overrideText } from '../../../core/cutover/guard/wait-text.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { isFailing } from '../../../core/cutover/guard/member-failure.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import { graceMs } from '../../../core/problems/facts.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import { awaitedMembersMax } from '../../../core/records/status-report.ts'
import type { GroupRequest, RequestPurpose } from '../../../core/records/frames/group.ts'
import type { NodeFacts } from '../../../core/rollout/state/input.ts'
import { hasIndependentOperators } from '../../../core/trust/state/quorum.ts'
import { fromZ32, toShortZ32 } from '../../../core/trust/z32.ts'
import type { NodeDeps, NodeOptions, NodePorts } from '../dependencies.ts'
import type { EventPublisher } from '../event-publisher.ts'
import { BeforeHook } from './before-hook.ts'
import { GroupInquirer, nameIn, type OwnState } from './group-inquirer.ts'
import type { GroupPort, StopLimit } from './group-port.ts'
import { GroupWatch } from './group-watch.ts'
import { OutageMonitor, type OutageExecutor } from './outage-monitor.ts'
import { Roster } from './roster.ts'
import { StopCauses } from './stop-causes.ts'
import type { NodeGroup } from '../../../core/records/node-pace.ts'
import { CanaryWatch } from './canary-watch.ts'
import { HealthTimer } from './health-timer.ts'
import { WorkWatch } from './work-watch.ts'
import { idleRank } from '../../../core/cutover/guard/progress.ts'

const times = {
  /** Between requests: at first, and once the wait is for a repair. */
  askMs: 2 * SECOND,
  slowAskMs: 4 * SECOND,
  /** After waiting this long for members that are down, the node lets others go first. */
  lastingMs: 30 * SECOND,
  /** A member lists a problem after this time without any peer. */
  isolatedMs: 30 * SECOND,
  /** Between attempts to learn the groups of members that have not stated theirs. */
  introduceMs: 10 * MINUTE
}

interface StopControllerDeps {
  readonly ports: NodePorts
  readonly services: Pick<NodeDeps, 'authority' | 'pool' | 'gossip' | 'deployer'>
  readonly options: Pick<NodeOptions, 'network' | 'pair' | 'channel' | 'membership'>
  readonly port: GroupPort
  readonly events: Pick<EventPublisher, 'publish'>
  readonly state: () => CutoverState
  readonly labels: () => Readonly<Record<string, string>>
  /** The releases of `apply --now`. */
  readonly appliedNow: () => readonly string[]
  /** Asks for a reconcile, in which a stop that is still wanted is requested again. */
  readonly onChange: () => void
}

interface StopWaitView extends StopWait {
  readonly forMs: number
  /** Completes "waiting for". */
  readonly text: string
}

interface Stop {
  /** The release for which the app stops. Null if the next process overlaps, so that no member cares. */
  readonly release: string | null
  readonly event: Event
  /** Null if the operator's hook has no say. */
  readonly request: StopRequest | null
}

interface Want {
  readonly purpose: RequestPurpose
  readonly cause: StopCause
  readonly limit: StopLimit | null
  /** The requests sent since the stop was last asked for. */
  unrenewed: number
}

export class StopController {
  readonly canary: CanaryWatch
  readonly work: WorkWatch
  readonly #deps: StopControllerDeps
  readonly #roster: Roster
  readonly #inquirer: GroupInquirer
  readonly #watch: GroupWatch
  readonly #causes: StopCauses
  readonly #monitor: OutageMonitor
  readonly #hook: BeforeHook
  readonly #health: HealthTimer
  readonly #limits = new Map<string, StopLimit | null>()
  /** The limit of the installed or incoming release, under which the roster is kept. */
  #limit: StopLimit | null = null
  #want: Want | null = null
  /** From a permit until the cutover state shows the stop. */
  #isStopping = false
  #unavailableSinceMs: number | null = null
  #awaitedUntilMs = -Infinity
  /** Since when a member of a group has had no peer. */
  #isolatedSinceMs: number | null = null
  #introduced = { about: '', atMs: -Infinity }
  #logged = ''
  #cancelTimer = noop
  #cancelGather = noop

  constructor(deps: StopControllerDeps) {
    const { ports, services, port, options, labels } = deps
    this.#deps = deps
    this.#roster = new Roster(deps)
    this.#hook = new BeforeHook(port.hook, ports.clock, {
      isAppFailing: () => appState(deps.state()) === 'failing',
      onChange: deps.onChange,
      onBusy: () =>
        deps.events.publish('stop-waits', {
          cause: 'busy',
          text: `the app keeps running; ${busyText}`
        })
    })
    const asking = {
      clock: ports.clock,
      pool: services.pool,
      roster: this.#roster,
      port,
      options,
      labels,
      own: () => this.#ownState(),
      onAnswer: () => this.#decide() === null && deps.onChange(),
      onRequest: (request: GroupRequest) => this.#onRequest(request)
    }
    this.#inquirer = new GroupInquirer(asking)
    this.#inquirer.serve()
    const inquirer = new GroupInquirer({ ...asking, onAnswer: noop })
    this.#watch = new GroupWatch({ ...asking, inquirer, onChange: deps.onChange })
    const { clock } = ports
    this.#causes = new StopCauses({ ...deps, ...options, clock, authority: services.authority })
    this.#monitor = new OutageMonitor({
      clock,
      state: deps.state,
      causes: this.#causes,
      view: (isNeeded) => (isNeeded ? this.watchGroup() : this.#watch.view),
      hasFailedProbe: () => port.hasFailedProbe(),
      missesMember: () => this.canary.missesMember,
      isOverdue: () => idleRank(this.work.state) > 0,
      hasStalledMember: () => this.#watch.stalled.length > 0,
      sharesCrash: () => this.work.crashes.shared,
      wasDelayedByHook: (release) => this.#hook.hasHeld(release),
      hasHook: () => port.hook?.isAskedWhileFailing === true
    })
    this.#health = new HealthTimer(ports.clock, deps.state, port)
    this.work = new WorkWatch({
      ...deps,
      limit: () => this.#limit,
      healthyForMs: () => this.#health.read(),
      survey: (limit, receive) => this.#inquirer.survey(limit, receive)
    })
    this.canary = new CanaryWatch({
      ...deps,
      hasCrashed: (key) => port.hasCrashed?.(fromHex(key)) === true,
      workOf: (key) => (key === null ? this.work.state : this.#watch.workOf(key)),
      isFix: (release) => this.#causes.isFix(release),
      isInTrouble: () => this.#fails || this.work.crashes.own || idleRank(this.work.state) > 0,
      watchGroup: () => this.watchGroup(),
      isSettling: () => this.#health.isSettling(this.#limit),
      nameOf: (key) => this.#nameOf(key)
    })
  }

  async open(): Promise<void> {
    await this.#roster.open()
  }

  close(): void {
    this.#hook.close()
    this.#watch.close()
    this.#end()
  }

  /**
   * The health of the other members. Call it at every reconcile for as long as that matters. Null
   * without `maxUnavailable`, and until the members have had time to answer.
   */
  watchGroup(): GroupView | null {
    if (this.#limit === null) return null
    this.#watch.renew(this.#limit)
    return this.#watch.view
  }

  /** Undefined without `maxUnavailable`, and until the members are known. */
  get group(): NodeGroup | undefined {
    if (this.#limit === null || !this.#roster.isKnown) return undefined
    const name = this.#inquirer.groupUnder(this.#limit)
    const members = this.#roster.mayBeIn(name).length + 1
    return { id: name.group ?? '', members, maxUnavailable: this.#limit.maxUnavailable }
  }

  /** What the node waits for, unless it has only just asked. */
  get wait(): StopWaitView | null {
    const wait = this.#decide()
    const { inquiry } = this.#inquirer
    if (wait === null || inquiry === null || wait.cause === 'asking') return null
    const forMs = this.#deps.ports.clock.steadyMs() - (this.#unavailableSinceMs ?? inquiry.sinceMs)
    return { ...wait, forMs, text: describeStopWait(wait, (key) => this.#nameOf(key)) }
  }

  /** Whether the wait has long been for members that are down, so that others should go first. */
  get isBlocked(): boolean {
    const sinceMs = this.#unavailableSinceMs ?? Infinity
    return this.#deps.ports.clock.steadyMs() >= sinceMs + times.lastingMs
  }

  /** Whether the wait may last, so that the node should leave its turn to another. */
  get yieldsTurn(): boolean {
    return this.isBlocked || this.#hook.busy?.isLasting === true
  }

  /** Call it before the app's first event, which may precede the network. Must run on the queue. */
  async recover(executor: OutageExecutor): Promise<void> {
    if ((await this.#limitFor(null)) !== null) await this.#monitor.shareFacts(executor)
  }

  /** Keeps the roster while a release sets a limit. Must run on the queue. */
  async reconcile(): Promise<void> {
    const { ports, services, state } = this.#deps
    const { op } = state()
    this.#roster.noteSync()
    this.#health.read()
    this.#limit = await this.#limitFor(op !== null && op.handover !== null ? op.release : null)
    const isIsolated = (this.group?.members ?? 0) > 1 && services.gossip.peers().length === 0
    this.#isolatedSinceMs = isIsolated ? (this.#isolatedSinceMs ?? ports.clock.steadyMs()) : null
    if (this.#limit === null) return
    await this.#roster.update()
    this.#introduce(this.#limit)
  }

  /** Applies the group's health to a failure of the app. Must run on the queue, after `reconcile`. */
  async followOutage(executor: OutageExecutor, nowMs: number): Promise<void> {
    await this.work.reconcile(executor.persisted, Boolean(this.#hook.plannedSwitch))
    await (this.#limit === null
      ? this.#monitor.leave(executor)
      : this.#monitor.reconcile(executor, nowMs))
  }

  /** Lets the next stop that starts `release` go ahead without a turn. Null withdraws that. */
  override(release: string | null): void {
    this.#causes.override(release)
    if (release !== null) this.#end()
  }

  /**
   * Runs `stop`, which replaces the app, if the guard allows that now. Otherwise
   * returns false, and must be called again within seconds. Must run on the queue.
   */
  async whenPermitted(
    { release, event, request }: Stop,
    stop: () => Promise<void>
  ): Promise<boolean> {
    const limit = release === null ? null : await this.#limitFor(release)
    if (limit !== null) await this.#roster.update()
    const cause = release === null ? null : this.#causes.ofEvent(this.#deps.state(), event, release)
    const hook = this.#hook.stateFor(request)
    const next = nextGuardStep(
      { app: appState(this.#deps.state()), hook, isBinding: this.#hook.binds(request) },
      () => cause === null || this.#request({ purpose: 'stop', limit, cause }) === null
    )
    if (next === 'ask-hook' || next === 'wait-for-hook') this.#end()
    if (next === 'ask-hook' && request !== null) this.#hook.ask(request)
    if (next === 'wait-for-hook' && hook === 'busy' && request?.reason === 'restart')
      this.#deps.port.onBlocked(`the node is ${busyText}`)
    if (next !== 'stop') return false
    this.#hook.onStop()
    if (cause === 'forced') this.override(null)
    const { inquiry } = this.#inquirer
    // Nothing is awaited between the decision and this, so no answer can go out in between.
    this.#isStopping = release !== null
    this.#end()
    try {
      if (limit !== null && request?.reason === 'upgrade')
        await this.canary.begin(request.release, inquiry)
      await stop()
    } finally {
      this.#isStopping = false
    }
    return true
  }

  get fault(): NodeFaults {
    const { plannedSwitch } = this.#hook
    const isIncoming = plannedSwitch?.release === this.#deps.state().op?.release
    const isolatedMs = this.#deps.ports.clock.steadyMs() - (this.#isolatedSinceMs ?? Infinity)
    return {
      ...this.#waitFault(),
      ...this.canary.fault,
      ...this.work.fault,
      ...(isIncoming && plannedSwitch && { plannedSwitch }),
      ...(isolatedMs >= times.isolatedMs && { isolated: { forMs: Math.round(isolatedMs) } })
    }
  }

  /** A wait for other members' turns is no fault, unless it takes unusually long. */
  #waitFault(): Pick<NodeFaults, 'waiting'> {
    const [wait, busy] = [this.wait, this.#hook.busy]
    if (busy !== null && wait?.cause !== 'unavailable') {
      const cause = busy.isStuck ? 'long-busy' : 'busy'
      return { waiting: { cause, forMs: Math.round(busy.forMs), members: [] } }
    }
    if (wait === null || (wait.cause === 'turn' && wait.forMs < graceMs)) return {}
    const members = wait.members
      .slice(0, awaitedMembersMax)
      .map(({ key, state }) => ({ key: toShortZ32(fromHex(key)), state }))
    return { waiting: { cause: wait.cause, forMs: Math.round(wait.forMs), members } }
  }

  /** The facts for a rollout decision. */
  get facts(): Partial<NodeFacts> {
    const isAwaited = this.#deps.ports.clock.steadyMs() < this.#awaitedUntilMs
    const isGroupBlocked = isAwaited || this.isBlocked
    const [{ facts }, { state: work, isStandstill }] = [this.#monitor, this.work]
    return {
      isGroupBlocked,
      hasGroup: this.#limit !== null,
      canaryVerdict: this.canary.verdict,
      healthyForMs: this.#health.read(),
      ...facts,
      ...(work === 'late' && { blocksGroup: facts.isGroupDown === true }),
      ...(work === 'stalled' && { blocksGroup: isAwaited || isStandstill }),
      ...(this.#fails && { blocksGroup: isAwaited || facts.isGroupDown === true }),
      ...this.#stopWait()
    }
  }

  get #fails(): boolean {
    const state = this.#deps.state()
    return appState(state) === 'failing' || isFailing(versionHealth(state).status)
  }

  #stopWait(): Pick<NodeFacts, 'stopWait'> {
    const { op } = this.#deps.state()
    if (op !== null && this.#hook.busy !== null)
      return {
        stopWait: { release: fromZ32(op.release), text: busyText, isLasting: this.yieldsTurn }
      }
    if (op === null || !stopsApp(op)) return {}
    const isStaged = op.state === 'waiting' && op.turn === 'no'
    const text = isStaged ? this.#turnBlock() : isPreparingHandover(op) ? this.wait?.text : null
    if (!text) return {}
    const isLasting = this.isBlocked
    return { stopWait: { release: fromZ32(op.release), text: `waiting for ${text}`, isLasting } }
  }

  /**
   * Asks the group, without reserving a stop, whether the app could stop now. A node that has found members
   * down keeps asking after another node has taken its turn, so that its status keeps naming them.
   */
  probe({ isTurn }: { readonly isTurn: boolean }): void {
    if (this.#hook.busy !== null) return this.#hook.askAgain(this.#deps.state().op?.op, { isTurn })
    if (!isTurn && this.#unavailableSinceMs === null) return
    const cause = this.#causes.ofUpgrade(this.#deps.state())
    const isStopWanted = this.#want?.purpose === 'stop' && this.#want.unrenewed <= 1
    if (this.#limit !== null && !isStopWanted)
      this.#request({ purpose: 'probe', limit: this.#limit, cause })
  }

  /**
   * Retries the releases that could not start only because the app was failing anyway, and a migration
   * that `hooks.before` has put off. That hook is from now on asked while the app runs. It may refuse
   * only once the app has stopped, so further retries keep their usual delays.
   */
  retryEvents(): readonly Event[] {
    const state = this.#deps.state()
    if (appState(state) !== 'serving') return []
    const deferred = this.#deps.port.hook?.deferredRelease
    return state.quarantine
      .filter(({ active, nextMs }) => active && nextMs !== null)
      .filter(({ code, release, tries }) =>
        code === 'hook'
          ? release === deferred && tries === 1
          : code === 'baseline-bad' && this.#limit !== null
      )
      .map(({ release }) => ({ tag: 'retry', release, isRepaired: true }))
  }

  /**
   * What the group would make a stop wait for. Checked before the upgrade begins, since a node that began and
   * then waited would look silent to the others.
   */
  #turnBlock(): string | null {
    const cause = this.#causes.ofUpgrade(this.#deps.state())
    if (this.#limit === null || this.#ruleFor({ cause, limit: this.#limit }) === 'free') return null
    const wait = this.#want === null ? ({ cause: 'asking', members: [] } as const) : this.#decide()
    return wait && describeStopWait(wait, (key) => this.#nameOf(key))
  }

  /** A release without a limit keeps that of the running one, so that a rollback cannot drop it. */
  async #limitFor(incoming: string | null): Promise<StopLimit | null> {
    const running = this.#deps.state().pointer?.release
    if (running === undefined) return null
    const limit =
      (incoming === null ? null : await this.#limitOf(incoming)) ?? (await this.#limitOf(running))
    return limit !== null && this.#followsMembers ? null : limit
  }

  /**
   * A node that never had an invite is not in the members' group, and would wait for their answers for
   * ever. While no member runs, it may be a part of the cluster, and keeps the cluster's rules.
   */
  get #followsMembers(): boolean {
    const { services, options } = this.#deps
    const isFollower =
      options.membership === null && services.pool.memberOf(options.pair.key) === null
    return isFollower && this.#roster.present().length > 0
  }

  async #limitOf(release: string): Promise<StopLimit | null> {
    if (this.#limits.has(release)) return this.#limits.get(release) ?? null
    const error = await attempt(async () => {
      this.#limits.set(release, await this.#deps.port.limitOf(release))
    })
    // Damaged files are repaired, and read again then.
    return isOtaError(error) ? this.#limit : (this.#limits.get(release) ?? null)
  }

  #request({ purpose, limit, cause }: Omit<Want, 'unrenewed'>): StopWait | null {
    const before = this.#inquirer.inquiry
    const inquiry = this.#inquirer.inquire(purpose, limit)
    this.#want = { purpose, limit, cause, unrenewed: 0 }
    const wait = this.#decide()
    if (inquiry === before) return wait
    if (wait === null && purpose === 'stop') return null
    this.#ask()
    this.#cancelGather()
    this.#cancelGather = this.#deps.ports.clock.after(SECOND, this.#deps.onChange)
    return wait
  }

  #decide(): StopWait | null {
    const { inquiry } = this.#inquirer
    if (this.#want === null || inquiry === null) return null
    const { limit } = this.#want
    const isUnknown = limit !== null && !this.#roster.isKnown
    const { services, options } = this.#deps
    // Members do not answer a follower, which is not one of the servers that take turns.
    if (limit === null && services.pool.memberOf(options.pair.key) === null) return null
    return decideStop({
      nowMs: this.#deps.ports.clock.steadyMs(),
      app: appState(this.#deps.state()),
      work: this.work.state,
      isStandstill: this.work.isStandstill && !this.#isSuspect(this.#want.cause),
      isOutage: this.#monitor.facts.isGroupDown === true,
      maxUnavailable: limit?.maxUnavailable ?? null,
      others: isUnknown ? null : this.#inquirer.others(),
      inquiry,
      rule: this.#ruleFor(this.#want),
      isManual: this.#want.cause === 'manual',
      isIndependent: hasIndependentOperators(services.authority.trustState.trust?.body),
      isOutdated: (key) => this.#deps.port.isOutdated(fromHex(key))
    })
  }

  /** Whether another member has stalled on the incoming release, which is then no fix for this one. */
  #isSuspect(cause: Want['cause']): boolean {
    const { op, pointer } = this.#deps.state()
    if (cause !== 'change' || op === null || op.release === pointer?.release) return false
    return this.#watch.stalled.some((key) => this.canary.runs(key, op.release))
  }

  #ruleFor({ cause, limit }: Pick<Want, 'cause' | 'limit'>): StopRule {
    if (this.#isSuspect(cause)) return 'limit'
    const state = this.#deps.state()
    return stopRule(cause, mainProcessState(state), limit === null ? null : this.#monitor.outage)
  }

  #ask(): void {
    const { ports, onChange } = this.#deps
    this.#cancelTimer()
    this.#inquirer.ask({ isBlocked: this.isBlocked })
    this.#cancelTimer = ports.clock.after(this.isBlocked ? times.slowAskMs : times.askMs, () => {
      if (this.#want === null || this.#want.unrenewed++ > 1) this.#end()
      else {
        this.#noteWait()
        this.#ask()
      }
      onChange()
    })
  }

  #noteWait(): void {
    const { ports, events } = this.#deps
    const { wait } = this
    const isLost = wait?.cause === 'unavailable' || wait?.cause === 'unknown-group'
    this.#unavailableSinceMs = isLost ? (this.#unavailableSinceMs ?? ports.clock.steadyMs()) : null
    if (wait === null) return
    if (this.isBlocked && this.#want?.purpose === 'stop')
      this.#deps.port.onBlocked(
        `handover.maxUnavailable makes it wait for ${wait.text}; ${overrideText('restart')}`
      )
    if (wait.text === this.#logged) return
    this.#logged = wait.text
    events.publish('stop-waits', {
      cause: wait.cause,
      text: `the app keeps running: waiting for ${wait.text}`
    })
  }

  #end(): void {
    this.#cancelTimer()
    this.#cancelGather()
    this.#inquirer.end()
    this.#want = this.#unavailableSinceMs = null
    this.#logged = ''
  }

  #ownState(): OwnState | null {
    const state = this.#deps.state()
    const { pointer, op } = state
    if (pointer === null) return null
    const app = this.#isStopping ? 'switching' : appState(state)
    const passing = this.#health.isSettling(this.#limit) ? 'starting' : 'serving'
    // Members whose workers and scheduled jobs all fail must still be able to take turns with a fix.
    const isDegraded = this.#want === null && isFailing(versionHealth(state).status)
    const probed = isDegraded || this.#deps.port.hasFailedProbe() ? 'failing' : passing
    return {
      app: app === 'serving' ? probed : app,
      work: this.work.state,
      isGoingBack: this.#want !== null && this.#ruleFor(this.#want) === 'one-at-a-time',
      isPreparing:
        this.#hook.busy === null &&
        op?.turn === 'upgrade' &&
        isPreparingHandover(op) &&
        stopsApp(op)
    }
  }

  #onRequest(request: GroupRequest): void {
    const { ports, onChange } = this.#deps
    if (request.isBlocked) {
      this.#awaitedUntilMs = ports.clock.steadyMs() + times.lastingMs
      if (this.facts.blocksGroup === true) onChange()
    }
    if (this.#limit === null) return
    // A request can be replayed, so it never moves a member to another group. An answer does.
    const [key, { groupBy, group }] = [toHex(request.node), nameIn(request)]
    const isListed = this.#roster.mayBeIn({ groupBy: null, group: null }).includes(key)
    const hasMoved = groupBy === this.#limit.groupBy && this.#roster.groupOf(key, groupBy) !== group
    if (isListed && !hasMoved) return
    this.#roster.add(key)
    onChange()
  }

  /** The groups are learnt ahead, because a member that has failed cannot state its own any more. */
  #introduce(limit: StopLimit): void {
    const { ports, services } = this.#deps
    if (services.gossip.peers().length === 0) return
    const nowMs = ports.clock.steadyMs()
    const unplaced = this.#roster
      .mayBeIn({ groupBy: null, group: null })
      .filter((key) => this.#roster.groupOf(key, limit.groupBy) === undefined)
    const about = JSON.stringify([this.#inquirer.groupUnder(limit), this.#roster.isKnown, unplaced])
    const isDue = unplaced.length > 0 && nowMs >= this.#introduced.atMs + times.introduceMs
    if (about === this.#introduced.about && !isDue) return
    this.#introduced = { about, atMs: nowMs }
    this.#inquirer.survey(limit)
  }

  #nameOf(hex: string): string {
    const key = fromHex(hex)
    const name = this.#deps.services.gossip.status?.table.nameOf(key)
    return name ? `${name} (${toShortZ32(key)})` : toShortZ32(key)
  }
}
