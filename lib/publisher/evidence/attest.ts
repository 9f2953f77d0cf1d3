/** Compares a builder's output with a release and drafts the attestation. */
import { alloc, equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { encodeManifest, treeDigest as digestOf } from '../../core/artifact/manifest.ts'
import { scanTree } from '../../core/artifact/scan.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import type { EvidenceDraft } from '../../core/records/evidence/types.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { viewInput } from '../../core/artifact/input-view.ts'
import { artifactIndex } from '../../core/records/authority/platforms.ts'
import { describeBuildDifference } from '../pack/build-difference.ts'
import { cachedManifest } from '../pack/pack.ts'

export interface BuildComparison {
  /** Index into the release's `artifacts`. */
  readonly index: number
  readonly artifact: Artifact
  /** Digest of the local build. */
  readonly treeDigest: Bytes
  readonly isEqual: boolean
  /** Names the files that differ, if the build was a folder that does not match. */
  readonly difference?: string
  /** Recipe hash, if built from the released source. */
  readonly recipe?: Bytes
}

/**
 * Packs the local build and compares digests. Throws `USAGE` if the release lacks the platform, and
 * `BAD_TREE` for an invalid folder.
 */
export async function compareBuild(
  publisher: PublisherContext,
  release: KnownRelease,
  build: {
    readonly folder: string
    readonly platform: string | null
    readonly localPlatform: string
    readonly exclude?: readonly string[]
  }
): Promise<BuildComparison> {
  const { artifacts } = release.body
  const wanted = build.platform ?? build.localPlatform
  const matchIndex = artifactIndex(artifacts, wanted)
  const index = matchIndex < 0 && build.platform === null && artifacts.length === 1 ? 0 : matchIndex
  const artifact = artifacts[index]
  if (artifact === undefined) {
    const platforms = artifacts.map(({ platform }) => platform).join(', ')
    throw new OtaError('USAGE', `release ${toShortZ32(release.id)} has no build for ${wanted}`, {
      hint: `it has ${platforms}: select the one you built with --platform`
    })
  }
  const { disk } = await viewInput(publisher.disk, build.folder, build.exclude)
  const manifest = await scanTree(disk, build.folder)
  const treeDigest = digestOf(encodeManifest(manifest, artifact.platform))
  const isEqual = equal(treeDigest, artifact.treeDigest)
  if (isEqual) return { index, artifact, treeDigest, isEqual }
  const released = await cachedManifest(publisher, artifact.treeDigest)
  const difference = describeBuildDifference(released, manifest)
  return { index, artifact, treeDigest, isEqual, difference }
}

/**
 * Throws `BUILD_MISMATCH` if the builds differ and no dispute was requested, and `USAGE` for
 * a dispute of a matching build.
 */
export function checkAttestIntent(
  { artifact, treeDigest, isEqual, difference }: BuildComparison,
  { folder, dispute }: { readonly folder: string; readonly dispute: boolean }
): void {
  if (isEqual && dispute) {
    throw new OtaError('USAGE', `the digest of ${folder} matches the release`, {
      hint: 'there is nothing to dispute: omit --dispute to attest it'
    })
  }
  if (isEqual || dispute) return
  const [have, need] = [toZ32(treeDigest), toZ32(artifact.treeDigest)]
  throw new OtaError('BUILD_MISMATCH', `digest of ${folder} is ${have}, the release has ${need}`, {
    hint: `${difference === undefined ? '' : `${difference}; `}rebuild the same source, or use --dispute to block the release on all nodes`,
    facts: { have, need, platform: artifact.platform }
  })
}

/** Drafts an attestation of the digest the builder obtained, whether or not it matches. */
export function draftAttest(
  release: KnownRelease,
  { index, treeDigest, recipe }: BuildComparison,
  seq: number
): EvidenceDraft {
  return {
    subject: release.id.subarray(0, 16),
    stage: index,
    interval: 0,
    seq,
    ttlS: 0,
    body: {
      tag: 'attest',
      attest: { treeDigest, recipe: recipe ?? alloc(32), environment: alloc(32) }
    }
  }
}
