import { equal, toHex } from '../../core/base/bytes.ts'
import { mayLeaveForOtherCanary } from '../../core/cutover/edges/analysis.ts'
import { mayRestart } from '../../core/cutover/edges/baseline-restart.ts'
import { awaitsAbort } from '../../core/cutover/edges/end-waits.ts'
import { isLateFirstInstall } from '../../core/cutover/edges/late-first-install.ts'
import { isRestartOp, isBefore } from '../../core/cutover/edges/operation.ts'
import { isPreparingHandover } from '../../core/cutover/edges/pre-install-check.ts'
import { isHealthyTrial } from '../../core/cutover/edges/rollback-requests.ts'
import { keepsGoingDownInTrial } from '../../core/cutover/edges/unclean-stops.ts'
import type { Event } from '../../core/cutover/events.ts'
import { pendingReason } from '../../core/cutover/guard/member-failure.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import type { RolloutAction, Decision } from '../../core/rollout/state/decision.ts'
import { channelReleases } from '../../core/rollout/state/release-facts.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { compareOrder, compareToInstalled } from '../../core/trust/state/release-order.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { refusals, resumeNumber } from '../../core/trust/queries/release-permission.ts'
import { isQuarantined, liftedByResume, liftedOnce } from '../../core/cutover/quarantine.ts'
import { rolloutsOf } from '../../core/evidence/rollouts.ts'
import type { PersistedState } from './persisted-state.ts'
import { mayHaveBrokenOld } from '../../core/cutover/failure-blame.ts'
import { planRules } from '../../core/evidence/modes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { hasSucceeded } from '../../core/evidence/reports/reporter.ts'

/**
 * Translates a rollout decision (what this node should run) into ordered events for the cutover state
 * machine, which installs releases. `op` is its upgrade attempt in progress, and a floor is the oldest
 * release that the signers allow. Events without an effect are omitted, since each would be logged at every
 * decision.
 */
export function cutoverEvents(
  decision: Decision,
  state: CutoverState,
  trustState: TrustState,
  isConverted = false
): readonly Event[] {
  // Nothing can be appended to an unusable journal.
  if (state.fault !== null) return floorEvents(state, trustState, isConverted)
  return [
    ...floorEvents(state, trustState, isConverted),
    ...(state.isMachineTestDue ? [{ tag: 'machine-test' } as const] : []),
    ...haltEvents(decision, state, trustState),
    ...completionEvents(decision, state, trustState),
    ...trialEvents(decision, state, trustState),
    ...lateInstallEvents(decision, state),
    ...otherCanaryEvents(decision, state),
    ...outdatedCatchUpEvents(decision, state),
    ...actionEvents(decision.act, state, trustState)
  ]
}

/** Retries the releases that the signers have resumed since they failed here. */
export function retryEvents(
  state: CutoverState,
  { failedUnder }: Pick<PersistedState, 'failedUnder'>,
  trustState: TrustState
): readonly Event[] {
  if (state.fault !== null || state.quarantine.length === 0) return []
  const resumes = trustState.controls.filter(({ body }) => body.action === 'resume')
  return [...new Set(resumes.map(({ body }) => toZ32(body.release)))]
    .filter((release) => resumeNumber(trustState, fromZ32(release)) > (failedUnder[release] ?? 0))
    .filter((release) => liftedByResume(state, release).length > 0)
    .map((release) => ({ tag: 'resume', release, by: 'quorum', retries: true }))
}

/** Tells the cutover that the release which it installs has worked on some node. */
export function precedentEvents(
  { op, workedElsewhere, fault }: CutoverState,
  pool: Pick<PoolView, 'reporters'>,
  trustState: TrustState
): readonly Event[] {
  if (op === null || op.release === workedElsewhere || fault !== null) return []
  const hex = toHex(fromZ32(op.release))
  const rules = rolloutsOf(trustState).get(hex)?.rules
  // A statistical gate compares single attempts with those of the baseline nodes.
  if (rules === undefined || (rules.hasStages && !rules.isHotfix)) return []
  const hasWorked = pool.reporters(hex).some(hasSucceeded)
  return hasWorked ? [{ tag: 'worked-elsewhere', release: op.release }] : []
}

/** Bars the previous version as a rollback target if it is below a floor, or its data `isConverted`. */
function floorEvents(
  state: CutoverState,
  trustState: TrustState,
  isConverted: boolean
): readonly Event[] {
  const prev = state.pointer?.prev?.release
  const restrictions = prev === undefined ? null : refusals(trustState, fromZ32(prev))
  // A suspended release would be stopped immediately.
  const isSuspended = prev !== undefined && state.suspended.includes(prev)
  const isBelow = isConverted || (restrictions !== null && restrictions.floor !== null)
  const noRollbackTo = prev !== undefined && (isBelow || isSuspended) ? [prev] : []
  // A suspended or also aborted release is excluded even if the current one keeps crashing.
  const isForbidden = isSuspended || (restrictions !== null && restrictions.aborted.length > 0)
  const forbiddenTargets = isForbidden ? noRollbackTo : []
  const isKnown =
    noRollbackTo.join() === state.noRollbackTo.join() &&
    forbiddenTargets.join() === state.forbiddenTargets.join()
  return isKnown ? [] : [{ tag: 'floor', noRollbackTo, forbiddenTargets }]
}

function haltEvents(
  { halted }: Decision,
  state: CutoverState,
  trustState: TrustState
): readonly Event[] {
  const events: Event[] = []
  const names = halted.map((id) => toZ32(id))
  for (const id of halted) {
    const release = toZ32(id)
    const why = refusals(trustState, id).aborted.length > 0 ? 'aborted' : 'halted'
    const isOp = state.op?.release === release && !isRestartOp(state.op)
    const hasEffect = isOp
      ? isStoppable(state) || (why === 'aborted' && awaitsAbort(state, release))
      : !isQuarantined(state, release, 'fleet') && state.pointer?.release !== release
    if (hasEffect) events.push({ tag: 'halted', release, why })
  }
  for (const { release, why, active } of state.quarantine) {
    const isLifted = active && why === 'fleet' && !names.includes(release)
    if (isLifted) events.push({ tag: 'resume', release, by: 'quorum' })
  }
  const rollback = state.scheduledRollback
  if (rollback !== null && rollback.why !== 'operator' && !names.includes(rollback.release))
    events.push({ tag: 'resume', release: rollback.release, by: 'quorum' })
  return events
}

function completionEvents(
  { completed, wanted }: Decision,
  state: CutoverState,
  trustState: TrustState
): readonly Event[] {
  const events: Event[] = []
  for (const id of completed) {
    const release = toZ32(id)
    const isRunning = state.pointer?.release === release && state.lastGood !== release
    const mayRetry = liftedOnce(state, release, 'completed').length > 0
    if (isRunning || mayRetry) events.push({ tag: 'completed', release })
  }
  for (const release of supersededReleases(trustState)) {
    // A superseded release can be the one in service, which a new or returning server installs.
    const isWanted = wanted.some((id) => toZ32(id) === release)
    const isOp =
      !isWanted &&
      state.op?.release === release &&
      isBeforeHandover(state) &&
      !isRestartOp(state.op)
    const isPrevious = state.pointer?.release === release && state.pointer.prev !== null
    if (isOp || (isPrevious && state.gcAt === null)) events.push({ tag: 'superseded', release })
  }
  return events
}

/**
 * Ends the current trial early (`keep`) so that the next release can be installed. That applies to a first
 * install, and to a halted release that cannot be rolled back. If the next release has the plan `fast` or a
 * paced plan, or is needed as a fix, it also applies once the current release's rollout is over.
 */
function trialEvents(
  { about, live, completed, halted }: Decision,
  state: CutoverState,
  trustState: TrustState
): readonly Event[] {
  // A node in a trial is busy, so its action is to wait.
  const needsFix =
    keepsGoingDownInTrial(state) ||
    (pendingReason(state) !== null && state.group?.needsFix === true)
  if (!about || state.pointer === null || !(needsFix || isHealthyTrial(state))) return []
  const running = state.pointer.release
  const [next, current] = [about, fromZ32(running)].map((id) => findStoredRelease(trustState, id))
  if (!next || !current || halted.some((id) => equal(id, about))) return []
  const isStopped = halted.some((id) => toZ32(id) === running)
  // The release in service replaces a stopped one that has no usable previous version.
  if (compareToInstalled(next.body, current.body) <= 0) return isStopped ? [{ tag: 'keep' }] : []
  if (state.op?.from === null || (isStopped && !canRollBack(state))) return [{ tag: 'keep' }]
  const rules = rolloutsOf(trustState).get(toHex(about))?.rules ?? planRules(next.body.policy)
  if (!rules.widensEarly && !rules.isFast && !needsFix) return []
  const isOver =
    completed.some((id) => toZ32(id) === running) || supersededReleases(trustState).has(running)
  // A channel has one live rollout, so the earlier one has given way. After a halt, a rollback is due.
  const hasGivenWay = [live, ...completed].some((id) => id && equal(id, about)) && !isStopped
  return isOver || hasGivenWay ? [{ tag: 'keep' }] : []
}

function canRollBack({ pointer, noRollbackTo, scheduledRollback }: CutoverState): boolean {
  const previous = pointer?.prev?.release
  return (
    previous !== undefined && !noRollbackTo.includes(previous) && scheduledRollback?.atMs !== null
  )
}

/** A first install that is late gives way to another release, which may be its fix. */
function lateInstallEvents({ about }: Decision, state: CutoverState): readonly Event[] {
  const release = isLateFirstInstall(state) ? state.op?.release : undefined
  const isReplaced = release !== undefined && about !== null && toZ32(about) !== release
  return isReplaced ? [{ tag: 'superseded', release }] : []
}

function otherCanaryEvents(
  { live, hasOtherCanary }: Decision,
  state: CutoverState
): readonly Event[] {
  if (!hasOtherCanary || live === null) return []
  const release = toZ32(live)
  if (state.op?.release === release && isPreparingHandover(state.op))
    return [{ tag: 'withhold', release }]
  return mayLeaveForOtherCanary(state, release) ? [{ tag: 'replaced', release }] : []
}

/** A node that catches up gives way to a release that completes during its pre-install checks. */
function outdatedCatchUpEvents(
  { completed, wanted }: Decision,
  state: CutoverState
): readonly Event[] {
  const { op } = state
  if (op?.ground !== 'completed' || !isPreparingHandover(op)) return []
  const { release } = op
  // After its release command, the old version may no longer work.
  if (mayHaveBrokenOld(state, release) || wanted.some((id) => toZ32(id) === release)) return []
  const newest = completed.at(-1)
  return newest !== undefined && toZ32(newest) !== release ? [{ tag: 'withhold', release }] : []
}

/** Releases whose rollout a newer one has ended, each once. */
function supersededReleases(trustState: TrustState): ReadonlySet<string> {
  const channels = new Set(trustState.releases.map(({ body }) => body.channel))
  const replaced = [...channels]
    .flatMap((channel) => channelReleases(trustState, channel))
    .filter(({ superseded }) => superseded)
  const names = new Set(replaced.map(({ id }) => toZ32(id)))
  // A release that has lost its quorum can still be named.
  for (const { body } of trustState.releases) {
    const ended = body.supersedes ?? body.fixes
    const known = ended === null ? null : findStoredRelease(trustState, ended)
    if (known !== null && compareOrder(body, known.body) > 0) names.add(toZ32(known.id))
  }
  return names
}

function actionEvents(
  action: RolloutAction,
  state: CutoverState,
  trustState: TrustState
): readonly Event[] {
  switch (action.tag) {
    case 'wait':
      return []
    case 'fetch':
      return fetchEvents(toZ32(action.release), state, trustState)
    case 'shadow':
    case 'upgrade': {
      const release = toZ32(action.release)
      const { op } = state
      const isReady = op?.release === release && op.state === 'waiting' && op.turn === 'no'
      // Blocked until the op's own deadline.
      if (isReady && op.deadline !== null) return []
      if (!isReady) return fetchEvents(release, state, trustState)
      if (action.tag === 'shadow') return [{ tag: 'shadow', release }]
      const { ground, isShadowed } = action
      return [{ tag: 'upgrade', release, ground, ...(isShadowed && { isShadowed }) }]
    }
    case 'restart':
      return mayRestart(state) ? [{ tag: 'restart' }] : []
    case 'rollback': {
      const release = toZ32(action.release)
      const isKnown =
        state.scheduledRollback?.release === release || state.pointer?.release !== release
      const isRollingBack = state.op?.state === 'back' || state.op?.state === 'stuck'
      return isKnown || isRollingBack
        ? []
        : [{ tag: 'fleet-rollback', release, atMs: action.atMs, why: action.why }]
    }
    default:
      return []
  }
}

function fetchEvents(
  release: string,
  state: CutoverState,
  trustState: TrustState
): readonly Event[] {
  const { op, pointer } = state
  if (pointer?.release === release || op?.release === release) return []
  if (op !== null && op.state !== 'stuck' && !isBeforeHandover(state)) return []
  const known = findStoredRelease(trustState, fromZ32(release))
  if (known === null) return []
  const events: Event[] = []
  // The plan grants one retry after a first failure.
  if (isQuarantined(state, release, 'own')) events.push({ tag: 'retry', release })
  // Drop an older release that was staged but never installed.
  if (op !== null && op.state !== 'stuck') events.push({ tag: 'superseded', release: op.release })
  return [...events, { tag: 'set-target', release, kind: known.body.kind }]
}

/** Whether the current op has not yet proposed a pointer. */
function isStoppable(state: CutoverState): boolean {
  return isBeforeHandover(state) || (state.op?.state === 'cutover' && state.op.next === null)
}

/** Whether the current op has not yet begun its handover. */
function isBeforeHandover({ op }: CutoverState): boolean {
  return op !== null && isBefore(op.state, 'cutover')
}
