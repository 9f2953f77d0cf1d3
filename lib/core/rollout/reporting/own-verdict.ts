/**
 * Builds this node's verdict: a signed statement that a rollout has widened, halted or completed. Nodes that
 * missed the reports follow these verdicts. In a large fleet, only a random sample of members signs one.
 */
import { toHex, equal } from '../../base/bytes.ts'
import { verdictCutoff, verdictRank } from '../../evidence/draws.ts'
import type { EvidenceBody } from '../../records/evidence/types.ts'
import type { Run } from '../state/memory.ts'
import { isCovered, isSettled, type RolloutContext } from '../progress/context.ts'
import { draftEvidence, type EvidenceUpdate } from './own-evidence.ts'
import { networkRules } from '../../evidence/modes.ts'

/** Builds a verdict for offline nodes to follow. Only drawn voters with full evidence do. */
export function reportVerdict(context: RolloutContext, run: Run): EvidenceUpdate {
  const due = dueVerdict(run, context)
  const unchanged = { run, evidence: [] }
  if (due === null) return unchanged
  const { input, facts } = context
  const { running } = input.node
  // Later generations of servers confirm the release that they run, so its outcome stays known.
  const confirms = due.word === 'completed' && running !== null && equal(running, facts.id)
  // A halt expires unless the members that signed the completion follow it.
  const retracts = due.word === 'halted' && run.verdictKind === 'completed'
  if (run.isCatchingUp && !confirms && !retracts) return unchanged
  const { nodeKey, member } = input.self
  const { rollout } = facts
  const membership = input.pool.memberOf(nodeKey)
  const isVoter =
    member &&
    (networkRules(input.pool).trustsReports || due.word === 'completed') &&
    membership !== null &&
    !rollout.excluded.has(toHex(nodeKey)) &&
    verdictRank(rollout.draw, nodeKey) < verdictCutoff(rollout.stagePlan.nodes)
  const updated: Run = { ...run, verdictStage: due.stage, verdictKind: due.word }
  if (!isVoter || !input.pool.lacksVerdict(facts.hex, due.word, nodeKey)) {
    return { run: updated, evidence: [] }
  }
  const isInformed = run.isCatchingUp || (isSettled(context, run.seenMs) && isCovered(context, run))
  if (!isInformed) return unchanged
  const body: EvidenceBody = { tag: 'verdict', verdict: { word: due.word } }
  return { run: updated, evidence: [draftEvidence(context, due.stage, due.stage, body)] }
}

function dueVerdict(
  run: Run,
  { facts }: RolloutContext
): { readonly word: 'widen-to' | 'halted' | 'completed'; readonly stage: number } | null {
  const last = facts.rollout.stagePlan.list.length
  if (run.verdictKind === 'halted') return null
  if (run.phase === 'halted') return { word: 'halted', stage: run.haltStage ?? 1 }
  if (run.verdictKind === 'completed') return null
  if (run.phase === 'completed') return { word: 'completed', stage: last }
  if (run.phase !== 'filling' || run.stage <= run.verdictStage) return null
  return { word: 'widen-to', stage: run.stage }
}
