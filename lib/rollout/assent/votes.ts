import { unreachable } from '../../base/assert.ts'
import { DAY, HOUR, MINUTE, PPM } from '../../base/units.ts'
import type { Votes } from '../../crowd/panel/votes.ts'
import type { PoolView } from '../../crowd/pool-view.ts'
import { ballotOf } from '../../records/authority/assent.ts'
import type { Policy } from '../../records/authority/policy.ts'
import type { Answer } from '../decide/against.ts'

/** What is looked at to know how a vote stands. */
export interface VoteSight {
  readonly pool: Pick<PoolView, 'votes' | 'verdicts' | 'isOpen'>
  readonly nowMs: number
}

/** `open`: not decided, votes may still come. `short`: closed, and too few were for it. */
export type VoteState = 'open' | 'accepted' | 'refused' | 'short'

/** The shares that a release asks for, in ppm. */
interface Shares {
  readonly needPpm: number
  readonly againstPpm: number
  readonly turnoutPpm: number
}

/**
 * How a vote stands: accepted or refused as soon as the votes that are missing cannot change it,
 * else when it closes. `against` of all weight is a veto, whatever the others say.
 */
export function resultOf(votes: Votes, shares: Shares, nowMs: number): VoteState {
  const { yes, no, abstain, of, endMs } = votes
  const { needPpm, againstPpm, turnoutPpm } = shares
  const cast = yes + no + abstain
  const isOver = nowMs > endMs
  const missing = isOver ? 0 : Math.max(0, of - cast)
  const isVeto = (against: number) => againstPpm > 0 && against * PPM >= againstPpm * of
  if (isVeto(no)) return 'refused'
  const isMet =
    yes > 0 &&
    yes * PPM >= needPpm * (yes + no + missing) &&
    cast * PPM >= turnoutPpm * of &&
    !isVeto(no + missing)
  if (isMet) return 'accepted'
  return isOver ? 'short' : 'open'
}

/**
 * Whether the vote lets a release start. Among invited nodes nothing starts before it is accepted.
 * In an open network keys cost nothing: there a vote can make nodes wait, until it closes and at
 * most `openHold` longer, and can force nothing (S60, S61).
 */
export function votesNow({ pool, nowMs }: VoteSight, hex: string, policy: Policy): Answer {
  const { others, gate } = policy
  if (others.votesNeedPpm === 0) return { ok: true, text: 'no vote asked for' }
  // what has happened is not judged again: slots of those who voted may be gone by now
  if (pool.verdicts(hex).tag === 'completed')
    return { ok: true, text: 'the fleet has completed it' }
  const votes = pool.votes(hex)
  if (votes === null) return unmet('no vote is counted here')
  const state = resultOf(votes, sharesOf(policy), nowMs)
  const text = `${countText(votes)}: ${stateText(state, votes, nowMs)}`
  if (!pool.isOpen) return state === 'accepted' ? { ok: true, text } : unmet(text)
  const untilMs = votes.endMs + (state === 'refused' ? gate.openHoldMs : 0)
  if (nowMs > untilMs) return { ok: true, text: `${text}; in an open network a vote only delays` }
  return unmet(`${text}; in an open network for ${forText(untilMs - nowMs)} at most`)
}

/** A vote that is lost ends its rollout, so that the next release need not wait behind it. */
export function isVotedDown(sight: VoteSight, hex: string, policy: Policy): boolean {
  const votes = policy.others.votesNeedPpm === 0 ? null : sight.pool.votes(hex)
  if (votes === null || sight.pool.isOpen || sight.nowMs <= votes.endMs) return false
  return !votesNow(sight, hex, policy).ok
}

/** When the answer may change by itself; null: it does not. */
export function votesTurnMs(
  { pool, nowMs }: VoteSight,
  hex: string,
  policy: Policy
): number | null {
  const votes = policy.others.votesNeedPpm === 0 ? null : pool.votes(hex)
  if (votes === null) return null
  const turns = [votes.endMs + 1, votes.endMs + policy.gate.openHoldMs + 1]
  return turns.find((atMs) => atMs > nowMs) ?? null
}

/** The shares that a policy asks for. */
export function sharesOf({ others, ext }: Policy): Shares {
  const ballot = ballotOf(ext)
  return {
    needPpm: others.votesNeedPpm,
    againstPpm: others.votesAgainstPpm,
    turnoutPpm: typeof ballot === 'string' ? 0 : ballot.turnoutPpm
  }
}

function countText({ yes, no, abstain, of }: Votes): string {
  const quiet = abstain === 0 ? '' : `, ${abstain} abstain`
  return `${yes} yes, ${no} no${quiet} of ${of}`
}

function stateText(state: VoteState, { reasons, endMs }: Votes, nowMs: number): string {
  const why = reasons.length === 0 ? '' : ` (${reasons.map((reason) => `"${reason}"`).join(', ')})`
  switch (state) {
    case 'accepted':
      return 'accepted by vote'
    case 'refused':
      return `refused by vote${why}`
    case 'short':
      return `the vote has closed, and it was not accepted${why}`
    case 'open':
      return `the vote is open for ${forText(endMs - nowMs)}${why}`
    default:
      return unreachable(state)
  }
}

function unmet(text: string): Answer {
  return { ok: false, text, code: 'VOTE_NOT_MET' }
}

function forText(ms: number): string {
  if (ms < HOUR) return `${Math.max(1, Math.ceil(ms / MINUTE))} min`
  return ms < 2 * DAY ? `${Math.floor(ms / HOUR)} h` : `${Math.floor(ms / DAY)} d`
}
