/** The one report of a node whose operator has applied a release out of turn. */
import { withdrawal } from '../../evidence/reports/reporter.ts'
import type { RolloutContext, RolloutPosition } from '../progress/context.ts'
import { canaryEnrolment } from '../progress/own-attempt.ts'
import type { Run } from '../state/memory.ts'
import { draftOutcome, enrol, type EvidenceUpdate } from './own-evidence.ts'
import { hasFailedOutOfTurn } from './withdrawal.ts'

/**
 * Such an attempt is not counted. If the release did not stay, the node will not take its turn
 * either, and withdraws so that a queue does not wait for it.
 */
export function withdrawOutOfTurn(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): EvidenceUpdate | null {
  if (!context.facts.rollout.rules.awaitsEveryMember || run.phase !== 'filling') return null
  if (!hasFailedOutOfTurn(context) || canaryEnrolment(run)?.isReporter === true) return null
  const request = { arm: 'canary', stage: run.stage, position } as const
  const enrolled = enrol(context, { ...run, enrolments: [] }, request)
  const own = canaryEnrolment(enrolled.run)
  if (own?.isReporter !== true) return null
  return {
    run: { ...run, enrolments: [{ ...own, seq: withdrawal.seq, isFinished: true }] },
    evidence: [...enrolled.evidence, draftOutcome(context, own, withdrawal)]
  }
}
