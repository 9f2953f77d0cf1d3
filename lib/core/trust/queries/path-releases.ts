/**
 * Finds the older releases that a node may need on its way to the newest one. Peers keep their statements,
 * and seeders their files, so that a node can catch up after a long absence. A release was in service if its
 * rollout completed. A barrier is a release that a later one forbids to skip.
 */

import { equal, toHex } from '../../base/bytes.ts'
import { isAtLeast } from '../../base/parse.ts'
import { dataFormatOf, oneWaySince } from '../../records/authority/data-format.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import { artifactsFor } from '../../records/authority/platforms.ts'
import { treesKey, type Release } from '../../records/authority/release.ts'
import type { KnownRelease } from '../state/known-statement.ts'
import { admittedReleases, compareOrder } from '../state/release-order.ts'
import type { TrustState } from '../state/trust-state.ts'
import { refusals } from './release-permission.ts'

/** How many such releases of a channel are kept, counting from the newest. */
const pathReleasesMax = 8

/** The releases that were in service and accept a node which no later one accepts, newest first. */
export function pathReleases(trustState: TrustState, channel: string): readonly KnownRelease[] {
  const kept: KnownRelease[] = []
  for (const release of servedReleases(admittedReleases(trustState, channel))) {
    const { body, id } = release
    // No node upgrades to the first release.
    const isFirst = body.epoch === 1 && body.seq === 1
    const isReplaced = isFirst || kept.some((later) => acceptsSameNodes(later.body, body))
    if (isReplaced && !isRequiredOrigin(kept, release)) continue
    const { aborted, floor } = refusals(trustState, id)
    if (aborted.length === 0 && floor === null) kept.push(release)
    if (kept.length > pathReleasesMax) break
  }
  return kept
}

/** The hex ids of `pathReleases`, and of the releases which tell a node that those completed. */
export function pathStatements(trustState: TrustState, channel: string): readonly string[] {
  const all = admittedReleases(trustState, channel)
  return pathReleases(trustState, channel).flatMap(({ id }) => {
    const witness = all.find(({ body }) =>
      inServiceOf(body).completed.some((one) => equal(one, id))
    )
    return [id, witness?.id ?? id].map(toHex)
  })
}

/** Whether a later release has fixed or rolled back this one. `all` is in any order. */
export function wasUndone(all: readonly KnownRelease[], { id, body }: KnownRelease): boolean {
  return all.some(({ body: later }) => {
    if (compareOrder(later, body) <= 0) return false
    if (later.fixes !== null && equal(later.fixes, id)) return true
    if ((later.supersedes ?? later.fixes) === null) return false
    // A rollback undoes every release since the one whose files it returns to.
    const files = treesKey(later.artifacts)
    const hasFiles = (other: Release): boolean => treesKey(other.artifacts) === files
    return (
      !hasFiles(body) &&
      all.some((other) => compareOrder(other.body, body) < 0 && hasFiles(other.body))
    )
  })
}

/** The releases that later ones name as in service, unless they failed afterwards. Newest first. */
function* servedReleases(all: readonly KnownRelease[]): Generator<KnownRelease> {
  if (all.every(({ body }) => acceptsSameNodes(all[0]?.body ?? body, body) && !hasRange(body)))
    return
  const named = all.map(({ body }) => inServiceOf(body))
  for (const release of all) {
    const isIt = (id: Uint8Array): boolean => equal(id, release.id)
    // A halt can follow a completion, and a resume a halt, so the newest statement counts.
    const last = named.find(({ completed, halted }) => completed.some(isIt) || halted.some(isIt))
    if (last?.completed.some(isIt) === true && !wasUndone(all, release)) yield release
  }
}

function hasRange({ policy }: Release): boolean {
  return policy.targeting.from !== null
}

/** Whether a kept release has this one as a barrier, or as the newest release in its `from` range. */
function isRequiredOrigin(kept: readonly KnownRelease[], candidate: KnownRelease): boolean {
  return kept.some(({ body: later }) => {
    const { from, barriers } = later.policy.targeting
    if (barriers.some(({ release }) => equal(release, candidate.id))) return true
    const isInRange = ({ body }: KnownRelease): boolean =>
      from !== null && compareOrder(body, from.min) >= 0 && compareOrder(body, from.max) <= 0
    const isOrigin = (other: KnownRelease): boolean =>
      compareOrder(other.body, later) < 0 && isInRange(other)
    return isOrigin(candidate) && !kept.some(isOrigin)
  })
}

/** Whether every node that could install `earlier` can install `later` instead. */
function acceptsSameNodes(later: Release, earlier: Release): boolean {
  const [next, before] = [later.policy.targeting, earlier.policy.targeting]
  const { daemon } = next.requires
  // Nodes before `oneWaySince` take no intermediate release, so none is kept for them.
  const acceptsDaemon =
    daemon === '' || isAtLeast(oneWaySince, daemon) || isAtLeast(before.requires.daemon, daemon)
  return (
    acceptsDaemon &&
    (next.from === null || JSON.stringify(next.from) === JSON.stringify(before.from)) &&
    next.barriers.every(({ release }) => before.barriers.some((b) => equal(b.release, release))) &&
    earlier.artifacts.every(({ platform }) => artifactsFor(later.artifacts, platform).length > 0) &&
    acceptedSchemas(earlier).every((schema) => acceptedSchemas(later).includes(schema))
  )
}

/** An older publisher states only the schemas that a release converts, or none. */
function acceptedSchemas(release: Release): readonly number[] {
  const { schemas } = release.policy.targeting.requires
  const own = dataFormatOf(release)?.schema
  return own === undefined && schemas.length > 0 ? schemas : [own ?? 0, ...schemas]
}
