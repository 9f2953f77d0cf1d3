/**
 * Verifies a release's files against its signed statement: those in a bundle or mirror, and those of an
 * installed version.
 */
import { encodeManifest, treeDigest } from '../../../core/artifact/manifest.ts'
import { scanTree } from '../../../core/artifact/scan.ts'
import { withShippedFiles } from '../../../core/artifact/shipped-files.ts'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { Artifact, CoreRef } from '../../../core/records/authority/release.ts'
import { storedReleases } from '../../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import { idInName } from './read-records.ts'

/** A folder's tree digest and the releases that match it. */
export interface VerifiedFolder {
  readonly digest: Bytes
  readonly entries: number
  readonly releases: readonly { readonly known: KnownRelease; readonly platform: string }[]
}

/** A version folder is recognised by the `ota.json` at its top level. */
export async function isVersionFolder(disk: Disk, folder: string): Promise<boolean> {
  return (await disk.stat(`${folder}/ota.json`))?.type === 'file'
}

/**
 * Hashes a version folder and finds the known releases with that tree. Throws `BAD_TREE` for
 * forbidden content, and `HASH_MISMATCH` if none matches or the folder is named after a release
 * that does not.
 */
export async function verifyVersionFolder(
  disk: Disk,
  folder: string,
  trustState: TrustState
): Promise<VerifiedFolder> {
  const manifest = await scanTree(await withShippedFiles(disk, [folder]), folder)
  const entries = manifest.entries.length
  const digest = treeDigest(encodeManifest(manifest))
  const artifacts = storedReleases(trustState).flatMap((known) =>
    known.body.artifacts.map((artifact) => ({ known, artifact }))
  )
  const releases = artifacts
    .filter(({ artifact }) => equal(artifact.treeDigest, digest))
    .map(({ known, artifact }) => ({ known, platform: artifact.platform }))
  const expectedId = idInName(folder)
  if (expectedId !== null && !releases.some(({ known }) => equal(known.id, expectedId))) {
    throw mismatch(digest, `that of release ${toShortZ32(expectedId)}, for which it is named`)
  }
  if (releases.length === 0) {
    throw mismatch(digest, `that of any of the ${artifacts.length} trees known here`)
  }
  return { digest, entries, releases }
}

function mismatch(digest: Bytes, expected: string): OtaError {
  const text = `the tree has digest ${toShortZ32(digest)}, not ${expected}`
  return new OtaError('HASH_MISMATCH', text, {
    hint: 'list the known releases with: ota-node trust'
  })
}

/** A release artifact whose complete tree is in a bundle or mirror. */
export interface IncludedArtifact {
  readonly release: Bytes
  readonly label: string
  readonly platform: string
  /** Stored size of the tree, plus its patches if included. */
  readonly bytes: number
  readonly hasPatches: boolean
}

/** Lists the artifacts of admitted releases that can be installed from `cores`. */
export function findIncludedArtifacts(
  trustState: TrustState | null,
  cores: readonly CoreRef[]
): readonly IncludedArtifact[] {
  const has = (item: CoreRef | null): item is CoreRef =>
    item !== null && cores.some(({ key }) => equal(key, item.key))
  const describe = ({ tree, patch, platform }: Artifact) => {
    if (!has(tree)) return []
    const hasPatches = has(patch)
    return [{ platform, hasPatches, bytes: tree.bytes + (hasPatches ? patch.bytes : 0) }]
  }
  return (trustState?.releases ?? []).flatMap(({ id, body }) =>
    body.artifacts.flatMap(describe).map((item) => ({ release: id, label: body.label, ...item }))
  )
}
