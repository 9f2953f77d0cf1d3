/**
 * Evaluates the conditions for installing a release, which `ota-node why` lists. Among them, `place` is the
 * node's turn in the order, `shadow` the test starts before the first upgrade, `gate` the evidence of other
 * nodes, and `jitter` a random delay. A `Turn` has a ground if some rule permits the switch of versions.
 */
import { equal } from '../../base/bytes.ts'
import { exposureWait } from '../progress/exposure.ts'
import { firstPlaceBlock } from '../progress/small-plan-progress.ts'
import { egressQuestion, suspendedPassBlock } from '../progress/findings.ts'
import { analysisBlock } from '../progress/own-attempt.ts'
import { runAuthorityChecks } from '../approval/authority-checks.ts'
import { eligibilityConditions } from '../eligibility/eligibility.ts'
import { withMissingStep } from '../eligibility/intermediate-release.ts'
import { isOwnDelayOver, evaluateOperatorConditions } from '../eligibility/operator-conditions.ts'
import { isNewer } from '../outcome/release-queue.ts'
import { blockingEvidence } from '../stages/blocks.ts'
import {
  authorityCheckInput,
  stageByWeight,
  findSuspension,
  type RolloutContext
} from '../progress/context.ts'
import { shadowText } from '../stages/shadow-phase.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import {
  conditionOrder,
  result,
  type CheckOutcome,
  type Condition,
  type ConditionId,
  type ConditionResults
} from '../state/decision.ts'
import { type Quarantined, includesId } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { rolloutStatus } from '../outcome/outcome.ts'
import { aboutToHaltText, type Turn, manualText } from './turn.ts'
import { sentences } from '../../records/released-sentences.ts'
import { describeWait, describeWaits } from '../state/wait.ts'

/**
 * Why a release is to be installed: in its rollout, as a first install, to catch up after its
 * rollout, on the operator's command, or in place of a stopped release.
 */
export type InstallMode = 'live' | 'first' | 'catch-up' | 'by-hand' | 'restore'

export interface ConditionQuery {
  readonly mode: InstallMode
  readonly run: Run | null
  readonly turn: Turn | null
  /** Describes the rollout that the release is queued behind. */
  readonly behind: string | null
}

/** Lists all conditions in display order. Those not evaluated have `ok: null`. */
export function listConditions(results: ConditionResults): readonly Condition[] {
  return conditionOrder.map((id) => ({ id, ...(results[id] ?? notReached) }))
}

export function evaluateConditions(
  context: RolloutContext,
  query: ConditionQuery
): ConditionResults {
  const results: ConditionResults = {
    ...authorityConditions(context, query),
    ...withMissingStep(context, eligibilityConditions(context)),
    ...evaluateOperatorConditions(context, query.mode === 'first'),
    weight: weightCondition(context, query),
    tier: result(true, `tier ${context.input.self.tier}`),
    ...fleetConditions(context, query),
    group: groupCondition(context)
  }
  const question = egressQuestion(context)
  if (question !== null) return { ...results, place: question }
  // The local analysis can close the gate for this node alone.
  const gate =
    analysisBlock(context) ?? (query.mode === 'restore' ? null : suspendedPassBlock(context))
  if (gate !== null) return { ...results, gate }
  const block = firstPlaceBlock(context)
  return block === null ? results : { ...results, gate: result(false, block) }
}

/** Whether all conditions are met, ignoring `except` and those checked at install time. */
export function areConditionsMet(
  results: ConditionResults,
  except: readonly ConditionId[]
): boolean {
  return conditionOrder.every(
    (id) => results[id]?.ok === true || checkedAtInstall.has(id) || except.includes(id)
  )
}

/** Checked by the host's preflight just before the install. */
const checkedAtInstall: ReadonlySet<ConditionId> = new Set(['space'])

const notReached = { ok: null, text: 'not reached yet' }

function authorityConditions(context: RolloutContext, query: ConditionQuery): ConditionResults {
  const { input, facts } = context
  const { network, node } = input
  const { drawSigners } = facts.known.body
  const first = query.mode === 'first'
  const halted = rolloutStatus(input, facts) === 'halted'
  const checks = runAuthorityChecks(authorityCheckInput(input), facts, { first, halted })
  const isSettled = !first || network.trustSettled
  const blocking = node.quarantine.find((entry) => isBlocking(entry, context, query))
  return {
    ...checks,
    trust: checks.trust.ok && !isSettled ? unsettled : checks.trust,
    draw: result(
      true,
      drawSigners.length === 0
        ? 'no draw signer named'
        : `${drawSigners.length} draw signers contributed a value`
    ),
    order:
      query.mode === 'restore'
        ? result(true, 'the release in service, in place of a stopped one')
        : orderCondition(context),
    quarantine:
      blocking === undefined
        ? result(true, 'not quarantined')
        : { ...result(false, `quarantined: ${blocking.why}`), fault: blocking.why },
    queue: result(query.behind === null, query.behind ?? 'no rollout before it')
  }
}

/** The release must be the running one or newer. */
function orderCondition({ input, facts }: RolloutContext): CheckOutcome {
  const { running } = input.node
  if (running !== null && equal(running, facts.id)) return result(true, 'the installed release')
  const isOk = isNewer(input, facts)
  return result(isOk, `${isOk ? '' : 'not '}newer than the installed release`)
}

const unsettled = {
  ok: false,
  text: 'waiting for several sources to agree on the newest trust',
  code: 'TRUST_UNSETTLED'
} as const

/** A `fleet` quarantine ends with a resume. An `own` one blocks, except for the plan's one retry. */
function isBlocking(
  entry: Quarantined,
  { input, facts, wakeup }: RolloutContext,
  { run }: ConditionQuery
): boolean {
  if (!equal(entry.release, facts.id)) return false
  if (entry.why === 'fleet') return facts.rollout.resume === 0 || facts.aborted
  if (entry.why === 'host') {
    if (entry.retryAtMs === null || !wakeup.reached(entry.retryAtMs)) return true
    return isOutOfRetries(entry, facts) && !includesId(facts.id, input.self.applied)
  }
  return run === null || !awaitsRetry(run)
}

/**
 * If the plan allows fewer retries than the host default, further ones need an operator's apply.
 */
function isOutOfRetries({ tries = 0 }: Quarantined, { rollout }: ReleaseFacts): boolean {
  const { retryHost } = rollout.policy.time
  return retryHost < hostTriesMax && tries > retryHost
}

const hostTriesMax = 3

/** Whether the first attempt failed and its single retry is still pending. */
export function awaitsRetry(run: Run): boolean {
  return (
    run.failedTries === 1 &&
    run.enrolments.some(({ arm, isFinished }) => arm === 'canary' && !isFinished)
  )
}

function groupCondition({ input, facts }: RolloutContext): CheckOutcome {
  const { stopWait } = input.node
  const isWaiting = stopWait !== undefined && equal(stopWait.release, facts.id)
  return result(!isWaiting, isWaiting ? stopWait.text : 'no other member to wait for')
}

/** Heavy nodes may have to wait, so that a small stage never exposes much of the fleet's weight. */
function weightCondition(context: RolloutContext, { mode, run }: ConditionQuery): CheckOutcome {
  const weight = context.input.pool.memberOf(context.input.self.nodeKey)?.weight ?? 1
  const from = mode === 'live' && run !== null ? stageByWeight(context) : 0
  const isOk = run === null || run.stage >= from
  const until = from === Infinity ? 'the end of the rollout' : `stage ${from}`
  return result(isOk, isOk ? `weight ${weight}` : `weight ${weight}: waiting for ${until}`)
}

function fleetConditions(
  context: RolloutContext,
  { mode, run, turn }: ConditionQuery
): ConditionResults {
  const { input, facts } = context
  // The tree is also present if the release is being installed or is running.
  const { staged, busy, running } = input.node
  const isStaged = [staged, busy, running].some((entry) => entry !== null && equal(entry, facts.id))
  const pending =
    busy === null
      ? result(false, sentences.download, 'download')
      : result(false, 'the previous upgrade or trial has not ended')
  const ready = isStaged ? result(true, 'downloaded') : pending
  if (mode === 'first' || mode === 'restore') {
    const what = mode === 'first' ? 'first install' : 'rollback'
    const outside = result(true, `${what}, outside the plan`)
    return { place: outside, shadow: outside, gate: outside, jitter: outside, ready }
  }
  if (turn === null) return { ready }
  if (mode === 'by-hand') {
    const out = result(true, manualText)
    const suspension = findSuspension(context)
    const reason = suspension ? describeWait(suspension) : aboutToHaltText
    const gate = turn.ground === null ? result(false, reason) : out
    return { place: out, shadow: out, gate, jitter: out, ready }
  }
  const jitter = delayCondition(context, run, turn)
  if (mode === 'catch-up') {
    const after = result(true, 'the rollout is completed')
    return { place: after, shadow: after, gate: after, jitter, ready }
  }
  return run === null ? { ready } : { ...liveConditions(context, run, turn), jitter, ready }
}

/** The conditions of a live rollout. If the node may not switch, they list everything in its way. */
function liveConditions(context: RolloutContext, run: Run, turn: Turn): ConditionResults {
  const { input, facts } = context
  const { ground, awaits } = turn
  const isRefused = ground === null && awaits !== 'claim'
  const hasEvidence = isRefused && facts.rollout.rules.hasStages
  const evidence = hasEvidence ? blockingEvidence(context, run) : []
  const exposure = isRefused ? exposureWait(context, run) : null
  const waits = [findSuspension(context), ...evidence, exposure].filter((wait) => wait !== null)
  const isStopped = ['pending-halt', 'halted', 'stalled', 'ended'].includes(run.phase)
  const isOpen = awaits !== 'rollout' && awaits !== 'exposure' && waits.length === 0 && !isStopped
  const isTesting = run.phase === 'shadow' || (run.staged.solo && awaits === 'place')
  const isNow = includesId(facts.id, input.self.appliedNow)
  return {
    place: result(awaits !== 'place' && awaits !== 'group', turn.text()),
    shadow: result(awaits !== 'solo-canary' && (isNow || !isTesting), shadowText(context, run)),
    gate: result(ground !== null || isOpen, [run.phase, ...describeWaits(waits)].join(': '))
  }
}

function delayCondition(context: RolloutContext, run: Run | null, turn: Turn): CheckOutcome {
  if (!isOwnDelayOver(context, run)) return result(false, 'local random delay')
  if (turn.awaits === 'claim') return result(false, 'confirming its place with peers')
  return turn.delay ?? result(turn.awaits !== 'delay', 'random delay')
}
