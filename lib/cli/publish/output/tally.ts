import type { Draft } from '../../../publisher/drafts/request.ts'
import { weakestQuorum, type Tally } from '../../../publisher/drafts/tally.ts'

/** Signature counts for `--json`. */
export function tallyData(draft: Draft, count: Tally) {
  const quorum = weakestQuorum(count)
  return {
    [draft.body.tag]: draft.id,
    have: quorum?.have ?? 0,
    need: quorum?.need ?? 0,
    signers: quorum?.signers.map(({ label }) => label) ?? []
  }
}
