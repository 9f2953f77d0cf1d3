import { equal } from '../../core/base/bytes.ts'
import { Resource } from '../../core/base/resource.ts'
import { MINUTE } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import type { DecideInput } from '../../core/rollout/decide/input.ts'
import type { ProgramFacts } from '../../core/rollout/decide/short-lived.ts'
import { rolloutMemoryFormat } from '../../core/rollout/decide/memory-format.ts'
import { createIo } from '../subscribe/components.ts'
import { EventStream } from '../subscribe/event-stream.ts'
import { restoreReceipts } from '../subscribe/report-receipts.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import { SubscriptionNode, type Reconciled } from '../subscribe/subscription-node.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { isBlocked, isWithdrawn, toCheckResult } from './check-result.ts'
import { downloadVersion } from './download.ts'
import { applyVerdict } from './canary.ts'
import { MetricMonitor } from './metric-monitor.ts'
import { peerAgreement, syncWithPeers } from './peer-sync.ts'
import { offline, statusFile, statusFormat } from './shared-status.ts'
import { afterFailure, afterRollback, lastConfirmed, type UpdaterState } from './state.ts'
import type { CheckResult } from './types.ts'
import type { SessionDeps } from './dependencies.ts'

/** A turn can take several decisions, each of which needs a sync after the one before. */
const syncsMax = 6
/** A program that has been online this long can rely on the normal timers. */
const briefMs = 2 * MINUTE

/** One period online: reports the shared state to the fleet and applies the fleet's decisions. */
export class Session extends Resource {
  readonly #deps: SessionDeps
  readonly #node: SubscriptionNode
  readonly #metrics: MetricMonitor
  readonly #platform: string
  readonly #startedMs = performance.now()
  /** No decision is made before the first sync: an empty pool would misplace this node. */
  #isSynced = false
  #isDecisionDue = true
  #decidedFor = ''
  #result = offline

  static async open(deps: SessionDeps): Promise<Session> {
    const session = new Session(deps, await MetricMonitor.open(deps.store))
    await session.ready()
    return session
  }

  private constructor(deps: SessionDeps, metrics: MetricMonitor) {
    super()
    this.#metrics = metrics
    const { options, store, emit } = deps
    this.#deps = deps
    this.#platform = options.platform ?? `${process.platform}-${process.arch}`
    const events = new EventStream()
    events.on('progress', emit)
    const driver = {
      seeds: options.background !== false,
      onDecisionDue: (): void => {
        this.#isDecisionDue = true
      },
      prepareInput: (input: DecideInput) => this.#prepareInput(input)
    }
    const nodeOptions = { ...options, folder: store.path('network') }
    const nodeDeps = { platform: this.#platform, events, driver }
    this.#node = this.own(new SubscriptionNode(createIo(options), nodeOptions, nodeDeps))
  }

  protected override async start(): Promise<void> {
    await this.#node.ready()
  }

  /** Syncs and decides until the decision is stable and its reports have been delivered. */
  async check(signal: AbortSignal): Promise<CheckResult> {
    const { components } = this.#node
    const progress = (): string =>
      json.stringify(rolloutMemoryFormat, components.memory.value.rollout)
    let result = offline
    for (let i = 0; i < syncsMax; i++) {
      const before = progress()
      if (!(await syncWithPeers(components, signal))) break
      this.#isSynced = true
      result = await this.#decide()
      if (progress() === before) break
    }
    return await this.#share(result)
  }

  /** The background step. Decides again if the network or the shared state has changed. */
  async poll(state: UpdaterState, signal: AbortSignal): Promise<CheckResult> {
    const isDue = this.#isDecisionDue || this.#metrics.isObserving
    if (!isDue && this.#decidedFor === JSON.stringify(state)) return this.#result
    const agreement = peerAgreement(this.#node.components)
    if (agreement.includes(true) && this.#result.status === 'offline') {
      return await this.check(signal)
    }
    if (!this.#isSynced) return offline
    const result = await this.#decide()
    const isOnline = agreement.length > 0 && this.#result.status !== 'offline'
    return await this.#share(isOnline ? result : offline)
  }

  /** Downloads, validates and stages a release if it is due. Throws as `fetch`. */
  async download(release: ReleaseInfo, signal: AbortSignal): Promise<void> {
    const { store, options } = this.#deps
    const { id, label } = release
    const result = await this.#decide()
    if (result.status !== 'available' || result.release.id !== id) return
    const lock = await store.locked(() => store.hold(id))
    try {
      const deps = { ...this.#deps, node: this.#node, platform: this.#platform }
      const failure = await downloadVersion(deps, release, signal)
      await this.#decide((state) => {
        if (failure !== null) return afterFailure(state, failure, options.bundled !== undefined)
        if (state.current?.id === id) return state
        return { ...state, staged: { id, label, confirmedMs: null } }
      })
    } finally {
      lock.close()
    }
    await store.cleanUp()
  }

  /** Applies `transition` and the decision that follows from it in one write. */
  async #decide(transition = (state: UpdaterState) => state): Promise<CheckResult> {
    let result = offline
    const decided = await this.#deps.store.change(async (stored) => {
      const changed = transition(stored)
      const { authority, pool } = this.#node.components
      const canary = await this.#metrics.update(changed, authority.trustState, pool)
      const analysed = applyVerdict(changed, canary, this.#deps.options.bundled !== undefined)
      let reconciled = await this.#reconcile(analysed)
      const state = this.#follow(analysed, reconciled)
      if (state !== analysed) reconciled = await this.#reconcile(state)
      result = toCheckResult(reconciled)
      if (result.release !== null && result.release.id === state.current?.id) {
        result = { status: 'up-to-date', release: null, reason: 'the release awaits confirmation' }
      }
      await reconciled.published
      return state
    })
    this.#decidedFor = JSON.stringify(decided)
    return result
  }

  /** Tells the node what happened since it was last online, and lets it decide. */
  async #reconcile(state: UpdaterState): Promise<Reconciled> {
    const node = this.#node
    const { memory } = node.components
    const reported = state.failures.findIndex(({ id }) => id === memory.value.lastFailure)
    for (const { id, release, cause } of state.failures.slice(reported + 1)) {
      // Both changes are saved in one write.
      node.failed(release, cause)
      memory.set({ lastFailure: id })
    }
    const confirmed = lastConfirmed(state)
    node.running(confirmed?.id ?? this.#installedFrom(), confirmed?.confirmedMs ?? undefined)
    this.#isDecisionDue = false
    const first = node.reconcile()
    await this.#metrics.afterDecision(first)
    if (first.decision.act.tag !== 'fetch') return first
    const second = node.reconcile()
    await this.#metrics.afterDecision(second)
    return second
  }

  #installedFrom(): string | null {
    const { running, version } = this.#deps.options
    return running ?? this.#node.releases().find(({ label }) => label === version)?.id ?? null
  }

  /** Unstages and rolls back what the fleet has stopped. */
  #follow(before: UpdaterState, reconciled: Reconciled): UpdaterState {
    const { current, staged } = before
    const mustUnstage =
      staged !== null && (isWithdrawn(reconciled, staged.id) || isBlocked(reconciled, staged.id))
    const state = mustUnstage ? { ...before, staged: null } : before
    if (current === null) return state
    const { act } = reconciled.decision
    const refusalsOf = (id: string) => refusals(reconciled.input.trustState, fromZ32(id))
    const target = state.previous?.id ?? this.#installedFrom()
    if (target !== null && refusalsOf(target).floor !== null) return state
    const hasBundled = this.#deps.options.bundled !== undefined
    if (act.tag === 'undo' && equal(act.release, fromZ32(current.id))) {
      // Other instances read the system clock, which may be behind the node's time.
      return afterRollback(state, hasBundled, Date.now() + act.atMs - reconciled.input.nowMs)
    }
    // The node knows neither a trial nor a bundled version without a release.
    const isStopped =
      current.confirmedMs === null
        ? isWithdrawn(reconciled, current.id)
        : refusalsOf(current.id).aborted.length > 0
    return isStopped ? afterRollback(state, hasBundled) : state
  }

  #prepareInput(input: DecideInput): DecideInput {
    const { memory, pool } = this.#node.components
    memory.set({ receipts: restoreReceipts(pool, input.memory, memory.value.receipts ?? {}) })
    const self: ProgramFacts = {
      ...input.self,
      skipped: this.#metrics.suspended,
      shortLived: performance.now() < this.#startedMs + briefMs
    }
    return { ...input, self, node: this.#metrics.facts(input) }
  }

  async #share(result: CheckResult): Promise<CheckResult> {
    const { store } = this.#deps
    if (JSON.stringify(result) !== JSON.stringify(this.#result)) {
      await store.locked(() => store.writeFile(statusFile, statusFormat, result))
    }
    this.#result = result
    return result
  }
}
