/**
 * Follows each channel's rollout from the publisher, for `status`, `--wait` and the dashboard. It runs the
 * nodes' own `decide` on the evidence that it has, as if it were a node that never upgrades, and combines the
 * result with the nodes' status reports into a state, a summary and an estimate of the time left.
 */

import { isCheckedRollback } from '../../core/records/authority/pace-extension.ts'
import { alloc, equal, toHex } from '../../core/base/bytes.ts'
import type { Authority } from '../../core/authority/authority.ts'
import type {
  Attestations,
  Brakes,
  WithholdingClaim,
  Freshness
} from '../../core/evidence/roles/types.ts'
import { approvalsView, type ApprovalsView } from '../../core/rollout/approval/summary.ts'
import { isBusy } from '../../core/cutover/guard/wait-text.ts'
import { releaseFacts, type ChannelFacts } from '../../core/problems/facts.ts'
import { listProblems } from '../../core/problems/list.ts'
import { changeFacts, findTrial } from '../../core/problems/variables.ts'
import { ROLE } from '../../core/records/authority/roles.ts'
import { hasSucceeded, isRetrying, isWithdrawn } from '../../core/evidence/reports/reporter.ts'
import { isVotedDown } from '../../core/rollout/approval/votes.ts'
import { decide } from '../../core/rollout/decide/decide.ts'
import type { Decision, RolloutView } from '../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import { emptyMemory, type RolloutMemory } from '../../core/rollout/state/memory.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import {
  admittedReleases,
  compareOrder,
  conflictingReleases
} from '../../core/trust/state/release-order.ts'
import { SECOND } from '../../core/base/units.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import { emptyView } from '../../core/rollout/decide/rollout-view.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { evictOldest } from '../../core/base/collections.ts'
import { analysisCodes } from '../../core/records/status-report.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { releaseInService } from '../../core/rollout/outcome/in-service.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { PublisherContext } from '../context.ts'
import { readKnownNodes } from '../members/known-nodes.ts'
import { ampleTraffic, noTraffic } from '../../core/rollout/plan/duration.ts'
import { findAwaited, findStepFacts } from './awaited-evidence.ts'
import { rolloutPace } from '../estimate/fleet-pace.ts'
import { NodePoller } from './node-poller.ts'
import { combineChecks, combineRates, countServing } from './node-rows.ts'
import {
  adoption,
  asLastReported,
  awaitedMembers,
  countedNodes,
  failedNodes,
  countNotServing,
  reportingNodes,
  rolloutState,
  sampleScale,
  isBlamed,
  troubleWith,
  type ObservedRollout,
  type RolloutState
} from './rollout-state.ts'
import { observedOutlook, summarizeRollout } from './rollout-summary.ts'
import { StepTimes } from './step-times.ts'
import { stageProgress } from './stage-progress.ts'
import type { Comparison, NodeList, NodeRow, RolloutSummary } from './types.ts'
import { UnresolvedFindings, type UnresolvedTimes } from '../../core/problems/outlook-waits.ts'
import { thisPlatform } from '../pack/platform.ts'
import type { PublisherPeer } from '../network/publisher-peer.ts'
import { type FleetKnowledge, outcomeOf } from '../../core/rollout/outcome/outcome.ts'
import { intermittentProgress } from '../../core/rollout/outcome/intermittent-progress.ts'
import { networkRules, type NetworkRules } from '../../core/evidence/modes.ts'
import { summarizeFollowers } from './followers.ts'
import { followFleet, isAheadOfFleet, isFirstInstall } from './follow-fleet.ts'
import { impactOf, rolloutRows } from './rollout-rows.ts'
import type { Outlook } from '../../core/problems/problem.ts'

/** The highest rate of anti-entropy rounds that peers answer. */
const syncIntervalMs = 10 * SECOND
const measuredReleasesMax = 16

interface EvaluatedRollout {
  readonly facts: ReleaseFacts
  readonly view: RolloutView
  readonly elapsedMs: number
  /** The keys of the open stage's canaries, in a plan with stages. */
  readonly stage?: ReadonlySet<string>
  readonly network: NetworkRules
}

/** Beacon freshness and any statements beacons report that are missing locally. */
export interface BeaconStatus {
  readonly freshness: Freshness
  readonly claim: WithholdingClaim | null
}

export interface ChannelStatus {
  readonly channel: string
  /** The release of the rollout, or the newest one. */
  readonly release: KnownRelease
  /** The channel's releases, newest first. */
  readonly releases: readonly KnownRelease[]
  readonly view: RolloutView
  readonly state: RolloutState
  /** For how long this observer has seen the release in that state. */
  readonly stateAgeMs: number
  readonly unresolved?: UnresolvedTimes
  /** The verdict in a sentence. Escape it for a terminal. */
  readonly summary: string
  readonly progress: RolloutSummary
  readonly nodeRows: readonly NodeRow[]
  /** What the channel's problems are computed from. */
  readonly facts: ChannelFacts
  readonly brakes: Brakes
  /** Attestations per platform. */
  readonly attested: readonly Attestations[]
  readonly attestNeed: number
  /** Shadow results, operator votes and the external endorsement. */
  readonly approvals: ApprovalsView
}

/** Evaluates rollouts as a non-member, keeping decision state in memory between polls. */
export class RolloutObserver {
  readonly #publisher: PublisherContext
  readonly #authority: Authority
  readonly #peer: PublisherPeer
  readonly #decisions = new Map<string, Decision>()
  readonly #states = new Map<string, { readonly state: string; readonly sinceMs: number }>()
  /** By channel, the release in service and the steady time at which it was seen to enter it. */
  readonly #inService = new Map<
    string,
    { readonly release: string | undefined; readonly sinceMs: number }
  >()
  /** By release and node, the last row with rates. */
  readonly #measured = new Map<string, Map<string, NodeRow>>()
  readonly #unresolved = new Map<string, UnresolvedFindings>()
  #syncedMs = -Infinity
  readonly nodes: NodePoller
  readonly steps: StepTimes

  constructor(publisher: PublisherContext, authority: Authority, peer: PublisherPeer) {
    this.#publisher = publisher
    this.#authority = authority
    this.#peer = peer
    this.nodes = new NodePoller(publisher.clock, authority, peer)
    this.steps = new StepTimes(publisher)
  }

  /** Reads what this home remembers of steps and nodes. Repeat it to take in new revocations. */
  async load(): Promise<void> {
    await this.steps.load()
    this.nodes.remember(await readKnownNodes(this.#publisher))
  }

  freshness(): BeaconStatus {
    const nowMs = this.#publisher.clock.wallMs()
    const { pool } = this.#peer
    return { freshness: pool.freshness(nowMs), claim: pool.claim(nowMs) }
  }

  poll(list: NodeList = this.nodes.read()): readonly ChannelStatus[] {
    const { releases } = this.#authority.trustState
    const channels = [...new Set(releases.map(({ body }) => body.channel))]
    const rows = channels.flatMap((channel) => this.#pollChannel(channel, list) ?? [])
    const steadyMs = this.#publisher.clock.steadyMs()
    const isOpen = rows.some(({ release }) => this.outcomeOf(release) === null)
    if (isOpen && list.peers > 0 && steadyMs >= this.#syncedMs + syncIntervalMs) {
      this.#syncedMs = steadyMs
      this.#peer.gossip?.startSyncRound()
    }
    return rows
  }

  /** How a release's rollout ended, as of the last poll. */
  outcomeOf({ id, body }: KnownRelease): ObservedRollout['outcome'] {
    if (refusals(this.#authority.trustState, id).aborted.length > 0) return 'aborted'
    const hex = toHex(id)
    const fleet = this.#fleet()
    const facts = channelReleases(fleet.trustState, body.channel).find((other) => other.hex === hex)
    const outcome = facts === undefined ? null : outcomeOf('verdict', fleet, facts)
    if (outcome !== null) return outcome
    const decision = this.#decisions.get(body.channel)
    if (decision?.halted.some((other) => equal(other, id))) return 'halted'
    // Without an app, `decide` does not list a first release that may have had predecessors.
    const hasReplaced = facts?.first === true && decision?.memory.runs[hex]?.phase === 'completed'
    if (hasReplaced || decision?.completed.some((other) => equal(other, id)))
      return facts !== undefined && isAheadOfFleet(fleet, facts) ? null : 'completed'
    // The votes on older releases may have been dropped.
    const isFollowed = decision?.memory.runs[hex] !== undefined && this.#peer.isSettled(0)
    return isFollowed && isVotedDown(fleet, hex, body.policy) ? 'rejected' : null
  }

  isFirst({ id, body }: KnownRelease): boolean {
    const fleet = this.#fleet()
    const releases = channelReleases(fleet.trustState, body.channel)
    return releases.some((facts) => isFirstInstall(fleet, facts) && equal(facts.id, id))
  }

  #fleet(nowMs = this.#publisher.clock.wallMs()) {
    return { trustState: this.#authority.trustState, pool: this.#peer.pool, nowMs }
  }

  /** Evaluates the channel's open rollout, or else its newest release. */
  #evaluate(channel: string, nowMs: number): EvaluatedRollout | null {
    const { pool } = this.#peer
    const releases = channelReleases(this.#authority.trustState, channel)
    const before = this.#decisions.get(channel)?.memory ?? emptyMemory
    const input = this.#input(channel, followFleet(before, releases, this.#fleet(nowMs)), nowMs)
    const decision = decide(input)
    this.#decisions.set(channel, decision)
    const { view, memory } = decision
    const viewed = releases.find(({ id }) => view.release !== null && equal(id, view.release))
    const facts = viewed && this.outcomeOf(viewed.known) === null ? viewed : releases.at(-1)
    if (facts === undefined) return null
    const network = networkRules(pool)
    if (facts !== viewed) {
      return { facts, view: { ...emptyView, members: view.members }, elapsedMs: 0, network }
    }
    const canaries = pool.reporters(facts.hex).filter(({ arm }) => arm === 'canary')
    const failed = canaries.filter((node) => node.result.kind === 'failed' || isRetrying(node))
    const { hasStages, isIntermittent } = facts.rollout.rules
    const sinceMs = !hasStages
      ? Math.max(0, ...canaries.map(({ receivedMs }) => receivedMs))
      : memory.runs[facts.hex]?.staged.bakeMs
    const isAhead = view.phase === 'completed' && this.outcomeOf(facts.known) === null
    const phase = isAhead ? 'baking' : view.phase
    const shown = { ...view, phase, failures: Math.max(view.failures, failed.length) }
    if (isIntermittent) {
      const elapsedMs = Math.max(0, nowMs - intermittentProgress(input, facts).openedMs)
      return { facts, view: shown, elapsedMs, network }
    }
    const step = [facts.hex, view.resume, hasStages ? view.stage : canaries.length].join('/')
    return {
      facts,
      view: shown,
      network,
      ...(hasStages && {
        stage: new Set(
          canaries.flatMap((node) => (node.stage === view.stage ? toZ32(node.key) : []))
        )
      }),
      elapsedMs: sinceMs ? Math.max(0, nowMs - this.steps.startOf(step, sinceMs)) : 0
    }
  }

  #pollChannel(channel: string, list: NodeList): ChannelStatus | null {
    const { atMs: nowMs } = list
    const evaluated = this.#evaluate(channel, nowMs)
    if (evaluated === null) return null
    const fleet = this.#fleet(nowMs)
    const { trustState, pool } = fleet
    const { facts, view } = evaluated
    const { id, hex, known: release } = facts
    const { artifacts, policy, label } = release.body
    const approvals = approvalsView(fleet, id)
    const nodeRows = list.nodes.filter((node) => (node.channel ?? channel) === channel)
    const observed: ObservedRollout = {
      release: toZ32(id),
      label: label || toShortZ32(id),
      isFirst: isFirstInstall(fleet, facts),
      isRollback: isCheckedRollback(policy),
      peers: list.peers,
      isRefused: list.isRefused,
      rivals: conflictingReleases(trustState, release).map(
        (other) => other.body.label || toShortZ32(other.id)
      ),
      outcome: this.outcomeOf(release),
      abortReason: abortReasonOf(trustState, release),
      view,
      isSuspended: Boolean(this.#decisions.get(channel)?.memory.runs[hex]?.suspension),
      shadows: approvals.shadows,
      canaries: this.#canaries(hex),
      pending: pendingNodes(pool, hex),
      nodes: countedNodes(nodeRows).map(asLastReported),
      scale: sampleScale(list)
    }
    const state = rolloutState(observed)
    const inService = findInService(fleet, facts, observed, state)
    const channelFacts = this.#channelFacts(observed, facts, inService?.release)
    const problems = listProblems({ channels: [channelFacts] })
    const isSpreading = state === 'completed' && !observed.isFirst && facts.widenTo === 0
    const followers = summarizeFollowers(list, { ...observed, channel }, isSpreading ? facts : null)
    const known = { ...observed, problems }
    const outlook = observedOutlook(known, state, channelFacts)
    const variablesTrial = findTrial(channelFacts.nodes, channelFacts.changes ?? [])
    const progress = {
      ...describeProgress(known, evaluated, { state, outlook }, this.#ratesOf(observed)),
      ...(followers && { followers }),
      ...(variablesTrial && { variablesTrial }),
      inService
    }
    return {
      channel,
      release,
      releases: admittedReleases(trustState, channel),
      view,
      state,
      stateAgeMs: this.#stateAgeMs(channel, `${hex} ${state}`),
      unresolved: this.#unresolvedTimes(channel, observed, state),
      summary: progress.summary,
      progress,
      nodeRows,
      facts: channelFacts,
      brakes: pool.brakes(hex, nowMs),
      attested: artifacts.map((_, index) => pool.attestations(hex, index, nowMs)),
      attestNeed: Math.max(attestNeeded(trustState), policy.approvals.attest),
      approvals
    }
  }

  #channelFacts(
    observed: ObservedRollout,
    { hex, known, rollout }: ReleaseFacts,
    inService: string | undefined
  ): ChannelFacts {
    const { release, outcome, nodes, isFirst, view } = observed
    const { channel } = known.body
    const nowMs = this.#publisher.clock.steadyMs()
    const last = this.#inService.get(channel)
    const sinceMs =
      last === undefined ? -Infinity : last.release === inService ? last.sinceMs : nowMs
    this.#inService.set(channel, { release: inService, sinceMs })
    const { connectedForMs } = this.nodes
    const { trustState, pool, nowMs: wallMs } = this.#fleet()
    const retrying = pool.reporters(hex).filter(isRetrying)
    return {
      channel,
      nowMs: wallMs,
      releases: releaseFacts(trustState, channel),
      changes: changeFacts({ trustState, trials: pool.trials, nowMs: wallMs }, channel),
      rollout: {
        release,
        outcome: outcome ?? (isFirst ? 'completed' : null),
        stage: view.stage,
        passes: view.good,
        admitsEveryNode: rollout.rules.isImmediate,
        retrying: new Set(retrying.map(({ key }) => toZ32(key)))
      },
      inService: inService === undefined ? null : { release: inService, forMs: nowMs - sinceMs },
      knowsMembers: networkRules(this.#peer.pool).knowsMembers,
      names: new Map(nodes.map(({ key, name }) => [key.slice(0, 8), name])),
      // Until nodes have had the time to answer, a report of any age is shown as their state.
      nodes: reportingNodes(observed).filter(({ ageMs }) => ageMs <= connectedForMs)
    }
  }

  /** Nodes stop reporting a comparison when they retry, restart or hear of a newer release. */
  #ratesOf({ nodes, release }: ObservedRollout): Comparison | null {
    const known = this.#measured.get(release) ?? new Map<string, NodeRow>()
    for (const node of nodes) if (node.rates?.release === release) known.set(node.key, node)
    this.#measured.set(release, known)
    evictOldest(this.#measured, measuredReleasesMax)
    return combineRates([...known.values()], release)
  }

  #canaries(hex: string): ObservedRollout['canaries'] {
    if (!this.#peer.isSettled(0)) return undefined
    const canaries = this.#peer.pool.reporters(hex).filter(({ arm }) => arm === 'canary')
    const withdrawn = canaries.filter(isWithdrawn).map(({ key }) => toZ32(key))
    return { count: canaries.length - withdrawn.length, withdrawn: new Set(withdrawn) }
  }

  #unresolvedTimes(
    channel: string,
    rollout: ObservedRollout,
    state: RolloutState
  ): UnresolvedTimes {
    const findings = this.#unresolved.get(channel) ?? new UnresolvedFindings()
    this.#unresolved.set(channel, findings)
    return findings.observe(rollout, state, this.#publisher.clock.steadyMs())
  }

  #stateAgeMs(channel: string, state: string): number {
    const nowMs = this.#publisher.clock.steadyMs()
    const last = this.#states.get(channel)
    if (last?.state === state) return nowMs - last.sinceMs
    this.#states.set(channel, { state, sinceMs: nowMs })
    return 0
  }

  #input(channel: string, memory: RolloutMemory, nowMs: number): DecideInput {
    const { gossip } = this.#peer
    return {
      ...this.#fleet(nowMs),
      self: {
        nodeKey: alloc(32),
        member: false,
        platform: thisPlatform(),
        channel,
        tier: 1,
        level: 'notify',
        hold: true,
        pinned: null,
        skipped: [],
        applied: []
      },
      node: {
        running: null,
        previous: null,
        quarantine: [],
        staged: null,
        busy: null,
        upgrade: null
      },
      network: {
        peers: gossip?.peers().length ?? 0,
        nameOf: (key) => gossip?.names.nameOf(key) ?? this.nodes.rememberedName(toZ32(key)),
        blockReasonOf: (key) => gossip?.status.table.blockReasonOf(key) ?? null,
        suspendersOf: (release) => gossip?.status.table.suspendersOf(release) ?? [],
        versionOf: (key) => gossip?.status.table.versionOf(key) ?? null,
        responsibilities: () => gossip?.status.table.responsibilities(),
        settledSince: () => this.#peer.isSettled(0),
        coverage: (release, resume) => gossip?.coverage(release, resume) ?? 0,
        clockSkewMs: gossip?.clockSkewMs() ?? null,
        trustSettled: true
      },
      memory
    }
  }
}

function abortReasonOf(trustState: TrustState, { id }: KnownRelease): string | undefined {
  const [abort] = refusals(trustState, id).aborted
  return abort && trustState.controls.find((control) => equal(control.id, abort))?.body.reason
}

/** The keys of the canaries that have yet to report a result. */
function pendingNodes(pool: PoolView, hex: string): ReadonlySet<string> {
  const pending = pool
    .reporters(hex)
    .filter((node) => node.arm === 'canary' && node.result.kind !== 'failed')
    .filter((node) => !hasSucceeded(node) && !isWithdrawn(node))
  return new Set(pending.map(({ key }) => toZ32(key)))
}

function describeProgress(
  observed: ObservedRollout,
  { facts, view, elapsedMs, network, stage }: EvaluatedRollout,
  { state, outlook }: { readonly state: RolloutState; readonly outlook: Outlook | null },
  rates: Comparison | null
): RolloutSummary {
  const { release, label } = observed
  const { nodes, running } = adoption(observed)
  const { rollout, known } = facts
  const isUnmeasured =
    (view.unmeasured ?? 0) > 0 ||
    observed.nodes.some(
      (node) => node.release === release && node.reason?.code === analysisCodes.unmeasured
    )
  // Older nodes show their traffic only by their results.
  const seenTraffic = isUnmeasured ? noTraffic : view.good > 0 ? ampleTraffic : null
  const { pending = new Set<string>() } = observed
  const awaited = findAwaited(observed.nodes, release, pending)
  const pace = rolloutPace(observed.nodes, rollout.policy)
  const isOpen = observed.outcome === null && awaited.text !== null
  const trouble = troubleWith(observed)
  const words = summarizeRollout(observed, state, outlook)
  const { delay } = words
  const impact = impactOf(observed)
  const isRetried =
    trouble.some(({ kind }) => kind === 'regression') && (view.small || view.good === 0)
  // Nobody can say when a rollout goes on that waits for one of these.
  const isWaiting =
    delay === 'outage' || delay === 'planned' || isRetried || awaitedMembers(observed) !== null
  const awaitsHooks = observed.nodes.some(
    (node) => node.target === release && isBusy(node.faults?.waiting)
  )
  return {
    channel: known.body.channel,
    release,
    label,
    state,
    serving: countServing(observed.nodes, observed.scale),
    ...words,
    rows: rolloutRows(observed),
    ...(impact && { impact }),
    ...(outlook && { outlook }),
    processes: combineChecks(observed.nodes, release),
    ...countNotServing(observed),
    ...(observed.isFirst
      ? { stages: [], leftMs: null }
      : stageProgress({
          rollout,
          view,
          state: isWaiting && state !== 'completed' ? 'failing' : state,
          nodes,
          network,
          elapsedMs,
          ...pace,
          traffic: pace.traffic ?? seenTraffic,
          step: findStepFacts(observed.nodes, release, { pending, stage: stage ?? null })
        })),
    ...(isOpen && { awaited: awaited.text }),
    nodes,
    running,
    failures: Math.max(view.failures, failedNodes(observed).length),
    troubled: new Set(trouble.map(({ node }) => node?.key)).size,
    isBlamed: isBlamed(observed),
    ...(awaitsHooks && { awaitsHooks }),
    rates
  }
}

/** Organisations that must attest before a node installs; 0 without the role. */
function attestNeeded({ trust }: TrustState): number {
  return trust?.body.roles.find(({ role }) => role === ROLE.build)?.threshold ?? 0
}

/**
 * The release in service by the fleet's verdicts. If no node runs that one, as before the first
 * verdict or after a rollback by hand, it is the earlier release that most nodes run.
 */
function findInService(
  fleet: FleetKnowledge,
  current: ReleaseFacts,
  observed: ObservedRollout,
  state: RolloutState
): NonNullable<RolloutSummary['inService']> | null {
  const { channel } = current.known.body
  const describe = ({ id, known }: ReleaseFacts) => ({
    release: toZ32(id),
    label: known.body.label || toShortZ32(id),
    running: adoption({ ...observed, release: toZ32(id) }).running,
    ...countNotServing({ ...observed, release: toZ32(id) })
  })
  const decided = state === 'completed' ? current : releaseInService(fleet, channel)
  const others = channelReleases(fleet.trustState, channel).filter(({ hex }) => hex !== current.hex)
  const later = others
    .filter(({ known }) => decided !== null && compareOrder(known.body, decided.known.body) > 0)
    .find((facts) => isCompletedOnMostNodes(fleet, facts, observed.nodes))
  if (later !== undefined) return describe(later)
  if (decided !== null && describe(decided).running > 0) return describe(decided)
  const used = others.filter(({ id }) =>
    observed.nodes.some(({ release }) => release === toZ32(id))
  )
  const [commonest] = used.map(describe).toSorted((a, b) => b.running - a.running)
  // A first release may never have worked. It has if nodes upgrade from it, since only those enrol.
  // It has no verdict if its upgrade was released while nodes still watched it.
  const last = decided ?? others.find(({ first, aborted }) => first && !aborted)
  const isProven = last !== undefined && (!last.first || observed.view.canaries > 0)
  return commonest ?? (isProven ? describe(last) : null)
}

/** In an open network, one forged record can tie the verdicts. The nodes that answer then decide. */
export function isCompletedOnMostNodes(
  { pool }: FleetKnowledge,
  { id, hex, aborted }: ReleaseFacts,
  nodes: readonly NodeRow[]
): boolean {
  if (aborted || networkRules(pool).trustsReports) return false
  const signers = new Set(pool.finalVerdicts(hex).completed.map(({ key }) => toZ32(key)))
  const answering = nodes.filter(({ state }) => state !== 'offline' && state !== 'unknown')
  const users = answering.filter(({ key, release }) => release === toZ32(id) && signers.has(key))
  return 2 * users.length > answering.length
}
