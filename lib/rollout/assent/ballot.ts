import { fromText, toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { SECOND } from '../../base/units.ts'
import { votesPerSlotMax } from '../../crowd/panel/votes.ts'
import type { PoolView } from '../../crowd/pool-view.ts'
import { rolloutsOf } from '../../crowd/rollouts.ts'
import type { Evidence, EvidenceDraft, Vote } from '../../records/evidence/evidence.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { toShortName } from '../../trust/names.ts'

/** What an operator says to a release: yes, no, or heard and neither. */
export type Choice = 'yes' | 'no' | 'abstain'

/** Bytes of a reason: it travels with the vote to every node. */
const reasonBytesMax = 64

const numbers: Readonly<Record<Choice, Vote['choice']>> = { yes: 1, no: -1, abstain: 0 }

export interface Ballot {
  readonly release: Bytes
  readonly choice: Choice
  readonly reason: string
}

/** Who votes and when, and what this node has said before. */
export interface Voter {
  readonly believed: Believed
  readonly pool: Pick<PoolView, 'seatOf' | 'votes'>
  readonly nodeKey: Bytes
  readonly said: readonly Evidence[]
  readonly nowMs: number
}

/**
 * The vote of this node's slot, ready to be signed; null: exactly this stands already. A later vote
 * replaces an earlier one by its number. Refuses what nobody would count: `NOTHING_TO_DO` for a
 * release that asks for no vote, `NOT_ELIGIBLE` without a slot that may vote, `VOTE_CLOSED`,
 * `OVER_LIMIT` after too many changes, `USAGE` for a reason that is too long.
 */
export function draftVote(voter: Voter, { release, choice, reason }: Ballot): EvidenceDraft | null {
  const { believed, pool, nodeKey, said, nowMs } = voter
  const what = `release ${toShortName(release)}`
  const rollout = rolloutsOf(believed).get(toHex(release))
  if (rollout === undefined) {
    throw new OtaError('THRESHOLD_NOT_MET', `${what} is not released: it lacks signatures`, {
      hint: 'see: ota-node why'
    })
  }
  if (rollout.policy.others.votesNeedPpm === 0) {
    throw new OtaError('NOTHING_TO_DO', `${what} asks for no vote`, {
      hint: 'to keep it from this node alone: ota-node skip'
    })
  }
  const seat = pool.seatOf(nodeKey)
  if (seat?.mayVote !== true) {
    const lack = seat === null ? 'this node has no slot' : 'the invite of this node gives no vote'
    throw new OtaError('NOT_ELIGIBLE', lack, {
      hint: 'ask a publisher for one: ota-publish invite --vote'
    })
  }
  if (seat.issuedMs >= rollout.votersBeforeMs) {
    throw new OtaError('NOT_ELIGIBLE', `this node joined too late to vote on ${what}`, {
      hint: 'its slot must be an hour older than the release'
    })
  }
  if (rollout.excluded.has(toHex(nodeKey))) {
    throw new OtaError('NOT_ELIGIBLE', `a resume of the signers excluded this node from ${what}`)
  }
  const endMs = pool.votes(toHex(release))?.endMs ?? 0
  if (nowMs > endMs) {
    throw new OtaError('VOTE_CLOSED', `the vote on ${what} has closed`, {
      hint: 'see how it ended: ota-node why',
      facts: { endMs }
    })
  }
  const subject = release.slice(0, 16)
  const own = said.filter(
    ({ body, subject: about, interval }) =>
      body.tag === 'vote' && toHex(about) === toHex(subject) && interval === rollout.resume
  )
  const last = own.toSorted((a, b) => b.seq - a.seq)[0]
  const vote = { choice: numbers[choice], reason: checkReason(reason) }
  const before = last?.body.tag === 'vote' ? last.body.vote : null
  if (before?.choice === vote.choice && before.reason === vote.reason) return null
  const seq = (last?.seq ?? 0) + 1
  if (seq > votesPerSlotMax) {
    throw new OtaError('OVER_LIMIT', `this slot has voted ${votesPerSlotMax} times on ${what}`)
  }
  const ttlS = Math.max(1, Math.ceil((endMs - nowMs) / SECOND))
  return { subject, stage: 0, interval: rollout.resume, seq, ttlS, body: { tag: 'vote', vote } }
}

function checkReason(text: string): string {
  const reason = text.trim().normalize('NFC')
  const size = fromText(reason).byteLength
  if (size <= reasonBytesMax) return reason
  throw new OtaError('USAGE', `--reason has ${size} bytes, at most ${reasonBytesMax}`)
}

/** Reads `yes`, `no` or `abstain`; `USAGE` for any other word. */
export function parseChoice(text: string): Choice {
  if (text === 'yes' || text === 'no' || text === 'abstain') return text
  throw new OtaError('USAGE', `"${text}" is no vote: say yes, no or abstain`)
}
