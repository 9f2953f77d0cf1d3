/** Finds the release that a user has named by its label, such as `1.2.0`, or by the start of its id. */

import type { Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { KnownRelease } from '../state/known-statement.ts'
import type { TrustState } from '../state/trust-state.ts'
import { toShortZ32, toZ32 } from '../z32.ts'

/** Shortest accepted id prefix. */
const minPrefixLength = 6

/** Chooses among the releases that share a label. It returns at least one of them. */
export type NarrowReleases = (releases: readonly KnownRelease[]) => readonly KnownRelease[]

/**
 * Resolves an id prefix or an admitted release's label. Throws `USAGE` unless exactly one matches.
 */
export function resolveRelease(
  trustState: TrustState,
  text: string,
  narrow: NarrowReleases
): Bytes {
  const known = [...trustState.held.values()].flatMap(({ parsed }) =>
    parsed.tag === 'release' ? [parsed.known] : []
  )
  const byId = known.filter(
    ({ id }) => text.length >= minPrefixLength && toZ32(id).startsWith(text)
  )
  // Match labels only among admitted releases, whose text a quorum signed.
  const byLabel = trustState.releases.filter(({ body }) => text !== '' && body.label === text)
  const matches = byId.length > 0 ? byId : byLabel.length > 1 ? narrow(byLabel) : byLabel
  const [match, ...others] = matches
  if (match !== undefined && others.length === 0) return match.id
  const hint = `use its label, or at least ${minPrefixLength} characters of its id`
  if (match === undefined) {
    throw new OtaError('USAGE', `unknown release "${text}"`, { hint })
  }
  const ids = matches.map(({ id }) => toShortZ32(id)).join(', ')
  throw new OtaError('USAGE', `"${text}" matches several releases: ${ids}`, {
    hint: 'use one of these ids'
  })
}
