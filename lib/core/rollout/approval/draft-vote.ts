/** Validates an operator's vote on a release and prepares it for signing. */
import { fromText, toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { SECOND } from '../../base/units.ts'
import { votesPerSlotMax } from '../../evidence/preflight/votes.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { rolloutsOf } from '../../evidence/rollouts.ts'
import type { Evidence, EvidenceDraft, Vote } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { normalizeNote } from '../../base/user-text.ts'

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
