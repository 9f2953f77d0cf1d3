/** Dates the completion of a rollout for a machine that did not see it. */
import { cached } from '../../base/once.ts'
import { SECOND } from '../../base/units.ts'
import type { FinalVerdicts } from '../../evidence/reports/verdict-set.ts'
import { decodeEvidence } from '../../records/evidence/envelope.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import type { FleetKnowledge } from './outcome.ts'

const dates = new WeakMap<FinalVerdicts, readonly number[]>()

/** The median date of the members' verdicts, which a few false dates cannot move. Null without any. */
export function completionDateMs(
  { pool, trustState }: Omit<FleetKnowledge, 'nowMs'>,
  { hex, known }: ReleaseFacts
): number | null {
  const finals = pool.finalVerdicts(hex)
  const signedMs = cached(dates, finals, () =>
    finals.completed.map(({ wire }) => decodeEvidence(wire, trustState.network).tsS * SECOND)
  )
  const sorted = finals.completed
    .flatMap(({ key }, index) => (pool.memberOf(key) === null ? [] : (signedMs[index] ?? [])))
    .toSorted((a, b) => a - b)
  const median = sorted[Math.floor(sorted.length / 2)]
  return median === undefined ? null : Math.max(median, known.body.head.issuedMs)
}
