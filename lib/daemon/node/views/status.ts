import { toHex } from '../../../core/base/bytes.ts'
import { EXIT, type Code } from '../../../core/base/error-codes.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { maxClockSkewMs as aheadMsMax } from '../../../core/evidence/gossip-interface.ts'
import { isRetrying } from '../../../core/evidence/reports/reporter.ts'
import { wireVersions } from '../../../core/records/frames/connection.ts'
import { probeFault, type PartFault } from '../../../core/records/node-faults.ts'
import { isCrashLoop } from '../../../core/cutover/restart-backoff.ts'
import { reasonCode } from '../../../core/cutover/failure-reasons.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import type { LauncherView } from '../../../host/launcher/types.ts'
import {
  isClockOff,
  type AuthorityCheckInput
} from '../../../core/rollout/approval/authority-checks.ts'
import type { Decision } from '../../../core/rollout/state/decision.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { hasOpenConflict } from '../../../core/trust/state/release-order.ts'
import { isTrustExpired, findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import { refusals } from '../../../core/trust/queries/release-permission.ts'
import { approvalsView } from '../../../core/rollout/approval/summary.ts'
import { approvalNeed } from '../../../core/rollout/eligibility/version-step.ts'
import { includesId } from '../../../core/rollout/state/input.ts'
import { queuedView } from './queued-release.ts'
import type { PersistedState } from '../persisted-state.ts'
import type { NodeSnapshot } from './snapshot.ts'
import type {
  AppView,
  FreshnessView,
  ReleaseView,
  RolloutStatus,
  StatusView,
  RollbackView
} from './views.ts'
import { verdictsLine } from '../../../core/cutover/journal-replay.ts'
import { describeWaits } from '../../../core/rollout/state/wait.ts'

/** Builds the result of `ota-node status`. */
export function buildStatus(snapshot: NodeSnapshot): StatusView {
  const { options, authorityInput, state, persisted, decision, launcher, gossip, overrides } =
    snapshot
  const { trustState } = authorityInput
  const { op, pointer } = state
  const release = (name: string | null | undefined) => releaseView(trustState, name ?? null)
  const alarms = alarmCodes(snapshot)
  return {
    network: toZ32(options.network),
    name: trustState.trust?.body.name ?? null,
    node: toZ32(options.pair.key),
    member: snapshot.member,
    state: op?.state ?? 'idle',
    channel: options.channel,
    level: options.level,
    ...(options.approvesMajor === true && { approve: 'major' }),
    ...approvalView(snapshot),
    held: state.held,
    hold: state.held ? (overrides.hold ?? { untilMs: null, reason: '' }) : null,
    pinned: overrides.pinned,
    skipped: overrides.skipped,
    labels: overrides.labels,
    running: release(pointer?.release),
    previous: release(pointer?.prev?.release),
    next: op?.release === pointer?.release ? null : release(op?.release),
    undo: rollbackView(snapshot),
    fetch: snapshot.download.progress,
    gen: pointer?.gen ?? null,
    stateDigest: snapshot.stateDigest ?? null,
    wayBack: snapshot.isConverted === true ? 'none' : (pointer?.prev?.back ?? null),
    rehearsal: verdictsLine(op),
    app: appView(launcher, state, authorityInput.nowMs),
    treatment: ownUpgradeView(persisted),
    ...(snapshot.analysis && { analysis: snapshot.analysis }),
    restarted: restartedView(persisted),
    rollout: decision === null ? null : rolloutView(snapshot, decision),
    queued: queuedView(snapshot),
    quarantine: state.quarantine
      .filter(({ active }) => active)
      .map(({ release: name, why, code, nextMs }) => ({
        release: name,
        why,
        code: reasonCode(code),
        reason: code,
        ...(snapshot.shortfalls.has(name) && { text: snapshot.shortfalls.get(name) ?? '' }),
        retryMs: nextMs
      })),
    attempts: Object.entries(persisted.attempts).map(([name, count]) => ({
      release: name,
      count
    })),
    trust: trustView(trustState),
    freshness: freshnessView(authorityInput),
    worst: mostSevere([...alarms, ...conditionCodes(snapshot)]) ?? notInstalledCode(snapshot),
    eras: snapshot.eras ?? [],
    peers: gossip.peers().length,
    clockSkewMs: authorityInput.clockSkewMs,
    daemon: options.daemon,
    address: gossip.address(),
    pids: options.pids,
    alarms
  }
}

/** The next release, if it is a major version or a downgrade that the operator has yet to approve. */
function approvalView(snapshot: NodeSnapshot): Pick<StatusView, 'awaitsApproval'> {
  const { authorityInput, decision, options, persisted, state } = snapshot
  const { trustState } = authorityInput
  const next = decision?.about && findStoredRelease(trustState, decision.about)
  if (!next || state.pointer === null || options.level === 'notify') return {}
  const release = toZ32(next.id)
  const isOut = includesId(next.id, decision.halted) || snapshot.overrides.skipped.includes(release)
  if (isOut || persisted.applied.includes(release)) return {}
  const { release: running, prev } = state.pointer
  const installed = { running: fromZ32(running), previous: prev && fromZ32(prev.release) }
  const approvesMajor = options.approvesMajor === true
  const need = approvalNeed({ trustState, ...installed, approvesMajor }, next)
  return need === null ? {} : { awaitsApproval: { ...need, release, label: next.body.label } }
}

/** While another instance answers the probes, the app has not been seen to be healthy. */
export function withProbeFault(status: StatusView, parts: readonly PartFault[]): StatusView {
  const { app, worst } = status
  if (probeFault(parts) === undefined || app?.health !== 'well') return status
  const codes = worst === null ? ['HEALTH_FAILED'] : [worst, 'HEALTH_FAILED']
  return { ...status, app: { ...app, health: 'starting' }, worst: mostSevere(codes) }
}

function releaseView(trustState: TrustState, name: string | null): ReleaseView | null {
  if (name === null) return null
  const known = findStoredRelease(trustState, fromZ32(name))
  // The installed release may predate every retained statement.
  if (known === null) return { release: name, label: '', epoch: 0, seq: 0 }
  const { label, epoch, seq } = known.body
  return { release: name, label, epoch, seq }
}

function ownUpgradeView({ ownUpgrade }: PersistedState): StatusView['treatment'] {
  if (ownUpgrade === null) return null
  const { release, startedMs, state, tries } = ownUpgrade
  return { release, startedMs, state, tries }
}

function restartedView({ restarted }: PersistedState): StatusView['restarted'] {
  return restarted === null ? null : { atMs: restarted.atMs, state: restarted.state }
}

function appView(
  { slots, traffic, hold }: LauncherView,
  state: CutoverState,
  nowMs: number
): AppView | null {
  const slot = slots[state.live]
  if (slot === null) return null
  return {
    pid: slot.pid,
    restarts: slot.exits.length,
    lost: traffic.a.lost + traffic.b.lost + (hold?.lost ?? 0),
    health: appHealth(state, nowMs),
    says: slot.word?.status || null
  }
}

/** The active process's health, from its latest probe, exit or start. */
export function appHealth(
  { slots, live }: CutoverState,
  nowMs: number
): NonNullable<AppView['health']> {
  const slot = slots[live]
  const { status = 'down', exits = [] } = slot ?? {}
  if (isCrashLoop(exits) && nowMs - (exits.at(-1) ?? 0) < MINUTE) return 'failing'
  if (status === 'bad') return 'unwell'
  if (status === 'down' || status === 'ending') return 'down'
  return status === 'healthy' ? 'well' : 'starting'
}

function rolloutView(
  { authorityInput: input, reporters }: NodeSnapshot,
  { view }: Decision
): RolloutStatus | null {
  if (view.release === null) return null
  return {
    release: toZ32(view.release),
    label: findStoredRelease(input.trustState, view.release)?.body.label ?? '',
    phase: view.phase,
    aborted: refusals(input.trustState, view.release).aborted.length > 0,
    stage: view.stage,
    stages: view.stages,
    widthPpm: view.widthPpm,
    treated: view.canaries,
    good: view.good,
    unmeasured: view.unmeasured ?? 0,
    failed: view.failures,
    ...(view.rejections !== undefined && { rejected: view.rejections }),
    retrying: reporters?.(toHex(view.release)).filter(isRetrying).length ?? 0,
    controls: view.controls,
    e: view.e,
    reasons: describeWaits(view.waits),
    ...approvalsView(input, view.release)
  }
}

function trustView({ trust, fork }: TrustState): StatusView['trust'] {
  if (trust === null) return null
  const { version, expiresMs } = trust.body
  return { version, expiresMs, forked: fork.length > 0 }
}

/** Without beacons, only the trust's expiry bounds freshness. */
function freshnessView({ trustState, pool, nowMs }: AuthorityCheckInput): FreshnessView {
  const fresh = pool.freshness(nowMs)
  const claim = pool.claim(nowMs)
  return {
    state: isTrustExpired(trustState, nowMs) ? 'expired' : fresh.state,
    ageMs: fresh.state === 'none' ? null : fresh.ageMs,
    claim: claim && {
      code: claim.code,
      by: claim.by,
      majority: claim.majority,
      trustVersion: claim.trustVersion
    }
  }
}

function alarmCodes({ authorityInput, alarms, slotClashes }: NodeSnapshot): readonly string[] {
  const { trustState, nowMs, clockSkewMs } = authorityInput
  const codes = new Set(alarms)
  if (trustState.fork.length > 0) codes.add('TRUST_FORK')
  if (isTrustExpired(trustState, nowMs)) codes.add('TRUST_EXPIRED')
  if ((trustState.trust?.body.protoLow ?? 0) > wireVersions.high) codes.add('PROTOCOL_RANGE')
  if (hasOpenConflict(trustState)) codes.add('EQUIVOCATION')
  if (slotClashes > 0) codes.add('SLOT_CLASH')
  // Peers ignore evidence from a fast clock well before the skew is large enough to block upgrades.
  const isTooFarAhead = clockSkewMs !== null && clockSkewMs < -aheadMsMax
  if (isTooFarAhead || isClockOff(clockSkewMs)) codes.add('CLOCK_SKEW')
  return [...codes]
}

/** Codes of conditions that affect the exit status even without an alarm. */
function conditionCodes(snapshot: NodeSnapshot): readonly Code[] {
  const { authorityInput, state, decision } = snapshot
  const { trustState, pool, nowMs } = authorityInput
  const codes: Code[] = []
  if (trustState.trust === null) codes.push('TRUST_UNSETTLED')
  const fresh = pool.freshness(nowMs).state
  if (fresh === 'stale') codes.push('STALE')
  if (fresh === 'frozen') codes.push('FROZEN')
  const claim = pool.claim(nowMs)
  if (claim?.majority === true) codes.push(claim.code)
  if (state.fault !== null) codes.push('JOURNAL_DAMAGED')
  const health = state.pointer === null ? 'well' : appHealth(state, nowMs)
  if (health === 'failing') codes.push('CRASH_LOOP')
  if (health === 'unwell') codes.push('HEALTH_FAILED')
  if (isAppDown(state, health)) codes.push('APP_DOWN')
  if (state.held) codes.push('HELD')
  const hostFailures = state.quarantine.filter(({ active, why }) => active && why === 'host')
  for (const code of ['disk', 'denied'] as const) {
    if (hostFailures.some((entry) => entry.code === code)) codes.push(reasonCode(code))
  }
  const phase = decision?.view.phase
  if (phase === 'halted' || phase === 'pending-halt') codes.push('HALTED')
  const rollback = rollbackView(snapshot)
  if (rollback !== null && rollback.why !== 'operator') codes.push('HALTED')
  const release = decision?.view.release ?? null
  const isOpen = phase !== 'completed' && phase !== 'ended' && phase !== 'none'
  if (release !== null && isOpen) {
    const isPaused = refusals(trustState, release).paused.length > 0
    if (isPaused || pool.brakes(toHex(release), nowMs).acts) codes.push('PAUSED')
  }
  return codes
}

/** The installed release has no process outside a handover, or the first one failed. */
function isAppDown({ pointer, op, quarantine }: CutoverState, health: AppView['health']): boolean {
  if (pointer !== null) return health === 'down' && op?.state !== 'cutover'
  return quarantine.some(({ active, why }) => active && why === 'own')
}

/** Applies only if no other code explains why the first install has not happened. */
function notInstalledCode({ state, authorityInput, options }: NodeSnapshot): Code | null {
  const { releases } = authorityInput.trustState
  const hasRelease = releases.some(({ body }) => body.channel === options.channel)
  // At another level the operator chooses when the app starts, and may still run it by other means.
  return hasRelease && state.pointer === null && options.level === 'auto' ? 'APP_DOWN' : null
}

function rollbackView({ state, decision, authorityInput }: NodeSnapshot): RollbackView | null {
  const { op, scheduledRollback, pointer } = state
  if (op?.state === 'back' && (op.reason === 'aborted' || op.reason === 'halted')) {
    return { release: op.release, why: op.reason, atMs: authorityInput.nowMs }
  }
  if (scheduledRollback !== null && scheduledRollback.release === pointer?.release) {
    const { release, why, atMs } = scheduledRollback
    return { release, why, atMs }
  }
  const act = decision?.act
  if (act?.tag !== 'rollback' || toZ32(act.release) !== pointer?.release) return null
  return { release: pointer.release, why: act.why, atMs: act.atMs }
}

/** Exit codes of `status`, most severe first. */
const worstFirst: readonly number[] = [40, 22, 20, 12, 13, 30, 17]

function mostSevere(codes: readonly string[]): Code | null {
  for (const exitCode of worstFirst) {
    const found = codes.find((code): code is Code => isCode(code) && EXIT[code] === exitCode)
    if (found !== undefined) return found
  }
  // The other codes with exit status 1 are caused by peers.
  return codes.includes('PROTOCOL_RANGE') ? 'PROTOCOL_RANGE' : null
}

function isCode(text: string): text is Code {
  return Object.hasOwn(EXIT, text)
}
