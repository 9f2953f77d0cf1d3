/** The operators' vote that a release policy may require: preparing one vote for signing, and counting them. */
import { unreachable } from '../../base/assert.ts'
import { fromText, toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { DAY, HOUR, MINUTE, PPM, SECOND } from '../../base/units.ts'
import { normalizeNote } from '../../base/user-text.ts'
import { networkRules } from '../../evidence/modes.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { votesPerSlotMax, type VoteTally } from '../../evidence/preflight/votes.ts'
import { rolloutsOf } from '../../evidence/rollouts.ts'
import { ballotOf } from '../../records/authority/approval-extensions.ts'
import type { Policy } from '../../records/authority/policy.ts'
import type { Evidence, EvidenceDraft, Vote } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import type { CheckOutcome } from '../state/decision.ts'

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
  const untilMs = votes.endMs + (state === 'refused' ? gate.openBlockMs : 0)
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
  const deadlines = [votes.endMs + 1, votes.endMs + policy.gate.openBlockMs + 1]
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

export type VoteChoice = 'yes' | 'no' | 'abstain'

/** Kept small because the reason is gossiped to every node with the vote. */
const reasonBytesMax = 64

const wireValues: Readonly<Record<VoteChoice, Vote['choice']>> = { yes: 1, no: -1, abstain: 0 }

export interface VoteRequest {
  readonly release: Bytes
  readonly choice: VoteChoice
  readonly reason: string
}

/** The voting node's state, including the evidence it has already published. */
export interface Voter {
  readonly trustState: TrustState
  readonly pool: Pick<PoolView, 'memberOf' | 'votes'>
  readonly nodeKey: Bytes
  readonly ownEvidence: readonly Evidence[]
  readonly nowMs: number
}

/**
 * Returns this node's unsigned vote, or null if it equals the current one. A vote with a higher
 * sequence number replaces earlier ones. Throws if the vote would not be counted: `NOTHING_TO_DO`
 * (no vote required), `NOT_ELIGIBLE` (no voting slot), `VOTE_CLOSED`, `OVER_LIMIT` (changed too
 * often) or `USAGE` (reason too long).
 */
export function draftVote(
  voter: Voter,
  { release, choice, reason }: VoteRequest
): EvidenceDraft | null {
  const { trustState, pool, nodeKey, ownEvidence: published, nowMs } = voter
  const releaseName = `release ${toShortZ32(release)}`
  const rollout = rolloutsOf(trustState).get(toHex(release))
  if (rollout === undefined) {
    throw new OtaError('THRESHOLD_NOT_MET', `${releaseName} is not released: it lacks signatures`, {
      hint: 'see: ota-node why'
    })
  }
  if (rollout.policy.approvals.votesNeedPpm === 0) {
    throw new OtaError('NOTHING_TO_DO', `${releaseName} does not require a vote`, {
      hint: `to skip it on this node only: ota-node skip ${toShortZ32(release)}`
    })
  }
  const member = pool.memberOf(nodeKey)
  if (member?.mayVote !== true) {
    const message =
      member === null ? 'this node has no slot' : "this node's invite has no voting right"
    throw new OtaError('NOT_ELIGIBLE', message, {
      hint: 'ask a publisher for one: ota-publish invite --vote'
    })
  }
  if (member.issuedMs >= rollout.votersBeforeMs) {
    throw new OtaError('NOT_ELIGIBLE', `this node joined too late to vote on ${releaseName}`, {
      hint: 'its slot must be an hour older than the release'
    })
  }
  if (rollout.excluded.has(toHex(nodeKey))) {
    throw new OtaError(
      'NOT_ELIGIBLE',
      `the signers excluded this node when they resumed ${releaseName}`
    )
  }
  const endMs = pool.votes(toHex(release))?.endMs ?? 0
  if (nowMs > endMs) {
    throw new OtaError('VOTE_CLOSED', `the vote on ${releaseName} has closed`, {
      hint: 'see how it ended: ota-node why',
      facts: { endMs }
    })
  }
  const subject = release.slice(0, 16)
  const ownVotes = published.filter(
    ({ body, subject: about, interval }) =>
      body.tag === 'vote' && toHex(about) === toHex(subject) && interval === rollout.resume
  )
  const last = ownVotes.toSorted((a, b) => b.seq - a.seq)[0]
  const vote = { choice: wireValues[choice], reason: checkReason(reason) }
  const previous = last?.body.tag === 'vote' ? last.body.vote : null
  if (previous?.choice === vote.choice && previous.reason === vote.reason) return null
  const seq = (last?.seq ?? 0) + 1
  if (seq > votesPerSlotMax) {
    throw new OtaError(
      'OVER_LIMIT',
      `this slot has voted ${votesPerSlotMax} times on ${releaseName}`
    )
  }
  const ttlS = Math.max(1, Math.ceil((endMs - nowMs) / SECOND))
  return { subject, stage: 0, interval: rollout.resume, seq, ttlS, body: { tag: 'vote', vote } }
}

function checkReason(text: string): string {
  const reason = normalizeNote(text).trim()
  const size = fromText(reason).byteLength
  if (size <= reasonBytesMax) return reason
  throw new OtaError('USAGE', `--reason has ${size} bytes, at most ${reasonBytesMax}`)
}

/** Parses `yes`, `no` or `abstain`. Throws `USAGE` otherwise. */
export function parseChoice(text: string): VoteChoice {
  if (text === 'yes' || text === 'no' || text === 'abstain') return text
  throw new OtaError('USAGE', `invalid vote "${text}": expected yes, no or abstain`)
}
