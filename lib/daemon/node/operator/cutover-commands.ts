/**
 * Carries out the operator's `rollback`, `apply` and related commands on the state machine that upgrades the
 * app. Each checks its preconditions and sends an event. If the machine ignores that, the command throws.
 */
import { OtaError } from '../../../core/base/errors.ts'
import type { Bytes } from '../../../core/base/bytes.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { firstInstallFailure, mayRequestRetry } from '../../../core/cutover/quarantine.ts'
import { pendingReason } from '../../../core/cutover/guard/member-failure.ts'
import { aboutToHaltText } from '../../../core/rollout/decide/turn.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { FailStopQueue } from '../fail-stop-queue.ts'
import { isAboutToHalt, isNotifyOnly, type NodeSnapshot } from '../views/snapshot.ts'
import { applyRefusal } from '../views/apply-refusal.ts'
import { explainRelease } from '../views/why.ts'
import type { WhyView } from '../views/views.ts'
import type { OperatorSettings } from './operator-settings.ts'
import type { ApplyOptions } from './overrides.ts'
import { isHealthyTrial, releaseToRetry } from '../../../core/cutover/edges/rollback-requests.ts'

type Executor = Pick<CutoverExecutor, 'state' | 'dispatch'>

/** `to`: the expected previous release. `acceptLoss`: allow leaving newer data behind. */
export interface RollbackOptions {
  readonly to?: string | null
  readonly acceptLoss?: boolean
  /** The stop needs no turn among the members of a cluster. */
  readonly force?: boolean
}

/** The z32 ids of both releases, and the state generation left behind, if any. */
export interface RollbackResult {
  /** The node had left `from` by itself, so the command has only ruled out another attempt. */
  readonly hadGoneBack?: true
  readonly from: string
  readonly to: string
  readonly leaves: string | null
  /** The data stays converted, and the operator must restore a backup. */
  readonly needsRestore?: true
}

interface RollbackFacts {
  /** The release that the canary analysis has rolled back, and may try again. */
  readonly underAnalysis?: string | null
  readonly canMigrateDown?: boolean | undefined
  /** The installed release has converted the data one way. */
  readonly isConverted?: boolean
}

/** Rolls back to the previous version, or throws an error explaining why it cannot. */
export async function rollBack(
  executor: Executor,
  { to = null, acceptLoss = false }: RollbackOptions,
  { underAnalysis = null, canMigrateDown = true, isConverted = false }: RollbackFacts = {}
): Promise<RollbackResult> {
  const { pointer, op, noRollbackTo, suspended } = executor.state
  const prev = pointer?.prev ?? null
  const left = releaseToRetry(executor.state, underAnalysis)
  const isBack = left !== null && pointer !== null && pointer.release.startsWith(to ?? '')
  if (isBack && (await executor.dispatch({ tag: 'rollback', underAnalysis }))) {
    const result = { from: left, to: pointer.release, leaves: null }
    return op?.state === 'back' || op?.state === 'stuck' ? result : { ...result, hadGoneBack: true }
  }
  if (pointer === null || prev === null) {
    throw new OtaError('ROLLBACK_REFUSED', 'there is no previous version to roll back to')
  }
  if (to !== null && (to.length < 6 || !prev.release.startsWith(to))) {
    const text = `"${to}" is not the previous version, and no other is kept with its state`
    const hint = `the previous one is ${prev.release.slice(0, 8)}`
    throw new OtaError('ROLLBACK_REFUSED', text, { hint })
  }
  if (suspended.includes(prev.release)) {
    const text = 'the previous version does not support an era that is in force'
    throw new OtaError('ERA_UNSUPPORTED', text)
  }
  if (isConverted && !acceptLoss) {
    const text = 'the running version has converted the data, which the previous one cannot read'
    const hint = 'wait for a fix, or pass --accept-loss and then restore a backup of the data'
    throw new OtaError('ROLLBACK_REFUSED', text, { hint })
  }
  if (noRollbackTo.includes(prev.release)) {
    throw new OtaError('ROLLBACK_REFUSED', 'the previous version is below a floor')
  }
  // `lossOk` applies only during the trial. Without this check, the app would stop for nothing.
  const lacksMigration = prev.back === 'snapshot' && !canMigrateDown && pointer.phase !== 'trial'
  if ((prev.back === 'none' || lacksMigration) && !acceptLoss) {
    const text = `the previous version cannot read the state of generation ${pointer.gen}`
    const consequence = `newer data stays in ${pointer.gen}`
    const hint = `roll back to generation ${prev.gen} with --accept-loss: ${consequence}`
    throw new OtaError('ROLLBACK_REFUSED', text, { hint })
  }
  if (!(await executor.dispatch({ tag: 'rollback', acceptLoss }))) {
    const text = 'a handover is in progress, or the previous version is no longer usable'
    throw new OtaError('ROLLBACK_REFUSED', text, { hint: 'see: ota-node status' })
  }
  const leaves = prev.gen === pointer.gen ? null : pointer.gen
  const result = { from: pointer.release, to: prev.release, leaves }
  return isConverted && leaves === null ? { ...result, needsRestore: true } : result
}

/** Resolves a stuck upgrade by keeping the installed release. Returns its id. */
export async function keepStuckRelease(executor: Executor): Promise<string> {
  const { op, pointer } = executor.state
  if (pointer !== null && op?.state === 'stuck' && (await executor.dispatch({ tag: 'keep' })))
    return pointer.release
  throw new OtaError('NOTHING_TO_DO', 'no upgrade is stuck here')
}

/** As long as `ota-node restart` waits by default. */
const restartWait = { totalMs: 15 * MINUTE, everyMs: SECOND / 4 }

/** Starts a late first install again, and throws unless it becomes healthy. False if there is none. */
export async function restartLateInstall(executor: Executor, clock: Clock): Promise<boolean> {
  if (!(await executor.dispatch({ tag: 'start-again' }))) return false
  const endMs = clock.steadyMs() + restartWait.totalMs
  while (executor.state.pointer === null) {
    if (firstInstallFailure(executor.state)?.active === true || clock.steadyMs() >= endMs) {
      const text = 'the app was stopped, and its next start has not become healthy either'
      throw new OtaError('HEALTH_FAILED', text, { hint: 'see: ota-node why' })
    }
    await sleep(clock, restartWait.everyMs)
  }
  return true
}

/** Removes the previous version early. Returns its id. */
export async function removePrevious(executor: Executor): Promise<string> {
  const { op, pointer } = executor.state
  const prev = pointer?.prev?.release ?? null
  if (prev === null) throw new OtaError('NOTHING_TO_DO', 'no previous version is kept here')
  if (await executor.dispatch({ tag: 'forget' })) return prev
  const text = `an upgrade is in progress (${op?.state ?? 'idle'}) and may need the previous version`
  throw new OtaError('HELD', text, { hint: 'see: ota-node status' })
}

/** Lifts the quarantine of the single release with this id prefix. Returns its id. */
export async function clearQuarantine(executor: Executor, release: string): Promise<string> {
  const matches = executor.state.quarantine.filter(
    ({ active, release: name }) => active && release.length >= 6 && name.startsWith(release)
  )
  const names = [...new Set(matches.map((entry) => entry.release))]
  const [name] = names
  if (name === undefined || names.length > 1) {
    throw new OtaError('NOTHING_TO_DO', `"${release}" does not identify a quarantined release`, {
      hint: 'see: ota-node quarantine ls'
    })
  }
  await executor.dispatch({ tag: 'clear', release: name })
  return name
}

/** The approved release, and a description of what it still waits for. */
export interface ApplyResult {
  readonly release: string
  readonly waits: string | null
}

interface ApplyDeps {
  readonly queue: FailStopQueue
  readonly executor: CutoverExecutor
  readonly operator: OperatorSettings
  readonly snapshot: () => Promise<NodeSnapshot>
}

/** Records the operator's approval of a release. Throws if a condition blocks it. */
export async function applyRelease(
  { queue, executor, operator, snapshot: takeSnapshot }: ApplyDeps,
  { id, isNamed }: { readonly id: Bytes; readonly isNamed: boolean },
  options: ApplyOptions
): Promise<ApplyResult> {
  const name = toZ32(id)
  if (executor.state.pointer?.release === name) {
    throw new OtaError('NOTHING_TO_DO', 'that release is already running')
  }
  // Approval lifts a host quarantine, even after its automatic retries are used up.
  const isLifted = await executor.dispatch({ tag: 'apply', release: name })
  const snapshot = await takeSnapshot()
  const explanation = explainRelease(snapshot, id)
  const canRetry = mayRequestRetry(executor.state, name)
  const isRetry = canRetry && (isNamed || !mayBeRoutine(snapshot, id, options))
  const remaining = explanation.conditions.filter(
    (condition) => !(isLifted || isRetry) || condition.id !== 'quarantine'
  )
  const why = { ...explanation, conditions: remaining }
  const refusal = applyRefusal(why, { isNotifyOnly: isNotifyOnly(snapshot, id), now: options.now })
  if (refusal?.code === 'QUARANTINED' && canRetry && explanation.hint !== undefined)
    throw new OtaError(refusal.code, refusal.message, {
      hint: explanation.hint,
      facts: refusal.facts
    })
  if (refusal !== null) throw refusal
  await queue.add(async () => {
    const { persisted } = executor
    const applied = [...new Set([...persisted.applied, name])]
    await executor.persist({ ...persisted, applied })
  })
  await operator.recordApply(name, options)
  if (isRetry) await executor.dispatch({ tag: 'clear', release: name })
  // The deciding report may have come meanwhile.
  const waits = isAboutToHalt(await takeSnapshot(), id)
    ? aboutToHaltText
    : remainingWait(why, options)
  if (options.now && waits === null && executor.state.op?.release === name)
    await executor.dispatch({ tag: 'start-again' })
  if (options.now) await endObstacle(executor, name, snapshot)
  if (options.now && waits === null && isHealthyTrial(executor.state))
    await executor.dispatch({ tag: 'keep' })
  return { release: name, waits }
}

/** Whether this `apply` may come from a cron job, which must not retry a failed release at every run. */
function mayBeRoutine(
  { options, authorityInput }: NodeSnapshot,
  id: Bytes,
  { now, skipWindow }: ApplyOptions
): boolean {
  const policy = findStoredRelease(authorityInput.trustState, id)?.body.policy
  const needsApproval =
    [options, policy?.mode].some((mode) => mode?.level !== 'auto' || mode.consent === 'ask') ||
    policy?.plan.stages.some(({ approve }) => approve === 2) === true
  return now || skipWindow || needsApproval
}

/**
 * Ends what could delay `apply --now` for ever: a pending failure in a trial, or this release's failed
 * rollback.
 */
async function endObstacle(
  executor: Executor,
  release: string,
  { authorityInput }: NodeSnapshot
): Promise<void> {
  const { op } = executor.state
  const kind = findStoredRelease(authorityInput.trustState, fromZ32(release))?.body.kind
  if (pendingReason(executor.state) !== null) await executor.dispatch({ tag: 'keep' })
  else if (op?.state === 'stuck' && op.release === release && kind !== undefined)
    await executor.dispatch({ tag: 'set-target', release, kind })
}

/** The conditions that `apply` and each of its options disregard. */
const waivedConditions = {
  always: ['level', 'consent', 'ready', 'space'],
  now: ['queue', 'age', 'place', 'shadow', 'gate', 'jitter', 'group'],
  skipWindow: ['window']
} as const satisfies Record<string, readonly string[]>

/** Describes what an approved release still waits for; null if it starts once downloaded. */
function remainingWait(explanation: WhyView, options: ApplyOptions): string | null {
  const waived: readonly string[] = [
    ...waivedConditions.always,
    ...(options.now ? waivedConditions.now : []),
    ...(options.skipWindow ? waivedConditions.skipWindow : [])
  ]
  return (
    explanation.conditions.find(({ id, ok }) => ok === false && !waived.includes(id))?.text ?? null
  )
}
