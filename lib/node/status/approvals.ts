import { toHex, type Bytes } from '../../base/bytes.ts'
import { endorserOf } from '../../records/authority/approval-extensions.ts'
import { checkEndorsement } from '../../rollout/approval/endorsement.ts'
import { checkVotes } from '../../rollout/approval/vote-result.ts'
import type { AuthorityCheckInput } from '../../rollout/decide/authority-checks.ts'
import { findHeldRelease } from '../../trust/state/derive-state.ts'
import type { ApprovalsView } from './views.ts'

/** Summarizes a release's shadow results, votes and endorsement for `status`. */
export function approvalsView(
  input: Pick<AuthorityCheckInput, 'pool' | 'trustState' | 'nowMs'>,
  release: Bytes
): ApprovalsView {
  const { pool, trustState } = input
  const hex = toHex(release)
  const policy = findHeldRelease(trustState, release)?.body.policy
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
