/** Finds the release and artifact to compare a new release with. */
import type { Artifact, Release } from '../../core/records/authority/release.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import type { PublisherContext } from '../context.ts'
import { cachedManifest } from './pack.ts'
import { anyPlatform, artifactsFor, findArtifact } from '../../core/records/authority/platforms.ts'

/** The same component for the same platform in another release. */
export function matchingArtifact(
  last: KnownRelease | null,
  { platform, component }: Artifact
): Artifact | null {
  const artifacts = last?.body.artifacts ?? []
  const found = findArtifact(artifacts, platform, component)
  if (found !== null || platform !== anyPlatform) return found
  // A portable build also replaces those for single platforms.
  return artifacts.find((artifact) => artifact.component === component) ?? null
}

/** The platforms of `earlier` for which `artifacts` have no build. */
export function missingPlatforms(
  earlier: readonly Artifact[],
  artifacts: readonly Artifact[]
): readonly string[] {
  const platforms = new Set(earlier.map(({ platform }) => platform))
  return [...platforms].filter((platform) => artifactsFor(artifacts, platform).length === 0)
}

/**
 * Returns the newest earlier admitted release. After an epoch raise there is none, so it falls back
 * to releases that once had a quorum. Those with local files are preferred, since the highest
 * number may come from stolen keys.
 */
export async function previousRelease(
  publisher: PublisherContext,
  trustState: TrustState,
  release: Release
): Promise<KnownRelease | null> {
  const admitted = admittedReleases(trustState, release.channel)
  const [newest] = admitted.filter(({ body }) => compareOrder(body, release) < 0)
  if (newest !== undefined) return newest
  const formerlyAdmitted = [...trustState.held.values()]
    .flatMap(({ parsed, settled }) => (parsed.tag === 'release' && settled ? [parsed.known] : []))
    .filter(({ body }) => body.channel === release.channel && compareOrder(body, release) < 0)
    .toSorted((a, b) => compareOrder(b.body, a.body))
  for (const known of formerlyAdmitted) {
    const [artifact] = known.body.artifacts
    if (artifact === undefined) continue
    if ((await cachedManifest(publisher, artifact.treeDigest)) !== null) return known
  }
  return formerlyAdmitted[0] ?? null
}
