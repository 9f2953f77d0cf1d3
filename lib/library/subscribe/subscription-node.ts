/**
 * The peer behind `subscribe` and the updater. It exchanges signed releases and reports, and makes the same
 * rollout decisions as the daemon, but emits events instead of installing. To reconcile is to make one such
 * decision. A turn is the permission to install; a trial is the stored result of the latest upgrade.
 */

import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { inBackground, Resource } from '../../core/base/resource.ts'
import { FirstInstallCheck, FirstInstallSources } from '../../net/replica/first-install.ts'
import type { VoteChoice } from '../../core/rollout/approval/votes.ts'
import type { DecideInput, EraFacts } from '../../core/rollout/state/input.ts'
import { mapRolloutTimes, type Run } from '../../core/rollout/state/memory.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { admittedReleases, compareToInstalled } from '../../core/trust/state/release-order.ts'
import { toZ32, fromZ32 } from '../../core/trust/z32.ts'
import { resumeNumber, permission, refusals } from '../../core/trust/queries/release-permission.ts'
import { BoundedClock, clockErrorMs, Timeline } from '../../net/replica/bounded-clock.ts'
import type { Clock } from '../../core/base/ports.ts'
import { VERSION } from '../../core/base/package-version.ts'
import { absentFor } from '../../core/rollout/reporting/absence.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { DownloadProgress } from '../../net/feed/download/progress.ts'
import { mapTimes, type TimeMap } from '../../core/base/map-times.ts'
import { SubscriptionEras } from './subscription-eras.ts'
import type { EventStream } from './event-stream.ts'
import { toReleaseInfo, requireArtifact } from './release-info.ts'
import {
  currentFreshness,
  EvidenceEvents,
  DecisionEvents,
  peerInfo,
  PeerEvents
} from './decision-events.ts'
import { parseStoredParams, type ReleaseParams } from './release-params.ts'
import { openComponents, type Components, type SubscriptionIo } from './components.ts'
import type { Seeding } from './release-folders.ts'
import {
  lacksReporters,
  noReportersText,
  SubscriptionStatus,
  type RecordedMetrics
} from './fleet-report.ts'
import { findObstacle, isWithdrawn, nextOffer, type Decided } from './lost-turn.ts'
import { TreeFetcher, type TreeRequest } from './tree-fetcher.ts'
import type {
  EraInfo,
  FailureCause,
  Freshness,
  Notices,
  PeerInfo,
  ReleaseInfo,
  SubscribeOptions
} from './subscribe-types.ts'
import { CoalescingTimer } from './coalescing-timer.ts'
import { findNotices, type Host, type Installed } from './notices.ts'
import { afterRetries, withFailure } from './own-failures.ts'
import { hostFacts, operatorPolicyOf, requireCompatible } from './own-requirements.ts'
import { withNote } from './failure-notes.ts'
import { validateData } from './validate-data.ts'
import type { SubscriptionState, SubscriptionStateFile } from './state-file.ts'
import { type Own, connectReplica } from '../../net/replica/replication.ts'

/** Delay that coalesces a burst of events into one reconcile. */
const debounceMs = 200
/** Longest time between reconciles, since time alone can change a decision. */
const maxIntervalMs = MINUTE
/** Delay before `turn` is emitted again after a failed fetch. */
const fetchRetryMs = MINUTE

/** It reports its results to the fleet only if it is a member, which normally takes an invite. */
export class SubscriptionNode extends Resource {
  readonly #io: SubscriptionIo & { readonly clock: BoundedClock }
  /** The time of its decisions, which ignores a wrong clock. */
  nowMs = (): number => this.#io.clock.wallMs()
  readonly #options: SubscribeOptions
  readonly #platform: string
  readonly #facts: Host['facts']
  readonly #events: EventStream
  readonly #firstInstall = new FirstInstallCheck()
  readonly #sources = new FirstInstallSources()
  readonly #decisionEvents: DecisionEvents
  readonly #evidenceEvents: EvidenceEvents
  readonly #peerEvents: PeerEvents
  readonly #status: SubscriptionStatus
  readonly #eras: SubscriptionEras
  #components: Components | null = null
  #staged: Bytes | null = null
  #offer: DecideInput['self']['offer']
  #latest: Decided | null = null
  readonly #fetcher: TreeFetcher
  readonly #driver: SubscriptionDriver | undefined
  #lacksReporters = false
  readonly #timer: CoalescingTimer

  constructor(io: SubscriptionIo, options: SubscribeOptions, deps: SubscriptionNodeDeps) {
    super()
    this.#io = { ...io, clock: new BoundedClock(io.clock) }
    this.#options = options
    this.#platform = deps.platform
    this.#facts = hostFacts(deps.platform, options.installer)
    this.#events = deps.events
    this.#decisionEvents = new DecisionEvents(deps.events, deps.platform)
    this.#evidenceEvents = new EvidenceEvents(deps.events, deps.platform)
    this.#peerEvents = new PeerEvents(deps.events)
    this.#status = new SubscriptionStatus(this.#io, options, deps.driver)
    this.#eras = new SubscriptionEras(deps.events, options.eras ?? [])
    this.#fetcher = new TreeFetcher(io.disk)
    this.#driver = deps.driver
    this.#timer = new CoalescingTimer(io.clock, () => {
      if (this.closing) return
      if (this.#driver === undefined) this.reconcile()
      else this.#driver.onDecisionDue()
    })
  }

  protected override async start(): Promise<void> {
    const own: Own = (child) => this.own(child)
    await this.#driver?.open?.()
    this.#components = await openComponents(this.#io, this.#options, own, this.#driver)
    const { authority, memory } = this.#components
    this.nowMs = subscriptionTime(this.#io.clock.follow(authority), memory)
    this.own(this.#timer)
    const hooks = {
      onChange: () => this.#scheduleReconcile(debounceMs),
      sourceName: (feed: Bytes) => `feed ${toZ32(feed)}`,
      onFeedStatement: (feed: Bytes, id: Bytes) => this.#firstInstall.fromFeed(feed, id)
    }
    await connectReplica({ ...this.#components, clock: this.#io.clock }, hooks, own)
    this.#scheduleReconcile(0)
  }

  get components(): Components {
    if (this.#components === null || this.closing) {
      throw new OtaError('USAGE', 'the subscription is not open', {
        hint: 'await ready() first, and do not use the subscription after close()'
      })
    }
    return this.#components
  }

  releases(): readonly ReleaseInfo[] {
    if (this.#components === null) return []
    return this.#admitted().map((known) => toReleaseInfo(known, this.#platform))
  }

  eras(): readonly EraInfo[] {
    return this.#eras.list
  }

  count(counter: string, value: number): void {
    this.#eras.count(counter, value)
    this.#scheduleReconcile(0)
  }

  /** Returns false if it repeats the current vote. Throws as `draftVote`. */
  async vote(release: string, choice: VoteChoice, reason: string): Promise<boolean> {
    const { participant } = this.components
    return await participant.vote({ release: fromZ32(release), choice, reason }, this.nowMs())
  }

  runs(): string | null {
    return this.#components?.memory.value.running ?? null
  }

  peers(): readonly PeerInfo[] {
    return this.#components?.gossip.peers().map(peerInfo) ?? []
  }

  params(): ReleaseParams {
    const state = this.#components?.memory.value
    return parseStoredParams(state?.params[state.running ?? ''])
  }

  /** What the user should be told about updates. `installed` defaults to the running release. */
  notices(installed?: Installed): Notices {
    const latest = this.#latest
    if (latest === null) return {}
    const running = this.runs()
    const id = running === null ? null : fromZ32(running)
    return findNotices(latest, this.#host, installed ?? { id })
  }

  get #host(): Host {
    const downloaded = this.#components?.memory.value.requirements ?? {}
    return { platform: this.#platform, facts: this.#facts, downloaded }
  }

  /** Suspends or resumes all network activity. */
  async setSuspended(isSuspended: boolean): Promise<void> {
    const { gossip } = this.components
    await (isSuspended ? gossip.suspend() : gossip.resume())
  }

  freshness(): Freshness {
    if (this.#components === null) return { state: 'none', ageMs: null, withheld: false }
    return currentFreshness(this.#components.pool, this.nowMs())
  }

  /** Records the running release. Throws `USAGE` for an invalid id. */
  running(release: string | null, sinceMs?: number): void {
    if (release !== null) fromZ32(release)
    const { memory } = this.components
    if (release === memory.value.running) return
    const context = this.#trialContext(release)
    memory.set(afterRunning(memory.value, release, { ...context, nowMs: sinceMs ?? context.nowMs }))
    this.#decisionEvents.resetTurn(null)
    this.#decisionEvents.unusedTurns.clear()
    this.#scheduleReconcile(0)
  }

  /** Records that a release failed. Throws `USAGE` for an invalid id. */
  failed(release: string, cause: FailureCause, message?: string): void {
    const { memory } = this.components
    const id = fromZ32(release)
    const context = this.#trialContext(release)
    const note = { release, cause, atMs: Math.round(context.nowMs), message }
    const notes = withNote(memory.value.notes ?? [], note)
    memory.set({ ...afterFailed(memory.value, { release, cause }, context), notes })
    this.#decisionEvents.resetTurn(id)
    this.#scheduleReconcile(0)
  }

  #trialContext(release: string | null): TrialContext {
    const { trustState } = this.components.authority
    const resume = release === null ? 0 : resumeNumber(trustState, fromZ32(release))
    const [next, current] = [release, this.runs()].map((id) =>
      id === null ? null : findStoredRelease(trustState, fromZ32(id))
    )
    const isNewer =
      next != null && current != null && compareToInstalled(next.body, current.body) > 0
    return { nowMs: this.nowMs(), resume, isNewer }
  }

  async fetch(
    name: string,
    folder: string,
    options: Omit<TreeRequest, 'release' | 'artifact' | 'folder'> & {
      readonly isPrefetch?: boolean
    }
  ): Promise<void> {
    const { authority, memory, gossip, folders } = this.components
    const { trustState } = authority
    const halted = this.#latest?.decision.halted ?? []
    const known = requirePermitted(name, trustState, this.#admitted(), halted)
    const followsTurn = this.#decisionEvents.unusedTurns.has(name)
    const artifact = requireArtifact(known, this.#platform)
    const release = toReleaseInfo(known, this.#platform)
    const onProgress = createProgressReporter(this.#io.clock, this.#events, release)
    const validate = async (tree: string): Promise<void> => {
      if (options.isPrefetch === true) return
      // A release that has been in use passed before, and a rollback must not fail.
      const isKnownGood = [memory.value.running, memory.value.previous].includes(name)
      const check = { release, artifact, signal: options.signal }
      if (followsTurn && !isKnownGood)
        await requireCompatible(this.#io.disk, tree, { known, host: this.#host, memory })
      if (!isKnownGood) await validateData(this.#io.disk, tree, check, this.#options)
      options.signal?.throwIfAborted()
      if (followsTurn && this.#driver?.installsAtOnce === true) this.#requireTurn(name)
    }
    try {
      const request = { ...options, release: name, artifact, folder, onProgress, validate }
      const onStalled = (): void => gossip.findSource(artifact.tree.key)
      await this.#fetcher.fetch(this.components, { ...request, onStalled })
    } catch (error) {
      if (isOtaError(error, 'NO_PEERS')) this.#sources.recordFailure(known.id)
      this.#decisionEvents.resetTurn(known.id)
      this.#scheduleReconcile(fetchRetryMs)
      throw error
    }
    if (options.isPrefetch !== true) this.#decisionEvents.unusedTurns.delete(name)
    await folders.add(name, folder)
    this.#events.emit({ tag: 'fetched', release, folder })
  }

  /** Decides again. Throws `HALTED` or `HELD` if the release may no longer be installed. */
  #requireTurn(name: string): void {
    this.#driver?.onDecisionDue()
    const latest = this.#latest ?? this.reconcile()
    if (isWithdrawn(latest, name)) {
      throw new OtaError('HALTED', `release ${name} was halted and must not be started`)
    }
    const obstacle = findObstacle(latest, name)
    if (obstacle === null) return
    throw new OtaError('HELD', `release ${name} must not be started now: ${obstacle}`, {
      hint: 'wait for its next turn event'
    })
  }

  #writeFailed(error: unknown): void {
    if (!isOtaError(error)) return inBackground(error)
    this.#io.log('subscribe.write-failed', { code: error.code, text: error.message })
  }

  #admitted(): readonly KnownRelease[] {
    return admittedReleases(this.components.authority.trustState, this.#channel)
  }

  get #channel(): string {
    return this.#options.channel ?? 'stable'
  }

  #scheduleReconcile(delayMs: number): void {
    if (this.#components !== null && !this.closing) this.#timer.schedule(delayMs)
  }

  /** Decides now, publishes the resulting evidence and emits events. */
  reconcile(): Reconciled {
    const nowMs = this.nowMs()
    const { authority, memory, pool, gossip, participant, search } = this.components
    const { trustState } = authority
    const clockSkewMs = gossip.clockSkewMs()
    const isSettled = gossip.settled(0)
    const eras = this.#eras.update(memory, { trustState, pool, clockSkewMs, isSettled, nowMs })
    this.#liftQuarantines(nowMs)
    const base = this.#input(nowMs, eras.facts)
    const input = this.#driver?.prepareInput(base) ?? base
    const { decision, published } = participant.step(input)
    this.#logMissingReporters(lacksReporters(input, decision))
    // Events do not wait for the write: the app must learn of an abort even on a full disk.
    published.catch((error: unknown) => this.#writeFailed(error))
    this.#latest = { input, decision }
    this.#status.update(this.components, input, decision)
    this.#evidenceEvents.update(pool, this.#admitted(), nowMs)
    this.#peerEvents.update(gossip.peers())
    search.update(nowMs)
    const { previous } = memory.value
    const context = { nowMs, previous, host: this.#host, notices: () => this.notices() }
    this.#decisionEvents.update(decision, this.#admitted(), context)
    const { act } = decision
    this.#offer = nextOffer(this.#offer, act.tag === 'upgrade' ? act.release : null, nowMs)
    if (act.tag === 'fetch') {
      // The app fetches on `turn`, so treat the release as already staged.
      this.#staged = act.release
      this.#scheduleReconcile(0)
    }
    const actMs = act.tag === 'rollback' ? act.atMs : (decision.untilMs ?? nowMs + maxIntervalMs)
    const untilMs = Math.min(actMs, eras.untilMs ?? Infinity)
    this.#scheduleReconcile(Math.min(maxIntervalMs, Math.max(debounceMs, untilMs - nowMs)))
    return { input, decision, published }
  }

  #liftQuarantines(nowMs: number): void {
    const { authority, memory } = this.components
    const lifted = afterRetries(memory.value, {
      nowMs,
      needsResume: this.#options.retryFailed === false,
      isCompleted: (release) => hasCompleted(memory.value, release),
      resumeOf: (release) => resumeNumber(authority.trustState, fromZ32(release))
    })
    if (lifted !== null) memory.set(lifted)
  }

  #logMissingReporters(isLacking: boolean): void {
    if (isLacking && !this.#lacksReporters)
      this.#io.log('subscribe.no-reporters', { text: noReportersText })
    this.#lacksReporters = isLacking
  }

  #input(nowMs: number, eras: EraFacts): DecideInput {
    const { identity, memory, authority, pool, gossip } = this.components
    const { trustState } = authority
    const steadyMs = this.#io.clock.steadyMs()
    const { running, previous, failed, rollout, trial } = memory.value
    const { key } = identity.pair
    const observed = { peers: gossip.peers(), isInstalled: running !== null }
    return {
      nowMs,
      trustState,
      pool,
      self: {
        nodeKey: key,
        // An app with no running release has nothing to report.
        member: running !== null && pool.memberOf(key) !== null,
        platform: this.#platform,
        channel: this.#channel,
        daemon: VERSION,
        keyring: identity.keyring,
        tier: 0,
        level: 'auto',
        hold: false,
        pinned: null,
        skipped: [],
        applied: [],
        operatorPolicy: operatorPolicyOf(this.#admitted(), this.#host),
        allowsDowngrade: this.#options.allowDowngrade === true,
        offer: this.#offer,
        absentFor: absentFor(rollout, nowMs),
        eras
      },
      node: {
        running: running === null ? null : fromZ32(running),
        previous: previous === null ? null : fromZ32(previous),
        quarantine: failed.map((name) => ({ release: fromZ32(name), why: 'own', retryAtMs: null })),
        staged: this.#staged,
        busy: null,
        sources: this.#sources.observe(observed.peers.length),
        highest: authority.height(this.#channel),
        upgrade: trial && { ...trial, release: fromZ32(trial.release) }
      },
      network: {
        peers: observed.peers.length,
        suspendersOf: (...args) => gossip.status.table.suspendersOf(...args),
        countFollowers: (channel) => gossip.status.table.countFollowers(channel),
        settledSince: (sinceMs, peers) => gossip.settled(steadyMs - (nowMs - sinceMs), peers),
        coverage: (release, resume) => gossip.coverage(release, resume),
        clockSkewMs: gossip.clockSkewMs(),
        clockErrorMs: clockErrorMs(gossip.peers()),
        trustSettled: this.#firstInstall.leftMs(trustState, observed, steadyMs) === 0
      },
      memory: rollout
    }
  }
}

export interface SubscriptionNodeDeps {
  readonly platform: string
  readonly events: EventStream
  readonly driver?: SubscriptionDriver
}

/** A caller that times the node's decisions itself. */
export interface SubscriptionDriver extends RecordedMetrics, Seeding {
  /** Called before the node opens. */
  open?(): Promise<void>
  /** The app starts a fetched release without another decision, and `onDecisionDue` makes one. */
  readonly installsAtOnce?: boolean
  /** The driver should call `reconcile` soon. */
  onDecisionDue(): void
  prepareInput(input: DecideInput): DecideInput
}

export interface Reconciled extends Decided {
  readonly published: Promise<number>
}

/**
 * Returns the release if it may be fetched under the current trust. Throws
 * `THRESHOLD_NOT_MET`, or `HALTED` if the fleet or a quorum stopped it.
 */
function requirePermitted(
  name: string,
  trustState: TrustState,
  admitted: readonly KnownRelease[],
  halted: readonly Bytes[]
): KnownRelease {
  const id = fromZ32(name)
  const known = admitted.find((candidate) => equal(candidate.id, id))
  if (known === undefined) {
    throw new OtaError('THRESHOLD_NOT_MET', `release ${name} is not admitted here`, {
      hint: 'wait for its release event'
    })
  }
  const { have, need } = permission(trustState, known)
  if (have < need) {
    const facts = { have, need }
    const text = `release ${name} has ${have} of ${need} signatures of current keys`
    throw new OtaError('THRESHOLD_NOT_MET', text, { facts })
  }
  const isHalted = halted.some((candidate) => equal(candidate, id))
  if (isHalted || refusals(trustState, id).aborted.length > 0) {
    throw new OtaError('HALTED', `release ${name} was halted and must not be started`)
  }
  return known
}

/** Returns a callback that emits `progress` at most once a second, and on completion. */
function createProgressReporter(
  clock: Clock,
  events: EventStream,
  release: ReleaseInfo
): (progress: DownloadProgress) => void {
  let lastReportMs = -Infinity
  return ({ blocks, blocksNeeded, bytes, bytesNeeded, rate, peers, msLeft }) => {
    const nowMs = clock.steadyMs()
    const isComplete = blocksNeeded > 0 && blocks === blocksNeeded
    if (nowMs - lastReportMs < SECOND && !isComplete) return
    lastReportMs = nowMs
    events.emit({ tag: 'progress', release, bytes, bytesNeeded, rate, peers, msLeft })
  }
}

/**
 * Returns a subscription's source of time. Reading it after a clock jump first shifts the stored
 * timestamps, so call it before reading `memory`.
 */
export function subscriptionTime(
  clock: Clock,
  memory: Pick<SubscriptionStateFile, 'value' | 'set'>
): () => number {
  const timeline = new Timeline(clock)
  const update = (map: TimeMap): void => {
    const { rollout, trial } = memory.value
    memory.set({
      rollout: mapRolloutTimes(rollout, map),
      trial: mapTimes(trial, map, ['startedMs'])
    })
  }
  // The clock may have been set back while the program was not running.
  update((ms) => Math.min(ms, timeline.nowMs()))
  return () => {
    const jumpMs = timeline.jumpMs()
    if (jumpMs !== 0) update(timeline.accept(jumpMs))
    return timeline.nowMs()
  }
}

interface TrialContext {
  readonly nowMs: number
  /** How often the signers have resumed the release's rollout. */
  readonly resume: number
  /** The release is newer than the running one, so that a return to it is a second try. */
  readonly isNewer?: boolean
}

type Change = Partial<SubscriptionState>

function runOf({ rollout }: SubscriptionState, release: string): Run | undefined {
  return rollout.runs[toHex(fromZ32(release))]
}

function hasCompleted(state: SubscriptionState, release: string): boolean {
  return runOf(state, release)?.phase === 'completed'
}

/** Records that `release` is running. A first install is not a trial, since it has no baseline. */
export function afterRunning(
  before: SubscriptionState,
  release: string | null,
  context: TrialContext
): Change {
  const { running, previous, trial } = before
  const base = { running: release, previous: running ?? previous }
  if (release === null) return base
  // A rollback clears the trial, unless it records a failure.
  if (running === null || (release === previous && context.isNewer !== true)) {
    return { ...base, trial: trial?.state === 'failed' ? trial : null }
  }
  const tries = trial?.release === release ? trial.tries : 0
  const { resume, nowMs: startedMs } = context
  return { ...base, trial: { release, resume, startedMs, state: 'running', cause: 'none', tries } }
}

/** Records a failure. If `release` was running, the previous release takes its place. */
export function afterFailed(
  before: SubscriptionState,
  { release, cause }: { readonly release: string; readonly cause: FailureCause },
  context: TrialContext
): Change {
  const { running, previous, trial } = before
  const existing = trial?.release === release ? trial : null
  // The updater reports a failure at its next check, by which time the signers may have resumed.
  const resume = runOf(before, release)?.resume ?? context.resume
  const failure = { release, resume, isCompleted: hasCompleted(before, release) }
  return {
    ...withFailure(before, failure, context.nowMs),
    trial: {
      release,
      resume: existing?.resume ?? context.resume,
      startedMs: existing?.startedMs ?? context.nowMs,
      state: 'failed',
      cause: cause === 'crash' ? 'crash-loop' : cause,
      tries: (existing?.tries ?? 0) + 1
    },
    ...(running === release ? { running: previous, previous: null } : {})
  }
}
