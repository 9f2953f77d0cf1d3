import { toHex, type Bytes } from '../../base/bytes.ts'
import { endorserOf } from '../../records/authority/approval-extensions.ts'
import { checkEndorsement, type AuthorityCheckInput } from './authority-checks.ts'
import { checkVotes } from './votes.ts'
import { findStoredRelease } from '../../trust/state/derive-state.ts'

/** Approvals other than signatures. Each is null if it does not apply. */
export interface ApprovalsView {
  /** Results from the nodes that ran the release in a shadow. */
  readonly shadows: { readonly ok: number; readonly failed: number; readonly unable: number } | null
  /** Operator votes by weight. `of` is the total eligible weight. */
  readonly votes: {
    readonly yes: number
    readonly no: number
    readonly abstain: number
    readonly of: number
    /** The voting deadline. */
    readonly endMs: number
    readonly accepted: boolean
    readonly text: string
  } | null
  /** The required endorsement by a key outside the trust. */
  readonly endorsement: { readonly given: boolean; readonly text: string } | null
}

/** Summarizes a release's shadow results, votes and endorsement for `status`. */
export function approvalsView(
  input: Pick<AuthorityCheckInput, 'pool' | 'trustState' | 'nowMs'>,
  release: Bytes
): ApprovalsView {
  const { pool, trustState } = input
  const hex = toHex(release)
  const policy = findStoredRelease(trustState, release)?.body.policy
  const { ok, failed, unable } = pool.shadows(hex)
  const shadows = ok + failed + unable === 0 ? null : { ok, failed, unable }
  if (policy === undefined) return { shadows, votes: null, endorsement: null }
  const tally = policy.approvals.votesNeedPpm === 0 ? null : pool.votes(hex)
  const vote = checkVotes(input, hex, policy)
  const endorsed = checkEndorsement(input, hex, policy)
  const hasEndorser = endorserOf(policy.ext) !== 'none'
  return {
    shadows,
    votes: tally && {
      yes: tally.yes,
      no: tally.no,
      abstain: tally.abstain,
      of: tally.of,
      endMs: tally.endMs,
      accepted: vote.ok,
      text: vote.text
    },
    endorsement: hasEndorser ? { given: endorsed.ok, text: endorsed.text } : null
  }
}
