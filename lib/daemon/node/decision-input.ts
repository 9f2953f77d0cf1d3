/**
 * Collects the input of `decide`, the pure function that says what this node should do in a rollout: its
 * configuration, the state of its upgrade (`op`) and app, and what it knows of its peers.
 */

import type { Bytes } from '../../core/base/bytes.ts'
import { isBefore, isRestartOp } from '../../core/cutover/edges/operation.ts'
import { canShadowEarly } from '../../core/cutover/edges/pre-install-check.ts'
import { failedRollbackOf } from '../../core/cutover/failure-state.ts'
import { requestedRetries } from '../../core/cutover/quarantine.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import { probeFault, type PartFault } from '../../core/records/node-faults.ts'
import { metricsOf } from '../../core/rollout/plan/gate-extensions.ts'
import { tierThresholds } from '../../core/rollout/progress/responsibility.ts'
import { absentFor } from '../../core/rollout/reporting/absence.ts'
import type {
  DecideInput,
  EraFacts,
  Health,
  MetricMeasurements,
  NodeFacts
} from '../../core/rollout/state/input.ts'
import type { RolloutMemory } from '../../core/rollout/state/memory.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { clockErrorMs } from '../../net/replica/bounded-clock.ts'
import { measuredSinceMs } from '../../net/replica/metric-history.ts'
import { hasStatementsOf } from '../../net/replica/network.ts'
import { appHealth, unexplainedFailure } from './app-health.ts'
import type { NodeDeps, NodeOptions } from './dependencies.ts'
import type { DataFacts } from './installed-formats.ts'
import {
  buildOperatorPolicy,
  decodeIds,
  type IneligibleRelease,
  type OperatorOverrides
} from './operator/overrides.ts'
import type { PersistedState } from './persisted-state.ts'

/**
 * If another instance of the app answers the probes, their success says nothing about this release, so the
 * health is marked as undecided. Exits and failed probes still count.
 */
export function withProbeDoubt(health: Health | null, parts?: readonly PartFault[]): Health | null {
  if (probeFault(parts) === undefined) return health
  const known = { loopedMs: null, isBad: false, ...health, isUnprobed: true }
  return known.isBad || known.loopedMs !== null ? known : { ...known, isUndecided: true }
}

/** The node state that a rollout decision reads. */
export interface DecisionState extends Pick<NodeFacts, 'sources' | 'highest'> {
  readonly trustState: TrustState
  readonly state: CutoverState
  readonly memory: RolloutMemory
  readonly persisted: PersistedState
  readonly trustSettled: boolean
  readonly overrides: OperatorOverrides
  readonly unfit: readonly IneligibleRelease[]
  readonly eras: EraFacts
  readonly data: DataFacts
  readonly analysis?: Pick<NodeFacts, 'analysis' | 'hasBaseline' | 'outOfStepFor'>
  readonly stops?: Partial<NodeFacts> | undefined
}

type Services = Pick<
  NodeDeps,
  'pool' | 'gossip' | 'readings' | 'responsibility' | 'partFaults' | 'hasFoundHostFault'
>

/** Builds the input for a rollout decision. */
export function buildDecisionInput(
  services: Services,
  options: NodeOptions,
  current: DecisionState,
  time: { readonly nowMs: number; readonly steadyMs: number }
): DecideInput {
  const { state, persisted, trustState, memory, overrides } = current
  const { op, pointer } = state
  const { ownUpgrade, restarted } = persisted
  // A suspended node is not serving, so it takes the next release as a first install.
  const isSuspended = pointer !== null && state.suspended.includes(pointer.release)
  const { selfStartedMs = null } = options
  const daemonStartMs = selfStartedMs === null ? null : time.nowMs - (time.steadyMs - selfStartedMs)
  return {
    nowMs: time.nowMs,
    trustState,
    pool: services.pool,
    memory,
    self: {
      nodeKey: options.pair.key,
      member: services.pool.memberOf(options.pair.key) !== null,
      platform: options.platform,
      channel: options.channel,
      tier: effectiveTier(options.tier, services.responsibility?.() ?? 0),
      level: options.level,
      hold: state.held,
      pinned: toId(overrides.pinned ?? undefined),
      skipped: decodeIds(overrides.skipped),
      applied: decodeIds(persisted.applied),
      appliedNow: decodeIds(overrides.now),
      operatorPolicy: buildOperatorPolicy(options, overrides, current.unfit),
      canRestore: selfStartedMs === null,
      labels: overrides.labels,
      daemon: options.daemon,
      keyring: options.keyring,
      attest: options.attest ?? 0,
      eras: current.eras,
      absentFor: absentFor(memory, time.nowMs),
      hasMirror: options.hasMirror ?? false,
      refusesRestart: options.refusesRestart ?? false
    },
    node: {
      running: isSuspended ? null : toId(pointer?.release),
      previous: toId(pointer?.prev?.release),
      ...rollbackFacts(state),
      ...current.data,
      ...quarantineFacts(state, time.nowMs, services.hasFoundHostFault),
      staged: op?.state === 'waiting' && op.turn === 'no' ? toId(op.release) : null,
      ...shadowFacts(op, persisted),
      busy: isBusy(state) ? toId(op?.release) : null,
      busyWith: op?.state === 'back' ? 'rollback' : op?.turn === 'shadow' ? 'shadow' : undefined,
      bootedMs: (state.isRebooted ? state.recoveredMs : null) ?? undefined,
      upgrade: ownUpgrade && { ...ownUpgrade, release: fromZ32(ownUpgrade.release) },
      attempted: decodeIds(Object.keys(persisted.attempts)),
      restarted,
      sources: current.sources,
      highest: current.highest,
      ...current.analysis,
      ...current.stops,
      health: withProbeDoubt(appHealth(state, daemonStartMs), services.partFaults?.()),
      ...unexplainedFailure(state),
      // Computed lazily: needed only at enrolment and at the end of a bake.
      get metrics() {
        return localMetrics(services.readings, options.channel, current)
      }
    },
    network: networkFacts(services.gossip, current, time)
  }
}

function shadowFacts(
  op: CutoverState['op'],
  { attempts, shadowed }: PersistedState
): Pick<NodeFacts, 'needsShadow' | 'shadowed' | 'unexpectedEgressOf'> {
  return {
    needsShadow: op !== null && canShadowEarly(op) && !(op.release in attempts),
    shadowed: shadowed && { ...shadowed, release: fromZ32(shadowed.release) },
    unexpectedEgressOf: op?.verdicts?.egress === 'fail' ? toId(op.release) : null
  }
}

function rollbackFacts(
  state: DecisionState['state']
): Pick<DecideInput['node'], 'cannotRollBack' | 'hasReturned'> {
  const failed = failedRollbackOf(state) ?? state.lastFailedRollback
  return {
    cannotRollBack: state.op?.state === 'stuck' || state.scheduledRollback?.atMs === null,
    hasReturned: failed !== null && failed.release === state.pointer?.release && !failed.isRequested
  }
}

function networkFacts(
  gossip: NodeDeps['gossip'],
  { trustSettled, trustState }: DecisionState,
  time: { readonly nowMs: number; readonly steadyMs: number }
): DecideInput['network'] {
  const peers = gossip.peers()
  return {
    peers: peers.length,
    nameOf: (key) => gossip.status?.table.nameOf(key) ?? null,
    blockReasonOf: (key) => gossip.status?.table.blockReasonOf(key) ?? null,
    suspendersOf: (...args) => gossip.status?.table.suspendersOf(...args) ?? [],
    versionOf: (key) => gossip.status?.table.versionOf(key) ?? null,
    responsibilities: () => gossip.status?.table.responsibilities(),
    countFollowers: (channel) => gossip.status?.table.countFollowers(channel) ?? 0,
    settledSince: (sinceMs, which) => gossip.settled(time.steadyMs - (time.nowMs - sinceMs), which),
    coverage: (release, resume) => gossip.coverage(release, resume),
    lacksStatements() {
      const known = gossip.peers().filter(({ digest }) => digest !== null)
      return known.length > 0 && !known.some(hasStatementsOf(trustState))
    },
    clockSkewMs: gossip.clockSkewMs(),
    clockErrorMs: clockErrorMs(peers),
    trustSettled
  }
}

function quarantineFacts(
  state: CutoverState,
  nowMs: number,
  hasFoundHostFault: NodeDeps['hasFoundHostFault']
): Pick<NodeFacts, 'quarantine' | 'retriesRequested' | 'lastFailure'> {
  const isTooBusy = (release: string, code: string): boolean =>
    code === 'slow-host' && hasFoundHostFault?.(release) !== true
  const quarantine = state.quarantine
    .filter(({ active, why, by }) => active || (why === 'host' && by === 'retry'))
    .map(({ release, why, code, nextMs, active, tries }) => ({
      release: fromZ32(release),
      why,
      // The retry is due; the release's plan decides whether it is allowed.
      retryAtMs: active ? nextMs : nowMs,
      tries,
      cannotBuild: code === 'cannot-build',
      isInconclusive: code === 'inconclusive' || isTooBusy(release, code),
      isDiagnosing: isTooBusy(release, code) && tries <= 1
    }))
  const { lastFailure: last } = state
  const lastFailure = last && { ...last, release: fromZ32(last.release) }
  return { quarantine, retriesRequested: decodeIds(requestedRetries(state)), lastFailure }
}

/** Local measurements of the metrics that the channel's newest release lists. */
function localMetrics(
  readings: NodeDeps['readings'],
  channel: string,
  { trustState, memory, state }: DecisionState
): MetricMeasurements | null {
  const [newest] = admittedReleases(trustState, channel)
  const running = state.pointer?.release
  if (readings === undefined || newest === undefined || running === undefined) return null
  const specs = metricsOf(newest.body.policy) ?? []
  return readings.measure(specs, { running, sinceMs: measuredSinceMs(memory) })
}

/**
 * The number of stages by which this node upgrades later. That is the configured tier, raised to at
 * least 1 if the app's `responsibility` is 34 or more, and to 2 if it is 67 or more.
 */
export function effectiveTier(tier: 0 | 1 | 2, responsibility: number): 0 | 1 | 2 {
  if (tier === 2 || responsibility >= tierThresholds[2]) return 2
  return tier === 1 || responsibility >= tierThresholds[1] ? 1 : 0
}

function toId(name: string | undefined): Bytes | null {
  return name === undefined ? null : fromZ32(name)
}

/** Whether an upgrade is past the waiting state and must not be requested again. */
function isBusy({ op }: CutoverState): boolean {
  if (op === null) return false
  if (isRestartOp(op)) return true
  if (op.state === 'stuck') return false
  return !isBefore(op.state, 'snapshot') || (op.state === 'waiting' && op.turn !== 'no')
}
