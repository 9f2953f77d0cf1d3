/**
 * Tells which failures the signers of an open network have accepted. Nobody can tell a false report
 * from a true one there, so a `widen` accepts the reports that are dated before it.
 */
import { fromChars, type Bytes } from '../../base/bytes.ts'
import { cached } from '../../base/once.ts'
import { SECOND } from '../../base/units.ts'
import { networkRules } from '../../evidence/modes.ts'
import { hasSucceeded, type Reporter, type StageReport } from '../../evidence/reports/reporter.ts'
import { decodeEvidence } from '../../records/evidence/envelope.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import type { MembersInput } from './channel-members.ts'
import type { ReleaseFacts } from './release-facts.ts'
import { countResults, failedAttempts } from '../../grounds/tally.ts'

const dates = new WeakMap<StageReport, number>()

/** The date of a node's latest report, by that node's clock. */
export function reportedMs({ live }: Reporter, network: Bytes): number {
  return dateOf(live, network)
}

export function dateOf(report: StageReport, network: Bytes): number {
  return cached(dates, report, () => decodeEvidence(fromChars(report.chars), network).tsS * SECOND)
}

/**
 * When the last `widen` takes effect, or -Infinity. Reports are dated in whole seconds. A node whose
 * clock is behind waits for this time, or its own failure would seem to precede the `widen`.
 */
export function acceptanceMs({ widenedMs }: ReleaseFacts): number {
  return (Math.floor(widenedMs / SECOND) + 1) * SECOND
}

/** Whether a `widen` covers the node's latest report. `widen --all` covers later reports too. */
export function isWaived(input: MembersInput, facts: ReleaseFacts, node: Reporter): boolean {
  const { pool, trustState, nowMs } = input
  if (facts.widenTo === 0 || networkRules(pool).trustsReports) return false
  if (isWidenedToAll(trustState, facts.id)) return true
  const atMs = acceptanceMs(facts)
  return nowMs >= atMs && reportedMs(node, trustState.network) < atMs
}

/** The canaries on which the release has failed, including those that await their retry. */
export function failedCanaries({ pool }: MembersInput, { hex }: ReleaseFacts): readonly Reporter[] {
  return countResults(pool.reporters(hex)).failing
}

export function unacceptedFailures(input: MembersInput, facts: ReleaseFacts): readonly Reporter[] {
  return failedCanaries(input, facts).filter((node) => !isWaived(input, facts, node))
}

/** The failed attempts that no `widen` has accepted. */
export function unacceptedAttempts(input: MembersInput, facts: ReleaseFacts): number {
  // A node that has passed its retry keeps reporting, so its failure cannot be dated.
  const acceptsPasses = !networkRules(input.pool).trustsReports && facts.widenTo > 0
  const isAccepted = (node: Reporter): boolean =>
    isWaived(input, facts, node) || (acceptsPasses && hasSucceeded(node))
  const { everFailed } = countResults(input.pool.reporters(facts.hex))
  return failedAttempts(everFailed.filter((node) => !isAccepted(node)))
}
