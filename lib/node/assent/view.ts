import { toHex, type Bytes } from '../../base/bytes.ts'
import { endorserOf } from '../../records/authority/assent.ts'
import { endorsedNow } from '../../rollout/assent/endorsed.ts'
import { votesNow } from '../../rollout/assent/votes.ts'
import type { Moment } from '../../rollout/decide/against.ts'
import { releaseOf } from '../../trust/belief/settle.ts'
import type { AssentView } from '../views.ts'

/** What others than the signers say of a release: shadows, votes, and the key it names. */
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
  const counted = policy.others.votesNeedPpm === 0 ? null : pool.votes(hex)
  const vote = votesNow(moment, hex, policy)
  const endorsed = endorsedNow(moment, hex, policy)
  const isNamed = endorserOf(policy.ext) !== 'none'
  return {
    shadows,
    votes: counted && {
      yes: counted.yes,
      no: counted.no,
      abstain: counted.abstain,
      of: counted.of,
      endMs: counted.endMs,
      accepted: vote.ok,
      text: vote.text
    },
    endorsement: isNamed ? { given: endorsed.ok, text: endorsed.text } : null
  }
}
