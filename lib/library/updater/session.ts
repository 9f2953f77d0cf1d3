/**
 * One period in which the updater is online. It syncs with peers, tells a `SubscriptionNode` what the app has
 * confirmed or failed, and applies the node's decisions to the state that the app's instances share: it
 * downloads and stages a release for the next start, or unstages or rolls back one that was stopped.
 */

import { resolve } from 'node:path'
import { backoffMs } from '../../core/base/backoff.ts'
import { equal, toHex } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import type { Clock } from '../../core/base/ports.ts'
import { Resource } from '../../core/base/resource.ts'
import { sleep } from '../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import { includesId, type DecideInput, type SelfFacts } from '../../core/rollout/state/input.ts'
import { rolloutMemoryFormat } from '../../core/rollout/state/memory-format.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { peerAgreement } from '../../net/replica/network.ts'
import { canReturn } from '../subscribe/can-return.ts'
import {
  createIo,
  platformOf,
  type Components,
  type SubscriptionIo
} from '../subscribe/components.ts'
import { EventStream } from '../subscribe/event-stream.ts'
import { findObstacle, isWithdrawn, nextOffer } from '../subscribe/lost-turn.ts'
import { bundledKey, type Versions } from '../subscribe/metrics/canary.ts'
import { MetricMonitor, type MetricVerdict } from '../subscribe/metrics/monitor.ts'
import { returnsTo, type Installed } from '../subscribe/notices.ts'
import { isVersion } from '../subscribe/option-names.ts'
import { findPassedOver } from '../subscribe/passed-over.ts'
import { restoreReceipts } from '../subscribe/state-file.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import { SubscriptionNode, type Reconciled } from '../subscribe/subscription-node.ts'
import { BundledVersion } from './bundled-version.ts'
import { toCheckResult } from './check-result.ts'
import { downloadVersion, prefetchVersion } from './download.ts'
import type { OnlineSession, SessionDeps } from './io.ts'
import { clearSpool, spooledWindows, takeExitWindows } from './metric-recorder.ts'
import { staysOnline } from './options.ts'
import { offline, statusFile, statusFormat } from './shared-status.ts'
import {
  afterFailure,
  afterRollback,
  isOnTrial,
  lastConfirmed,
  noticeSubject,
  stateFormat,
  type UpdaterState
} from './state.ts'
import type { CheckOptions, CheckResult } from './types.ts'

export function versionsOf(state: UpdaterState): Versions {
  const { current, previous, rollback, streak } = state
  return {
    running: lastConfirmed(state)?.id ?? bundledKey,
    previous: previous?.id ?? bundledKey,
    sinceMs: current?.confirmedMs ?? null,
    isRollback: rollback !== null,
    hasRun: current?.hasRun,
    streak
  }
}

/** Rolls back a regression, and records the failures that are new. Idempotent. */
function applyVerdict(
  state: UpdaterState,
  verdict: MetricVerdict | null,
  hasBundled: boolean
): UpdaterState {
  if (verdict === null) return state
  const { release, failures, message } = verdict
  if (failures.length === 0)
    return state.current?.id === release ? afterRollback(state, hasBundled) : state
  return failures
    .filter((id) => !state.failures.some((failure) => failure.id === id))
    .reduce(
      (next, id) =>
        afterFailure(
          next,
          { id, release, cause: 'health', message, isRegression: true },
          hasBundled
        ),
      state
    )
}

/** The folders that may hold a release: its download, and the version that the installer shipped. */
async function installedFolders(
  { store, options: { bundled, running, version } }: SessionDeps,
  { id, label }: { readonly id: string; readonly label: string }
): Promise<readonly string[]> {
  const { current, staged, previous, prefetched } = await store.read()
  const isInstalled = prefetched === id || [current, staged, previous].some((one) => one?.id === id)
  const mayBeBundled = running === undefined ? (version ?? label) === label : running === id
  return [
    ...(isInstalled ? [store.path('versions', id)] : []),
    ...(bundled !== undefined && mayBeBundled ? [resolve(bundled)] : [])
  ]
}

/** The most syncs in one check. Permission to install can take several decisions, with a sync after each. */
const syncsMax = 6
/** A program that has been online this long can rely on the normal timers. */
const briefMs = 2 * MINUTE
const pollMs = 50
/** Evidence arrives in bursts. A pause of this length suggests that the last one has ended. */
const quietMs = 300
/** Bounds each wait, since a peer may never agree and a busy network is never quiet. */
const stepMsMax = 3 * SECOND
/** Together, the waits are longer than the time that gossip allows a round's pushes to arrive. */
const roundBackoff = { leastMs: 200, mostMs: 3_200 }

/**
 * A version is on trial until the app confirms it. The bundled version is the one that the installer shipped.
 */
export class Session extends Resource implements OnlineSession {
  readonly #deps: SessionDeps
  readonly #node: SubscriptionNode
  readonly #metrics: MetricMonitor
  readonly #platform: string
  readonly #bundled: BundledVersion
  readonly #clock: Clock
  readonly #startedMs: number
  /** No decision is made before the first sync: an empty pool would misplace this node. */
  #isSynced = false
  #isDecisionDue = true
  #decidedFor = ''
  #result = offline
  #state: UpdaterState | null = null
  /** While an update is required, no release is skipped. */
  #isRequired = false
  #offer: SelfFacts['offer']
  /** The node has volunteered to try a hotfix early, and waits to hear whether others have done so too. */
  #isClaiming = false
  upcoming: ReleaseInfo | null = null

  static async open(deps: SessionDeps, io = createIo(deps.options)): Promise<Session> {
    const { disk, log } = deps.store
    const files = { disk, log, folder: deps.store.path('network'), owner: 'updater' } as const
    const session = new Session(deps, io, await MetricMonitor.open(files))
    await session.ready()
    return session
  }

  private constructor(deps: SessionDeps, io: SubscriptionIo, metrics: MetricMonitor) {
    super()
    this.#metrics = metrics
    this.#bundled = new BundledVersion(deps.options, deps.store.log)
    const { options, store, emit } = deps
    this.#deps = deps
    this.#clock = deps.io.clock
    this.#startedMs = this.#clock.steadyMs()
    this.#platform = platformOf(options)
    const events = new EventStream()
    events.on('progress', emit)
    events.on('turn', ({ release, ground = null }) =>
      store.log('updater.turn', { release: release.id, ground })
    )
    const driver = {
      seeds: staysOnline(options),
      foldersOf: installedFolders.bind(null, deps),
      get recordsErrors() {
        return metrics.recordsErrors
      },
      get readingGapMs() {
        return metrics.readingGapMs
      },
      onDecisionDue: (): void => {
        this.#isDecisionDue = true
      },
      prepareInput: (input: DecideInput) => this.#prepareInput(input)
    }
    const nodeOptions = {
      ...options,
      ...installerOf(options),
      folder: store.path('network')
    }
    const nodeDeps = { platform: this.#platform, events, driver }
    this.#node = this.own(new SubscriptionNode(io, nodeOptions, nodeDeps))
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
      if (!(await syncWithPeers(this.#clock, components, signal))) break
      this.#isSynced = true
      result = await this.#decide()
      // The next sync also shows that a new status has arrived.
      const hasNewStatus = await components.gossip.status.flush()
      if (this.#isClaiming) await sleep(this.#clock, SECOND, signal)
      else if (progress() === before && !hasNewStatus) break
    }
    const refusal = result === offline ? components.gossip.whyNoPeers() : null
    return await this.#share(
      refusal?.cause === 'refused' ? { ...offline, reason: refusal.text } : result
    )
  }

  async announceHold(signal: AbortSignal): Promise<void> {
    const { components } = this.#node
    if (!this.#isSynced || !agreementOf(components).includes(true)) return
    await this.#decide()
    await components.gossip.status.flush()
    await syncWithPeers(this.#clock, components, signal)
  }

  hasReleases(): boolean {
    return this.#node.releases().length > 0
  }

  /** The background step. Decides again if the network or the shared state has changed. */
  async poll(state: UpdaterState, signal: AbortSignal): Promise<CheckResult> {
    const isDue =
      this.#isDecisionDue ||
      (this.#metrics.isObserving && (await spooledWindows(this.#deps.store)).length > 0)
    if (!isDue && this.#decidedFor === json.stringify(stateFormat, state)) return this.#result
    const agreement = agreementOf(this.#node.components)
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
    const { id, label, notes, channel } = release
    const result = await this.#decide()
    if (result.status !== 'available' || result.release.id !== id) return
    const lock = await store.locked(() => store.hold(id))
    try {
      const download = { node: this.#node, platform: this.#platform, release, signal }
      const failure = await downloadVersion(this.#deps, download)
      await this.#decide((before) => {
        const state = { ...before, prefetched: undefined }
        if (failure !== null) return afterFailure(state, failure, options.bundled !== undefined)
        if (state.current?.id === id) return state
        const staged = { id, label, channel, confirmedMs: null, notes: notes || undefined }
        const hasSameFiles = this.#hasSameFiles(state, id) || undefined
        return { ...state, staged: { ...staged, hasSameFiles, passedOver: result.passedOver } }
      })
    } catch (error) {
      // The next decision leaves the release out, and says why.
      if (!isOtaError(error, 'NOT_ELIGIBLE') || !('requirement' in error.facts)) throw error
      await this.#share(await this.#decide())
    } finally {
      lock.close()
    }
    await store.cleanUp()
  }

  #hasSameFiles({ current }: UpdaterState, release: string): boolean {
    const { trustState } = this.#node.components.authority
    const known = findStoredRelease(trustState, fromZ32(release))
    const id = current?.id ?? this.#bundled.release(this.#node.releases())
    const label = current?.label ?? this.#deps.options.version
    return known !== null && id !== null && returnsTo(trustState, known, { id: fromZ32(id), label })
  }

  async prefetch(release: ReleaseInfo, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps
    const lock = await store.locked(() => store.hold(release.id))
    try {
      const download = { node: this.#node, platform: this.#platform, release, signal }
      await prefetchVersion(this.#deps, download)
      await this.#decide((state) => ({ ...state, prefetched: release.id }))
    } finally {
      lock.close()
    }
    await store.cleanUp()
  }

  /** Notes what the latest decision leaves to do before the release's turn. */
  #notePending(state: UpdaterState, result: CheckResult, { input, decision }: Reconciled): void {
    const release = result.status === 'not-your-turn' ? result.release : null
    const id = release && fromZ32(release.id)
    const rules = id && input.pool.rollout(toHex(id))?.rules
    const isMet = (wanted: string): boolean =>
      decision.conditions.some((condition) => condition.id === wanted && condition.ok === true)
    const isOpen = rules?.isIntermittent === true && isMet('gate')
    this.#isClaiming =
      isOpen &&
      rules.isHotfix &&
      input.self.shortLived === true &&
      isMet('place') &&
      !isMet('jitter')
    // The node marks a release as `staged` as soon as it may be downloaded, even if it has not been.
    const isWanted =
      isOpen && id !== null && input.node.staged !== null && equal(input.node.staged, id)
    const isHere = [state.prefetched, state.suspect?.version.id].includes(release?.id)
    this.upcoming = isWanted && !isHere ? release : null
  }

  /** Applies `transition` and the decision that follows from it in one write. */
  async #decide(transition = (state: UpdaterState) => state): Promise<CheckResult> {
    let result = offline
    const decided = await this.#deps.store.change(async (stored) => {
      const analysed = await this.#analyse(this.#withWayBack(transition(stored)))
      let reconciled = await this.#reconcile(analysed)
      const state = this.#follow(analysed, reconciled)
      if (state !== analysed) reconciled = await this.#reconcile(state)
      result = toCheckResult(reconciled)
      if (state.current === null) result = this.#bundled.protect(result, this.#node.releases())
      if (result.release !== null && result.release.id === state.current?.id) {
        result = { status: 'up-to-date', release: null, reason: 'the release awaits confirmation' }
      }
      if (result.release !== null && result.release.id === state.suspect?.version.id) {
        const reason = 'the release has kept exiting, and the previous version is being observed'
        result = { status: 'not-your-turn', release: result.release, reason }
      }
      this.#notePending(state, result, reconciled)
      const installed = installedOf(state, reconciled, this.#deps.options)
      if (result.release !== null) {
        const passedOver = findPassedOver(reconciled, installed.id, fromZ32(result.release.id))
        if (passedOver.length > 0) result = { ...result, passedOver }
      }
      const notices = this.#node.notices(installed)
      result = { ...result, ...notices }
      await reconciled.published
      const subject = noticeSubject(state.current?.id ?? null, this.#deps.options)
      return {
        ...state,
        notices: Object.keys(notices).length > 0 ? { subject, ...notices } : undefined
      }
    })
    this.#decidedFor = json.stringify(stateFormat, decided)
    return result
  }

  /** Analyses the readings of all instances. Call with the store locked. */
  async #analyse(state: UpdaterState): Promise<UpdaterState> {
    const { store, options } = this.#deps
    const { authority, pool } = this.#node.components
    const windows = [...(await spooledWindows(store)), ...(await takeExitWindows(store))]
    // Emptied first: a kill or a full disk may lose these windows, but cannot count them twice.
    const { windowMs } = this.#metrics
    if (windows.length > 0) await clearSpool(store, windowMs)
    const { trustState } = authority
    const nowMs = this.#clock.wallMs()
    const onlineMs = this.#clock.steadyMs() - this.#startedMs
    this.#metrics.advance(windows, versionsOf(state), { trustState, pool, nowMs, onlineMs })
    if (this.#metrics.windowMs !== windowMs) await clearSpool(store, this.#metrics.windowMs)
    await this.#metrics.save()
    const verdict = this.#metrics.verdict(trustState, nowMs)
    return applyVerdict(state, verdict, options.bundled !== undefined)
  }

  /** Tells the node what happened since it was last online, and lets it decide. */
  async #reconcile(state: UpdaterState): Promise<Reconciled> {
    const node = this.#node
    const { memory } = node.components
    const reported = state.failures.findIndex(({ id }) => id === memory.value.lastFailure)
    for (const { id, release, cause, message } of state.failures.slice(reported + 1)) {
      // Both changes are saved in one write.
      node.failed(release, cause, message)
      memory.set({ lastFailure: id })
    }
    const confirmed = lastConfirmed(state)
    node.running(
      confirmed?.id ?? this.#bundled.release(node.releases()),
      confirmed?.confirmedMs ?? undefined
    )
    this.#state = state
    this.#isDecisionDue = false
    const step = async (): Promise<Reconciled> => {
      const reconciled = node.reconcile()
      await this.#metrics.afterDecision(reconciled)
      return reconciled
    }
    this.#isRequired = state.notices?.required !== undefined
    let latest = await step()
    if (state.skipped !== undefined) {
      const { required } = node.notices(installedOf(state, latest, this.#deps.options))
      const hasChanged = this.#isRequired !== (required !== undefined)
      this.#isRequired = required !== undefined
      if (hasChanged) latest = await step()
    }
    return latest.decision.act.tag === 'fetch' ? await step() : latest
  }

  /**
   * Whether an older release may replace a stopped one. Not during a trial, which may already be the fix, nor
   * for a program that only calls `check`.
   */
  #canRestore(): boolean {
    const current = this.#state?.current ?? null
    return current === null
      ? this.#deps.options.bundled !== undefined
      : current.confirmedMs !== null
  }

  /** The release that a rollback would return to; null if there is none or it is unknown. */
  #rollbackTarget({ current, previous }: UpdaterState): string | null {
    if (current === null || current.confirmedMs === null) return null
    return previous?.id ?? this.#bundled.release(this.#node.releases())
  }

  #canReturn({ previous }: UpdaterState, from: string): boolean {
    const target = previous?.id ?? this.#bundled.release(this.#node.releases())
    return canReturn(this.#node.components.authority.trustState, from, target)
  }

  /** Stores whether a rollback is allowed, so that a failure can be handled offline. */
  #withWayBack(state: UpdaterState): UpdaterState {
    const { current } = state
    if (current === null) return state
    const isReturnBarred = this.#canReturn(state, current.id) ? undefined : true
    if (isReturnBarred === current.isReturnBarred) return state
    return { ...state, current: { ...current, isReturnBarred } }
  }

  /** Unstages and rolls back what the fleet has stopped, or the user has skipped. */
  #follow(before: UpdaterState, reconciled: Reconciled): UpdaterState {
    const { current, staged } = before
    const isUnwanted = (id: string | undefined): boolean =>
      id !== undefined &&
      (includesId(fromZ32(id), reconciled.input.self.skipped) || isWithdrawn(reconciled, id))
    const mustUnstage =
      staged !== null && (isUnwanted(staged.id) || findObstacle(reconciled, staged.id) !== null)
    let unstaged = mustUnstage ? { ...before, staged: null } : before
    if (isUnwanted(before.prefetched)) unstaged = { ...unstaged, prefetched: undefined }
    if (isUnwanted(before.suspect?.version.id)) unstaged = { ...unstaged, suspect: undefined }
    const isUsable = (id: string): boolean =>
      !isWithdrawn(reconciled, id) && !before.failures.some(({ release }) => release === id)
    const state = this.#bundled.preferIfNewer(unstaged, this.#node.releases(), isUsable)
    if (current === null || state.current === null) return state
    const { act } = reconciled.decision
    const { trustState } = reconciled.input
    if (!this.#canReturn(state, current.id)) return state
    const hasBundled = this.#deps.options.bundled !== undefined
    if (act.tag === 'rollback' && equal(act.release, fromZ32(current.id))) {
      // Other instances read the system clock, which may be behind the node's time.
      return afterRollback(
        state,
        hasBundled,
        this.#clock.wallMs() + act.atMs - reconciled.input.nowMs
      )
    }
    // The node knows neither a trial nor a bundled version without a release.
    const isStopped =
      current.confirmedMs === null
        ? isWithdrawn(reconciled, current.id)
        : refusals(trustState, fromZ32(current.id)).aborted.length > 0
    return isStopped ? afterRollback(state, hasBundled) : state
  }

  #prepareInput(input: DecideInput): DecideInput {
    const { memory, pool } = this.#node.components
    memory.set({ receipts: restoreReceipts(pool, input.memory, memory.value.receipts ?? {}) })
    const state = this.#state
    const isPaused = state?.isPaused === true && this.#deps.ignoresPause?.() !== true
    const staged = state?.staged ? fromZ32(state.staged.id) : null
    this.#offer = nextOffer(this.#offer, staged, input.nowMs)
    const self: SelfFacts = {
      ...input.self,
      offer: this.#offer,
      // A release that has been downloaded still starts, and keeps its place in the rollout.
      hold: isPaused && state.staged === null && !isOnTrial(state),
      skipped: this.#isRequired ? [] : (state?.skipped ?? []).map((id) => fromZ32(id)),
      canRestore: this.#canRestore(),
      isInstallation: true,
      shortLived: this.#clock.steadyMs() < this.#startedMs + briefMs
    }
    // The node remembers the version before this one, but only its files allow a rollback.
    const target = state && this.#rollbackTarget(state)
    const previous = target === null ? null : fromZ32(target)
    return { ...input, self, node: { ...this.#metrics.facts({ ...input, self }), previous } }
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

function installedOf(
  { current }: UpdaterState,
  { input }: Reconciled,
  options: CheckOptions
): Installed {
  if (current === null) return { id: input.node.running, label: options.version }
  return { id: fromZ32(current.id), label: current.label }
}

/** The installer has the version that it bundles, unless the launcher says otherwise. */
function installerOf({ installer, version }: CheckOptions): Pick<CheckOptions, 'installer'> {
  const stated = installer ?? version?.replace(/^v/i, '')
  return isVersion(stated) ? { installer: stated } : {}
}

/** Polls `condition`. Returns false on abort or after `limitMs`. */
async function waitUntil(
  clock: Clock,
  condition: () => boolean,
  signal: AbortSignal,
  limitMs = Infinity
): Promise<boolean> {
  const untilMs = clock.steadyMs() + limitMs
  while (!signal.aborted && clock.steadyMs() < untilMs) {
    if (condition()) return true
    await sleep(clock, pollMs)
  }
  return false
}

/** For each connected peer, whether it has the same statements. Empty until a trust is known. */
function agreementOf({ authority: { trustState }, gossip }: Components): readonly boolean[] {
  return trustState.trust === null ? [] : peerAgreement(gossip, trustState)
}

/**
 * Exchanges statements and evidence in both directions, because periodic rounds are too slow for a
 * short run. Returns false if `signal` aborts first.
 */
async function syncWithPeers(
  clock: Clock,
  components: Components,
  signal: AbortSignal
): Promise<boolean> {
  const { gossip } = components
  if (!(await waitUntil(clock, () => agreementOf(components).includes(true), signal))) return false
  let changedMs = clock.steadyMs()
  const unsubscribe = gossip.onChange(() => {
    changedMs = clock.steadyMs()
  })
  const isQuiet = (): boolean =>
    clock.steadyMs() >= changedMs + quietMs && !agreementOf(components).includes(false)
  await waitUntil(clock, isQuiet, signal, stepMsMax)
  unsubscribe()
  const sinceMs = Math.floor(clock.steadyMs())
  // Peers limit the rate of rounds, so back off.
  for (let round = 1; !signal.aborted; round++) {
    const waitMs = backoffMs(round, roundBackoff)
    gossip.startSyncRound()
    if (await waitUntil(clock, () => gossip.settled(sinceMs), signal, waitMs)) return true
    if (waitMs === roundBackoff.mostMs) return !signal.aborted
  }
  return false
}
