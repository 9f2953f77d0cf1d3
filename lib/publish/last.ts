import type { Artifact, Release } from '../records/authority/release.ts'
import type { Believed } from '../trust/belief/believed.ts'
import type { KnownRelease } from '../trust/belief/known.ts'
import { admittedReleases, compareOrder } from '../trust/belief/order.ts'
import type { Desk } from './desk.ts'
import { knownManifest } from './pack.ts'

/** The same component for the same platform in another release. */
export function lastArtifact(
  last: KnownRelease | null,
  { platform, component }: Artifact
): Artifact | null {
  const found = last?.body.artifacts.find(
    (one) => one.platform === platform && one.component === component
  )
  return found ?? null
}

/**
 * The newest admitted release below. A raised epoch leaves none: then the newest that once had its
 * quorum, and of those rather one whose files are here than what a thief gave the highest number.
 */
export async function lastBefore(
  desk: Desk,
  believed: Believed,
  release: Release
): Promise<KnownRelease | null> {
  const admitted = admittedReleases(believed, release.channel)
  const [newest] = admitted.filter(({ body }) => compareOrder(body, release) < 0)
  if (newest !== undefined) return newest
  const once = [...believed.held.values()]
    .flatMap(({ any, settled }) => (any.tag === 'release' && settled ? [any.known] : []))
    .filter(({ body }) => body.channel === release.channel && compareOrder(body, release) < 0)
    .toSorted((a, b) => compareOrder(b.body, a.body))
  for (const known of once) {
    const [artifact] = known.body.artifacts
    if (artifact === undefined) continue
    if ((await knownManifest(desk, artifact.treeDigest)) !== null) return known
  }
  return once[0] ?? null
}
