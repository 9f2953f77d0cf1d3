/**
 * Finds the exposed members: invited nodes that have started a release and not passed it. Their number is
 * limited, so that a bad release reaches few nodes. A node enrols (announces its upgrade) before it starts.
 */
import { MINUTE } from '../../base/units.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import { hasPassed, isWithdrawn, type Reporter } from '../../evidence/reports/reporter.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import { acceptanceMs, dateOf } from '../state/failures.ts'
import { livenessOf } from '../state/members.ts'
import type { Run } from '../state/memory.ts'
import { reportDueMs, tallyOf, type RolloutContext } from './context.ts'

/** Members that enrol within this time of each other took their turns together. */
export const togetherMs = MINUTE

/** Not in an open network, which anyone could block by silence. An intermittent plan has its own limit. */
function limitsExposure(context: RolloutContext): boolean {
  const { input, facts } = context
  const { trustsReports, isIntermittent, isImmediate, isHotfix } = rulesOf(context)
  if (!trustsReports || isIntermittent || facts.isRollback) return false
  // Of the immediate plans, only a hotfix has files that have run nowhere.
  return !isImmediate || (isHotfix && !isWidenedToAll(input.trustState, facts.id))
}

/** A member stays exposed however long it is silent, unless it is revoked or the rollout is resumed. */
export function exposedMembers(context: RolloutContext, run: Run): readonly Reporter[] {
  if (!limitsExposure(context)) return []
  const { canaries, vouching } = tallyOf(context)
  const provenMs = Math.max(...vouching.map(({ receivedMs }) => receivedMs))
  const isQueue = context.facts.rollout.rules.turnBy === 'queue'
  return canaries.filter((node) => {
    if (hasPassed(node) || run.departed?.includes(node.hex) || isAccepted(context, node))
      return false
    // In a queue, the pass of a replacement ends that step.
    if (isQueue && node.receivedMs + togetherMs < provenMs) return false
    if (runsRelease(context, node)) return true
    return !isWithdrawn(node) && !(isQueue && hasYetToBegin(context, run, node))
  })
}

/**
 * Whether a member on the old version still waits for its handover, as for a hook. One that had
 * started the release would have announced a late result before its report was due.
 */
function hasYetToBegin(context: RolloutContext, run: Run, node: Reporter): boolean {
  const liveness = livenessOf(context, run, node)
  if (node.result.age !== reportSeq.enrolment || liveness === 'vanished') return false
  const heardMs = context.input.pool.presence.get(node.hex)?.heardMs ?? -Infinity
  return heardMs > node.receivedMs + reportDueMs(context, checkpoint.success)
}

/** Whether the signers have widened the rollout since the member began. */
export function isAccepted({ input, facts }: RolloutContext, { reports }: Reporter): boolean {
  if (facts.widenTo === 0) return false
  return reports.some((report) => dateOf(report, input.trustState.network) < acceptanceMs(facts))
}

/**
 * Notes the canaries that have shut down in good order without a finding, because a presence record
 * is kept for only a day. One that was not running the release may have gone back from it.
 */
export function noteDepartures(context: RolloutContext, run: Run): Run {
  const before = run.departed ?? []
  const { presence } = context.input.pool
  const hasLeft = (node: Reporter): boolean =>
    presence.get(node.hex)?.state === 'left' && livenessOf(context, run, node) === 'left'
  const hasFinding = (node: Reporter): boolean =>
    node.result.failures > 0 || node.result.kind === 'doubt' || !runsRelease(context, node)
  const kept = before.filter((hex) => presence.get(hex)?.subject !== context.facts.rollout.subject)
  const added = exposedMembers(context, run).filter((node) => hasLeft(node) && !hasFinding(node))
  if (kept.length === before.length && added.length === 0) return run
  return { ...run, departed: [...kept, ...added.map(({ hex }) => hex)] }
}

export function runsRelease(
  { input, facts }: RolloutContext,
  { hex }: { readonly hex: string }
): boolean {
  return facts.hex.startsWith(input.pool.presence.get(hex)?.running ?? '-')
}
