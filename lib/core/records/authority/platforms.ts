/**
 * Selects a release's artifacts for a platform. An artifact is one tree of files, stored in cores
 * (hypercores).
 */

import type { Artifact, CoreRef } from './release.ts'

/** The platform of data and of portable programs. */
export const anyPlatform = 'any'

/** The artifacts built for `platform`, or else those for any platform. */
export function artifactsFor(
  artifacts: readonly Artifact[],
  platform: string
): readonly Artifact[] {
  const own = artifacts.filter((artifact) => artifact.platform === platform)
  return own.length > 0 ? own : artifacts.filter((artifact) => artifact.platform === anyPlatform)
}

/** The artifact of one component for `platform`; by default, of the unnamed one. */
export function findArtifact(
  artifacts: readonly Artifact[],
  platform: string,
  component = ''
): Artifact | null {
  return (
    artifactsFor(artifacts, platform).find((artifact) => artifact.component === component) ?? null
  )
}

/** The index by which attestations refer to the artifact for `platform`; -1 if there is none. */
export function artifactIndex(artifacts: readonly Artifact[], platform: string): number {
  const found = findArtifact(artifacts, platform)
  return found === null ? -1 : artifacts.indexOf(found)
}

/** An artifact's tree core, and its patch core if it has one. */
export function coresOf({ tree, patch }: Artifact): readonly CoreRef[] {
  return patch === null ? [tree] : [tree, patch]
}
