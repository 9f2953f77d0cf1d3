/** Evaluates the operator vote that a release policy may require. */
import { unreachable } from '../../base/assert.ts'
import { DAY, HOUR, MINUTE, PPM } from '../../base/units.ts'
import type { VoteTally } from '../../evidence/preflight/votes.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { ballotOf } from '../../records/authority/approval-extensions.ts'
import type { Policy } from '../../records/authority/policy.ts'
import type { CheckOutcome } from '../state/check-outcome.ts'
import { networkRules } from '../../evidence/modes.ts'

export interface VoteContext {
  readonly pool: Pick<PoolView, 'votes' | 'verdicts' | 'isOpen'>
  readonly nowMs: number
}

/** `open`: undecided. `short`: it has too little support, and can get no more. */
export type VoteState = 'open' | 'accepted' | 'refused' | 'short'

/** The vote thresholds of a release, in ppm. */
interface VoteThresholds {
  readonly needPpm: number
  readonly againstPpm: number
  readonly turnoutPpm: number
}

/**
 * A vote is decided as soon as the missing votes cannot change the result, or else when it closes.
 * No votes that reach `againstPpm` of the total weight are a veto.
 */
export function voteResult(votes: VoteTally, thresholds: VoteThresholds, nowMs: number): VoteState {
  const { yes, no, abstain, of, endMs } = votes
  const { needPpm, againstPpm, turnoutPpm } = thresholds
  const cast = yes + no + abstain
  const isClosed = nowMs > endMs
  const missing = isClosed ? 0 : Math.max(0, of - cast)
  const isVeto = (against: number) => againstPpm > 0 && against * PPM >= againstPpm * of
  if (isVeto(no)) return 'refused'
  const isMet =
    yes > 0 &&
    yes * PPM >= needPpm * (yes + no + missing) &&
    cast * PPM >= turnoutPpm * of &&
    !isVeto(no + missing)
  if (isMet) return 'accepted'
  const isLost = no > 0 && (yes + missing) * PPM < needPpm * (yes + no + missing)
  return isClosed || isLost ? 'short' : 'open'
}

/**
 * Whether the vote allows a release to start. With enrolled membership it must be accepted first.
 * In an open network anyone can create keys, so a vote can only delay a release, until at most
 * `openHold` after it closes.
 */
export function checkVotes(
  { pool, nowMs }: VoteContext,
  hex: string,
  policy: Policy
): CheckOutcome {
  const { approvals, gate } = policy
  if (approvals.votesNeedPpm === 0) return { ok: true, text: 'no vote required' }
  // Do not recount after completion: the voters' slots may no longer exist.
  if (pool.verdicts(hex).tag === 'completed')
    return { ok: true, text: 'the fleet has completed it' }
  const votes = pool.votes(hex)
  if (votes === null) return unmet('this node has no vote tally')
  const state = voteResult(votes, voteThresholds(policy), nowMs)
  const text = `${countText(votes)}: ${stateText(state, votes, nowMs)}`
  if (networkRules(pool).trustsReports)
    return state === 'accepted' ? { ok: true, text } : unmet(text)
  const untilMs = votes.endMs + (state === 'refused' ? gate.openHoldMs : 0)
  if (nowMs > untilMs) return { ok: true, text: `${text}; in an open network a vote only delays` }
  return unmet(`${text}; an open network waits at most ${formatRoughDuration(untilMs - nowMs)}`)
}

/** A lost vote ends the rollout, so that it does not block the next release. */
export function isVotedDown(context: VoteContext, hex: string, policy: Policy): boolean {
  const votes = policy.approvals.votesNeedPpm === 0 ? null : context.pool.votes(hex)
  if (votes === null || !networkRules(context.pool).trustsReports) return false
  if (voteResult(votes, voteThresholds(policy), context.nowMs) === 'open') return false
  return !checkVotes(context, hex, policy).ok
}

/** The next time the result can change without new votes, or null. */
export function nextVoteChangeMs(
  { pool, nowMs }: VoteContext,
  hex: string,
  policy: Policy
): number | null {
  const votes = policy.approvals.votesNeedPpm === 0 ? null : pool.votes(hex)
  if (votes === null) return null
  const deadlines = [votes.endMs + 1, votes.endMs + policy.gate.openHoldMs + 1]
  return deadlines.find((atMs) => atMs > nowMs) ?? null
}

export function voteThresholds({ approvals, ext }: Policy): VoteThresholds {
  const ballot = ballotOf(ext)
  return {
    needPpm: approvals.votesNeedPpm,
    againstPpm: approvals.votesAgainstPpm,
    turnoutPpm: typeof ballot === 'string' ? 0 : ballot.turnoutPpm
  }
}

function countText({ yes, no, abstain, of }: VoteTally): string {
  const abstentions = abstain === 0 ? '' : `, ${abstain} abstain`
  return `${yes} yes, ${no} no${abstentions} of ${of}`
}

function stateText(state: VoteState, { reasons, endMs }: VoteTally, nowMs: number): string {
  const reasonList =
    reasons.length === 0 ? '' : ` (${reasons.map((reason) => `"${reason}"`).join(', ')})`
  switch (state) {
    case 'accepted':
      return 'accepted by vote'
    case 'refused':
      return `refused by vote${reasonList}`
    case 'short':
      return nowMs > endMs
        ? `the vote has closed, and it was not accepted${reasonList}`
        : `the remaining votes cannot accept it${reasonList}`
    case 'open':
      return `the vote is open for ${formatRoughDuration(endMs - nowMs)}${reasonList}`
    default:
      return unreachable(state)
  }
}

function unmet(text: string): CheckOutcome {
  return { ok: false, text, code: 'VOTE_NOT_MET' }
}

function formatRoughDuration(ms: number): string {
  if (ms < HOUR) return `${Math.max(1, Math.ceil(ms / MINUTE))} min`
  return ms < 2 * DAY ? `${Math.floor(ms / HOUR)} h` : `${Math.floor(ms / DAY)} d`
}
