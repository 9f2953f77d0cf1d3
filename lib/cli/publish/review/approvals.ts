import { PPM } from '../../../base/units.ts'
import { ballotOf, endorserOf } from '../../../records/authority/approval-extensions.ts'
import type { Release } from '../../../records/authority/release.ts'
import type { Output } from '../../shared/output.ts'
import { pluralize, escapeText } from '../../../base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatDuration } from '../../../base/quantities.ts'

/** Describes the shadow runs, votes and endorsement a release requires. */
export function assentLines(out: Output, { policy, head }: Release): readonly string[] {
  return [shadowLine(policy), ...voteLines({ policy, head }), ...endorseLines(out, policy.ext)]
}

function shadowLine({ others, plan }: Release['policy']): string {
  const { shadow, first, failures, waitMs } = others
  if (shadow === 'off') return 'shadow first: no, nodes go by their own rule'
  if (plan.small) {
    return shadow === 'require'
      ? 'shadow first: each node in its turn, and none that cannot'
      : 'shadow first: each node in its turn, where it can'
  }
  const rest =
    shadow === 'require'
      ? 'it waits until one was able'
      : `after ${formatDuration(waitMs)} without any it is unchecked, and one node goes alone`
  const who = `the first ${first} able nodes try it before anybody cuts over`
  return `shadow first: ${who}; ${pluralize(failures, 'failure')} halt it; ${rest}`
}

function voteLines({ policy, head }: Pick<Release, 'policy' | 'head'>): readonly string[] {
  const { votesNeedPpm, votesAgainstPpm, votesWithinMs } = policy.others
  if (votesNeedPpm === 0) return ['votes of operators: none asked for']
  const ballot = ballotOf(policy.ext)
  const { turnoutPpm, weight } =
    typeof ballot === 'string' ? { turnoutPpm: 0, weight: policy.plan.nodes } : ballot
  const turnout = turnoutPpm === 0 ? '' : `, ${percent(turnoutPpm)} of a weight of ${weight} voting`
  const veto =
    votesAgainstPpm === 0 ? '' : `; ${percent(votesAgainstPpm)} of ${weight} no refuse it`
  const until = formatTime(head.issuedMs + votesWithinMs)
  return [`votes of operators: needs ${percent(votesNeedPpm)} yes${turnout}${veto}; until ${until}`]
}

function endorseLines(out: Output, ext: Release['ext']): readonly string[] {
  const endorser = endorserOf(ext)
  if (endorser === 'none') return []
  if (endorser === 'unreadable') return ['endorsement: who must give it cannot be read: nodes hold']
  const who = `"${escapeText(endorser.name)}" ${out.id(endorser.key)}`
  return [`endorsement: ${who} must endorse it, beside the signers`]
}

function percent(ppm: number): string {
  return `${Math.round((ppm / PPM) * 10_000) / 100} %`
}
