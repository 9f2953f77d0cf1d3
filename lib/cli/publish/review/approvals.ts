import { PPM } from '../../../core/base/units.ts'
import { ballotOf, endorserOf } from '../../../core/records/authority/approval-extensions.ts'
import type { Release } from '../../../core/records/authority/release.ts'
import type { ReleaseReview } from '../../../publisher/review.ts'
import { detail, main, warning, type Row } from './rows.ts'
import type { Output } from '../../shared/output.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatDuration } from '../../../core/base/quantities.ts'

/** Describes the shadow runs, attestations, votes, endorsement and draw a release requires. */
export function approvalRows(out: Output, review: ReleaseReview): readonly Row[] {
  const { release, attest, drawers, canDraw } = review
  const { policy } = release
  const organisations = pluralize(attest ?? policy.approvals.attest, 'organisation')
  const { daemon } = policy.targeting.requires
  const needs = [
    ...(daemon === '' || (review.areNodesNewEnough === true && !out.options.long)
      ? []
      : [`Upswell ${escapeText(daemon)} or newer; older nodes keep their release`]),
    ...((attest ?? policy.approvals.attest) > 0 ? [`attestations from ${organisations}`] : []),
    ...(attest === null ? ['attestations: required number unknown without the trust'] : []),
    ...voteLines(release),
    ...endorseLines(out, policy.ext)
  ]
  const steerable = 'order can be steered by the drafter: no drawer is named'
  const drawn = `drawn by ${drawers.map(escapeText).join(', ')}: draw ${release.drawNumber}`
  return [
    detail('shadow', shadowLine(policy)),
    ...needs.map((text, i) => main(i === 0 ? 'needs' : '', text)),
    ...(drawers.length > 0 ? [main('order', drawn)] : []),
    ...(drawers.length > 0
      ? []
      : [canDraw ? warning(steerable) : detail('order', 'no drawer is named')])
  ]
}

function shadowLine({ approvals, plan }: Release['policy']): string {
  const { shadow, minShadows, shadowFailuresToHalt, shadowWaitMs } = approvals
  if (shadow === 'off') return 'no, nodes use their own setting'
  if (plan.small) {
    return shadow === 'require'
      ? 'required on each node before it upgrades'
      : 'on each node before it upgrades, where supported'
  }
  const fallback =
    shadow === 'require'
      ? 'the rollout waits for at least one result'
      : `with no result after ${formatDuration(shadowWaitMs)}, a single node upgrades unchecked`
  const subject = `the first ${minShadows} capable nodes test it before any cutover`
  return `${subject}; ${pluralize(shadowFailuresToHalt, 'failure')} halt it; ${fallback}`
}

function voteLines({ policy, head }: Pick<Release, 'policy' | 'head'>): readonly string[] {
  const { votesNeedPpm, votesAgainstPpm, votesWithinMs } = policy.approvals
  if (votesNeedPpm === 0) return []
  const ballot = ballotOf(policy.ext)
  const { turnoutPpm, weight } =
    typeof ballot === 'string' ? { turnoutPpm: 0, weight: policy.plan.nodes } : ballot
  const turnout = turnoutPpm === 0 ? '' : `, ${percent(turnoutPpm)} of a weight of ${weight} voting`
  const veto =
    votesAgainstPpm === 0 ? '' : `; rejected if ${percent(votesAgainstPpm)} of ${weight} vote no`
  const until = formatTime(head.issuedMs + votesWithinMs)
  return [`operator votes: ${percent(votesNeedPpm)} yes${turnout}${veto}; until ${until}`]
}

function endorseLines(out: Output, ext: Release['ext']): readonly string[] {
  const endorser = endorserOf(ext)
  if (endorser === 'none') return []
  if (endorser === 'unreadable') return ['endorsement: unreadable endorser, so nodes will hold']
  const subject = `"${escapeText(endorser.name)}" ${out.id(endorser.key)}`
  return [`endorsement: ${subject} must endorse it, in addition to the signers`]
}

function percent(ppm: number): string {
  return `${Math.round((ppm / PPM) * 10_000) / 100} %`
}
