/**
 * Tells from the signed releases alone, for display, whether a release converts the app's data to a schema
 * that the previous release cannot read. The release in service is the newest whose rollout has completed.
 */

import { equal } from '../../base/bytes.ts'
import { dataFormatOf, preventsReturn } from '../../records/authority/data-format.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import type { Release } from '../../records/authority/release.ts'
import type { KnownRelease } from '../state/known-statement.ts'
import { admittedReleases, compareOrder } from '../state/release-order.ts'
import type { TrustState } from '../state/trust-state.ts'
import { refusals } from './release-permission.ts'

/**
 * The schema to which the release converts the data of the release that was in service before it.
 * Null if a node can go back to that release.
 */
export function convertedSchema(trustState: TrustState | null, release: Release): number | null {
  const format = dataFormatOf(release)
  const { schemas } = release.policy.targeting.requires
  if (format?.isOneWay !== true || schemas.every((one) => one === format.schema)) return null
  if (trustState === null) return format.schema
  const before = releaseBefore(trustState, release)
  return before !== null && preventsReturn(format, dataFormatOf(before.body)) ? format.schema : null
}

/** The release that was in service before this one, or else the newest that was not aborted. */
export function releaseBefore(trustState: TrustState, release: Release): KnownRelease | null {
  const earlier = admittedReleases(trustState, release.channel).filter(
    ({ id, body }) =>
      compareOrder(body, release) < 0 && refusals(trustState, id).aborted.length === 0
  )
  const { completed } = inServiceOf(release)
  return earlier.find(({ id }) => completed.some((one) => equal(one, id))) ?? earlier[0] ?? null
}
