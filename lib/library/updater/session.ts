import { randomUUID } from 'node:crypto'
import { backoffMs } from '../../core/base/backoff.ts'
import { equal, toHex } from '../../core/base/bytes.ts'
import type { Clock } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { Resource } from '../../core/base/resource.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import { includesId, type DecideInput, type SelfFacts } from '../../core/rollout/state/input.ts'
import { rolloutMemoryFormat } from '../../core/rollout/state/memory-format.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { errorMessage, isOtaError, OtaError, attempt } from '../../core/base/errors.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import {
  createIo,
  platformOf,
  type Components,
  type SubscriptionIo
} from '../subscribe/components.ts'
import { EventStream } from '../subscribe/event-stream.ts'
import { failureMessage } from '../subscribe/failure-notes.ts'
import { findObstacle, isWithdrawn } from '../subscribe/lost-turn.ts'
import { isVersion } from '../subscribe/option-names.ts'
import type { Installed } from '../subscribe/notices.ts'
import { findPassedOver } from '../subscribe/passed-over.ts'
import { restoreReceipts } from '../subscribe/report-receipts.ts'
import type { ReleaseInfo } from '../subscribe/subscribe-types.ts'
import { SubscriptionNode, type Reconciled } from '../subscribe/subscription-node.ts'
import { canReturn } from '../subscribe/can-return.ts'
import { MetricMonitor } from '../subscribe/metrics/monitor.ts'
import { clearSpool, spooledWindows, takeExitWindows } from './metric-recorder.ts'
import { applyVerdict, versionsOf } from './metric-verdict.ts'
import { installedFolders } from './installed-folders.ts'
import { staysOnline } from './options.ts'
import { BundledVersion } from './bundled-version.ts'
import { toCheckResult } from './check-result.ts'
import { offline, statusFile, statusFormat } from './shared-status.ts'
import {
  afterFailure,
  afterRollback,
  isOnTrial,
  lastConfirmed,
  noticeSubject,
  stateFormat,
  type UpdaterState,
  type Failure
} from './state.ts'
import type { CheckOptions, CheckResult } from './types.ts'
import type { OnlineSession, SessionDeps } from './io.ts'
import { coresOf } from '../../core/records/authority/platforms.ts'
import { peerAgreement } from '../../net/replica/network.ts'

/** A turn can take several decisions, each of which needs a sync after the one before. */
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

/** One period online: reports the shared state to the fleet and applies the fleet's decisions. */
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
      if (progress() === before && !hasNewStatus) break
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
      const source = { node: this.#node, platform: this.#platform }
      const failure = await downloadVersion(this.#deps, source, release, signal)
      await this.#decide((state) => {
        if (failure !== null) return afterFailure(state, failure, options.bundled !== undefined)
        if (state.current?.id === id) return state
        const staged = { id, label, channel, confirmedMs: null, notes: notes || undefined }
        return { ...state, staged: { ...staged, passedOver: result.passedOver } }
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
    this.#metrics.advance(windows, versionsOf(state), { trustState, pool })
    if (this.#metrics.windowMs !== windowMs) await clearSpool(store, this.#metrics.windowMs)
    await this.#metrics.save()
    const verdict = this.#metrics.verdict(trustState, this.#clock.wallMs())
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

  /** A trial may already be the remedy, and a program that only asks expects newer releases. */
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

  /** Stores what the statements say about a rollback, for a failure that is judged offline. */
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
    const mustUnstage =
      staged !== null &&
      (includesId(fromZ32(staged.id), reconciled.input.self.skipped) ||
        isWithdrawn(reconciled, staged.id) ||
        findObstacle(reconciled, staged.id) !== null)
    const unstaged = mustUnstage ? { ...before, staged: null } : before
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
    const self: SelfFacts = {
      ...input.self,
      // A release that has been downloaded still starts, and keeps its place in the rollout.
      hold: state?.isPaused === true && state.staged === null && !isOnTrial(state),
      skipped: this.#isRequired ? [] : (state?.skipped ?? []).map((id) => fromZ32(id)),
      canRestore: this.#canRestore(),
      isInstallation: true,
      shortLived: this.#clock.steadyMs() < this.#startedMs + briefMs
    }
    // The node remembers the version before this one, but only its files allow a rollback.
    const target = state && this.#rollbackTarget(state)
    const previous = target === null ? null : fromZ32(target)
    return { ...input, self, node: { ...this.#metrics.facts(input), previous } }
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

/** Returns a failure if the app or the release's own command rejects it. Throws as `fetch`. */
async function downloadVersion(
  { store, options, emit }: SessionDeps,
  { node, platform }: { readonly node: SubscriptionNode; readonly platform: string },
  { id, label, channel }: ReleaseInfo,
  signal: AbortSignal
): Promise<Failure | null> {
  const artifacts = new Map<string, Artifact>()
  for (const known of admittedReleases(node.components.authority.trustState, channel)) {
    const { artifact } = selectArtifact(known.body.artifacts, platform)
    if (artifact !== null) artifacts.set(toZ32(known.id), artifact)
  }
  const { current, staged, previous } = await store.locked(() => store.read())
  const local = [current, staged, previous].flatMap((version) => version?.id ?? [])
  const bases = local.flatMap((name) => {
    const treeDigest = artifacts.get(name)?.treeDigest
    return treeDigest === undefined ? [] : [{ folder: store.path('versions', name), treeDigest }]
  })
  const reuse = current === null && options.bundled !== undefined ? [options.bundled] : []
  const others = [...artifacts].flatMap(([name, artifact]) => (name === id ? [] : [artifact]))
  const path = store.path('versions', id)
  const reject = (cause: OtaError): Failure => {
    emit({ tag: 'error', error: cause })
    return { id: randomUUID(), release: id, cause: 'health', message: failureMessage(cause) }
  }
  const request = { signal, bases, reuse, others, overwrite: true }
  const error = await attempt(() => node.fetch(id, path, request), 'HEALTH_FAILED')
  if (isOtaError(error)) return reject(error)

  const kept = [id, current?.id, staged?.id]
    .flatMap((name) => artifacts.get(name ?? '') ?? [])
    .flatMap(coresOf)
  const keptKeys = new Set(kept.map(({ key }) => toHex(key)))
  for (const core of others.flatMap(coresOf)) {
    if (!keptKeys.has(toHex(core.key))) await node.components.store.drop(core)
  }

  try {
    if ((await options.validate?.({ id, label, path })) !== false) return null
    throw new Error('validate returned false')
  } catch (cause) {
    const text = `release "${label}" failed validation: ${errorMessage(cause)}`
    return reject(new OtaError('HEALTH_FAILED', text, { cause }))
  }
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
