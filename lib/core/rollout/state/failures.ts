/**
 * Sorts the failures that nodes report: those that count against a release, those that the signers have
 * accepted with `widen`, an operator's rejection, and those of nodes that were broken before. In an open
 * network nobody can tell a false report from a true one, so a `widen` accepts all that are dated before it.
 */
import { fromChars, type Bytes } from '../../base/bytes.ts'
import { cached } from '../../base/memoize.ts'
import { isAtLeast } from '../../base/parse.ts'
import { SECOND } from '../../base/units.ts'
import { networkRules } from '../../evidence/modes.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { hasSucceeded, type Reporter, type StageReport } from '../../evidence/reports/reporter.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import { populationOf } from '../../evidence/stage-plan.ts'
import { countResults, failedAttempts } from '../../grounds/tally.ts'
import type { Release } from '../../records/authority/release.ts'
import { decodeEvidence } from '../../records/evidence/envelope.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import type { DecideInput } from './input.ts'
import { namedNodes, type MembersInput } from './members.ts'
import type { ReleaseFacts } from './release-facts.ts'
import type { Wait } from './wait.ts'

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

/** The first version that puts broken nodes first without being told to by the statement. */
const brokenFirstSince = '0.31.0'

/** Whether a node with this version of Upswell finds the broken nodes by itself. */
export function ordersBrokenNodes(version: string): boolean {
  return isAtLeast(version, brokenFirstSince)
}

/** Whether every node that can install the release finds the broken nodes by itself. */
export function excludesOlderNodes({ policy }: Pick<Release, 'policy'>): boolean {
  return ordersBrokenNodes(policy.targeting.requires.daemon.replace(/^>=\s*/, ''))
}

/**
 * Whether a node on the release that this one supersedes reports the stratum of a broken node, as
 * older nodes always do. An immediate rollout keeps that, and so never waits for a healthy node.
 */
export function marksSupersededNodes({ known: { body }, rules }: Rollout): boolean {
  return body.supersedes !== null && rules.isImmediate && !excludesOlderNodes(body)
}

/** Whether the reporter was broken before it took the release. */
export function wasBroken(rollout: Rollout, { stratum }: Pick<Reporter, 'stratum'>): boolean {
  return populationOf(stratum) === 1 || ((stratum & 0x0f) === 3 && !marksSupersededNodes(rollout))
}

/** Whether broken nodes have enrolled in a plan that has no stages for them. They may be early. */
export function hasBrokenCanaries(pool: PoolView, rollout: Rollout): boolean {
  if (rollout.known.body.fixes !== null) return false
  return pool.aggregate(rollout.hex).strata.some((one) => one.n > 0 && wasBroken(rollout, one))
}

/** Such a report names no symptom. An operator's rollback that gets stuck is reported in this way. */
export function isRejection({ result }: Reporter): boolean {
  return result.kind === 'failed' && result.finding === 'taken-back'
}

export function failureWait(input: DecideInput, nodes: readonly Reporter[]): Wait {
  const [failed, rejected] = [nodes.filter((node) => !isRejection(node)), nodes.filter(isRejection)]
  return { kind: 'failed', nodes: namedNodes(input, failed), rejected: namedNodes(input, rejected) }
}
