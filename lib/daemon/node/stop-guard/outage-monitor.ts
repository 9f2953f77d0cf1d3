/**
 * Polls the other members (nodes) of the cluster, or group, while this node's app fails or a rollback is due,
 * to tell its own failure from a shared outage. Passes the verdict to the upgrade's state machine, and
 * records which releases are installed as fixes for an outage, since those are not rolled back automatically.
 */
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import {
  pendingReason,
  isFailing,
  runsOutageFix
} from '../../../core/cutover/guard/member-failure.ts'
import { pendingTrialVerdict } from '../../../core/cutover/edges/pending-failure.ts'
import { isBefore, isRestartOp } from '../../../core/cutover/edges/operation.ts'
import type { Event } from '../../../core/cutover/events.ts'
import { countMembers, type GroupView } from '../../../core/cutover/guard/group-view.ts'
import {
  judgeFailure,
  noOutage,
  observeOutage,
  outageTimes,
  outlastsFailover,
  type Outage
} from '../../../core/cutover/guard/outage.ts'
import type { CutoverState, GroupFacts } from '../../../core/cutover/state.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import type { NodeFacts } from '../../../core/rollout/state/input.ts'
import type { PersistedState } from '../persisted-state.ts'
import type { StopCauses } from './stop-causes.ts'

/** A start that takes longer may be waiting for the other members. */
const usualStartMs = 10 * SECOND
/** A rollback that is due this soon is only waiting for its permit. */
const imminentMs = 2 * SECOND

export interface OutageExecutor {
  readonly persisted: PersistedState
  persist(after: PersistedState): Promise<void>
  step(event: Event): Promise<boolean>
}

interface OutageMonitorDeps {
  readonly clock: Clock
  readonly state: () => CutoverState
  readonly causes: Pick<StopCauses, 'isUndoPending' | 'isAborted'>
  /** The group's health. Unless `isNeeded`, only if somebody else watches it. */
  readonly view: (isNeeded: boolean) => GroupView | null
  /** Whether the operator's hooks choose the moment of an upgrade, as at a block height. */
  readonly hasHook: () => boolean
  readonly wasDelayedByHook: (release: string) => boolean
  readonly missesMember: () => boolean
  readonly sharesCrash: () => boolean
  /** Whether one of this member's readings is overdue, and whether another member is stalled. */
  readonly isOverdue: () => boolean
  readonly hasStalledMember: () => boolean
  readonly hasFailedProbe: () => boolean
}

export class OutageMonitor {
  outage: Outage = noOutage
  readonly #deps: OutageMonitorDeps
  /** The main process that has yet to pass its probe. */
  #start: { readonly sinceMs: number; isRouted: boolean } | null = null
  #crash: { readonly release: string; readonly sinceMs: number } | null = null

  constructor(deps: OutageMonitorDeps) {
    this.#deps = deps
  }

  get facts(): Pick<NodeFacts, 'isGroupDown' | 'failingForMs' | 'failsAlone'> {
    const { nowMs, own, aloneSinceMs } = this.outage
    const failure = own?.lastMs === nowMs && {
      failingForMs: nowMs - own.sinceMs,
      failsAlone: aloneSinceMs !== null
    }
    return { isGroupDown: this.#isGroupDown, ...failure }
  }

  /** Whether half or more of the members have failed for longer than a failover takes. */
  get #isGroupDown(): boolean {
    return outlastsFailover(this.outage, this.outage.down)
  }

  /** For an app without `maxUnavailable`. Must run on the queue. */
  async leave(executor: OutageExecutor): Promise<void> {
    this.outage = noOutage
    if (this.#deps.state().group !== null) await executor.step({ tag: 'group', group: null })
  }

  /** `wallMs` is the state machine's time. Must run on the queue. */
  async reconcile(executor: OutageExecutor, wallMs: number): Promise<void> {
    const view = this.#observe()
    await this.#noteFix(executor)
    await this.shareFacts(executor)
    for (const event of [this.#routeEvent(view), this.#trialEvent(), this.#abortEvent(wallMs)])
      if (event !== null) await executor.step(event)
  }

  /** Gives the state machine what is known about the group. Must run on the queue. */
  async shareFacts(executor: OutageExecutor): Promise<void> {
    const group = this.#groupFacts(executor.persisted.fixes)
    if (JSON.stringify(group) !== JSON.stringify(this.#deps.state().group))
      await executor.step({ tag: 'group', group })
  }

  #observe(): GroupView | null {
    const { clock, causes } = this.#deps
    const [state, nowMs] = [this.#deps.state(), clock.steadyMs()]
    const { status, isServing } = versionHealth(state)
    const isWaiting = !isServing && (status === 'starting' || status === 'unready')
    this.#start = isWaiting ? (this.#start ?? { sinceMs: nowMs, isRouted: false }) : null
    const release = state.pointer?.release ?? ''
    if (this.#crash?.release !== release || status !== 'crashing')
      this.#crash = status === 'crashing' ? { release, sinceMs: nowMs } : null
    // It is not declared unhealthy yet, or has exceeded `maxPause` while starting.
    const isUnready = isServing
      ? this.#deps.hasFailedProbe()
      : status === 'starting' && pendingReason(state) !== null
    const isNeeded =
      isUnready ||
      isFailing(status) ||
      isWaiting ||
      (state.op !== null && this.#deps.isOverdue()) ||
      this.outage.own !== null ||
      causes.isUndoPending(state)
    const view = this.#deps.view(isNeeded)
    this.outage = observeOutage(this.outage, {
      nowMs,
      view,
      hasStalledMember: this.#deps.hasStalledMember(),
      status: isUnready ? 'unready' : status
    })
    return view
  }

  /** Records before its handover that a release is taken as a fix. */
  async #noteFix(executor: OutageExecutor): Promise<void> {
    const { op, pointer } = this.#deps.state()
    if (op === null || isRestartOp(op) || !isBefore(op.state, 'cutover')) return
    const { persisted } = executor
    const fails = isFailing(versionHealth(this.#deps.state()).status)
    // At a block height, the hook can agree before the old program has failed a probe.
    const isFix =
      (fails && (this.outage.wasDown || this.#deps.hasHook())) ||
      this.#deps.wasDelayedByHook(op.release)
    if (isFix === persisted.fixes.includes(op.release)) return
    const installed = persisted.fixes.filter((release) => release === pointer?.release)
    await executor.persist({ ...persisted, fixes: isFix ? [...installed, op.release] : installed })
  }

  #groupFacts(fixes: readonly string[]): GroupFacts {
    const { outage } = this
    // A fix that cannot even stay running would keep the cluster from recovering by itself.
    const isUseless =
      outage.nowMs - (this.#crash?.sinceMs ?? Infinity) >= outageTimes.lastingMs &&
      !this.#deps.hasHook()
    return {
      verdict: judgeFailure(outage),
      outageFixes: fixes.filter((release) => !isUseless || release !== this.#crash?.release),
      sharesOutage: outage.wasShared || this.#deps.missesMember(),
      sharesCrash: this.#deps.sharesCrash(),
      needsFix:
        runsOutageFix(this.#deps.state()) ||
        (outage.wasShared && outlastsFailover(outage, outage.own))
    }
  }

  /** The group may need this member's ports and workers to elect a leader. */
  #routeEvent(view: GroupView | null): Event | null {
    const start = this.#start
    if (start === null || start.isRouted || view === null) return null
    const isLate = this.outage.nowMs >= start.sinceMs + usualStartMs
    start.isRouted = isLate && countMembers(view, 'healthy') < view.size
    return start.isRouted ? { tag: 'route-unready' } : null
  }

  /** It is repeated until the guard permits the stop. */
  #trialEvent(): Event | null {
    return pendingTrialVerdict(this.#deps.state()) === null ? null : { tag: 'roll-back-trial' }
  }

  /** An abort's rollbacks are spread over minutes, which only prolongs an outage. */
  #abortEvent(wallMs: number): Event | null {
    const due = this.#deps.state().scheduledRollback
    if (due === null || (due.atMs ?? 0) <= wallMs + imminentMs || !this.#isGroupDown) return null
    return this.#deps.causes.isAborted(due.release) ? { tag: 'hasten-rollback' } : null
  }
}
