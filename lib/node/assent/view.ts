import { toHex, type Bytes } from '../../base/bytes.ts'
import { endorserOf } from '../../records/authority/assent.ts'
import { endorsedNow } from '../../rollout/assent/endorsed.ts'
import { votesNow } from '../../rollout/assent/votes.ts'
import type { Moment } from '../../rollout/decide/against.ts'
import { releaseOf } from '../../trust/belief/settle.ts'
import type { AssentView } from '../views.ts'

/** Summarizes a release's shadow results, votes and endorsement for `status`. */
export function assentView(
  moment: Pick<Moment, 'pool' | 'believed' | 'nowMs'>,
  release: Bytes
): AssentView {
  const { pool, believed } = moment
  const hex = toHex(release)
  const policy = releaseOf(believed, release)?.body.policy
  const { ok, failed, unable } = pool.shadows(hex)
  const shadows = ok + failed + unable === 0 ? null : { ok, failed, unable }
  if (policy === undefined) return { shadows, votes: null, endorsement: null }
  const tally = policy.others.votesNeedPpm === 0 ? null : pool.votes(hex)
  const vote = votesNow(moment, hex, policy)
  const endorsed = endorsedNow(moment, hex, policy)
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
