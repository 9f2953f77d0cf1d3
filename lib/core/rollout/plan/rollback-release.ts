/** Recognises the releases with which the signers return to earlier files. */
import { equal, type Bytes } from '../../base/bytes.ts'
import { planRules } from '../../evidence/modes.ts'
import { treesKey } from '../../records/authority/release.ts'
import { findStoredRelease } from '../../trust/state/derive-state.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import {
  admittedReleases,
  compareOrder,
  conflictingReleases
} from '../../trust/state/release-order.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'

/**
 * Whether a release is a rollback, with or without stages. A plan without stages shows that even if
 * the earlier releases have been pruned. A hotfix is judged as new code, whatever its files.
 */
export function isRollbackRelease(trustState: TrustState, known: KnownRelease): boolean {
  const { isImmediate, isHotfix } = planRules(known.body.policy)
  return !isHotfix && (isImmediate || rolledBackBy(trustState, known) !== null)
}

/** A rollback ends a release and returns to older files. Returns the id of the ended release. */
export function rolledBackBy(trustState: TrustState, { body }: KnownRelease): Bytes | null {
  const ended = body.fixes ?? body.supersedes
  if (ended === null) return null
  const copies = earlierCopies(trustState, body)
  const endedRelease = findStoredRelease(trustState, ended)
  const endedBody = endedRelease?.body ?? body
  // A release that was published again after a clash of numbers means what it meant at first.
  const isClash = endedRelease !== null && conflictingReleases(trustState, endedRelease).length > 0
  const original = copies.find((copy) => isClash && compareOrder(copy.body, endedBody) >= 0)
  if (original !== undefined) return rolledBackBy(trustState, original)
  // A copy that is newer than the ended release was only queued behind it.
  const isReturn = copies.some((copy) => compareOrder(copy.body, endedBody) < 0)
  return isReturn && !copies.some(({ id }) => equal(id, ended)) ? ended : null
}

/** The channel's earlier releases with the same files, newest first. */
export function earlierCopies(
  trustState: TrustState,
  body: KnownRelease['body']
): readonly KnownRelease[] {
  return admittedReleases(trustState, body.channel).filter(
    (other) =>
      compareOrder(other.body, body) < 0 &&
      treesKey(other.body.artifacts) === treesKey(body.artifacts)
  )
}
