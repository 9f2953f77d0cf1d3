/** The plan's minimum time between the first canary's pass and the start of further nodes. */
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { firstStageOf } from '../../records/authority/pace-extension.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { dateOf } from './failures.ts'
import type { ReleaseFacts } from './release-facts.ts'

/** Zero once the signers have widened the rollout. */
export function firstStageMs({ rollout, widenTo }: ReleaseFacts): number {
  return widenTo > 0 ? 0 : firstStageOf(rollout.policy)
}

/**
 * When that time has passed since the first of these canaries passed the release. It goes by the
 * signed dates, which are the same for a node that has restarted or comes late.
 */
export function firstStageEndMs(
  { network }: TrustState,
  facts: ReleaseFacts,
  passed: readonly Reporter[]
): number {
  if (firstStageMs(facts) === 0 || passed.length === 0) return -Infinity
  const passes = passed.flatMap(({ reports }) =>
    reports.filter(({ result }) => result.kind === 'passed')
  )
  const passedMs = Math.min(...passes.map((report) => dateOf(report, network)))
  return Math.max(passedMs, facts.known.body.head.issuedMs) + firstStageMs(facts)
}
