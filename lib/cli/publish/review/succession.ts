/** The review's warnings about how a release follows those before it. */
import { escapeText } from '../../../core/base/format-text.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import { anyPlatform } from '../../../core/records/authority/platforms.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import { missingPlatforms } from '../../../publisher/pack/previous-release.ts'
import { floorEffect } from '../../../publisher/review/one-way.ts'
import type { ReleaseReview } from '../../../publisher/review/review.ts'
import type { Output } from '../../shared/output.ts'

/** Corrected drafts skip a few numbers. A far larger one would outrank later releases. */
const MAX_USUAL_SEQ_GAP = 100

export function nameOf(out: Output, { id, body }: Pick<KnownRelease, 'id' | 'body'>): string {
  return body.label === '' ? out.id(id) : `${out.id(id)} "${escapeText(body.label)}"`
}

export function orderWarnings(
  out: Output,
  { release, previous: last, higher, undoesCompleted = false }: ReleaseReview
): readonly string[] {
  const { supersedes, fixes, floor, epoch, seq, label } = release
  const lastSeq = last?.body.epoch === epoch ? last.body.seq : null
  const texts = [
    higher &&
      `the version goes backwards: "${escapeText(label)}" is older than ${nameOf(out, higher)}, and will replace it`,
    planRules(release.policy).isHotfix &&
      'hotfix: replaces every release that is rolling out or queued',
    (out.options.long || !undoesCompleted) &&
      supersedes &&
      `supersedes ${out.id(supersedes)}: ends its rollout`,
    fixes && `fixes ${out.id(fixes)}: ends its rollout, and its nodes upgrade first`,
    floor.tag === 'self' && 'floor self: no node goes below this release',
    floor.tag === 'release' && `floor ${out.id(floor.id)}: no node goes below it`,
    floor.tag !== 'none' && floorEffect,
    last !== null && lastSeq === null && `epoch ${epoch}, was ${last.body.epoch}`,
    lastSeq !== null && seq - lastSeq > MAX_USUAL_SEQ_GAP && `seq jumps from ${lastSeq} to ${seq}`
  ]
  return texts.filter((text) => typeof text === 'string')
}

/** What nodes and operators rely on from one release to the next. */
export function continuityWarnings(out: Output, review: ReleaseReview): readonly string[] {
  const { release, last, awaited, namesake, artifacts } = review
  const missing = missingPlatforms((awaited ?? last)?.body.artifacts ?? [], release.artifacts)
  const texts = missing.map((platform) =>
    platform === anyPlatform
      ? 'the last release was for any platform: nodes on those not listed here keep their version'
      : `no build for ${escapeText(platform)}, which the last release has: such nodes keep their version`
  )
  if (namesake !== undefined)
    texts.push(`the version is not new: ${nameOf(out, namesake)} has it too, with other files`)
  if (awaited !== undefined && artifacts.some(({ needsAwaited }) => needsAwaited === true))
    texts.push(`nodes cannot upgrade to it unless they first run ${nameOf(out, awaited)}`)
  return texts
}
