import type { Draft } from '../../../publish/drafts/request.ts'
import { weakestQuorum, type Tally } from '../../../publish/tally.ts'

/** `{release, have, need, signers}`: what was counted, for `--json`. */
export function tallyData(draft: Draft, count: Tally) {
  const side = weakestQuorum(count)
  return {
    [draft.body.tag]: draft.id,
    have: side?.have ?? 0,
    need: side?.need ?? 0,
    signers: side?.signers.map(({ label }) => label) ?? []
  }
}
