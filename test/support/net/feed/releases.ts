/** Builds and publishes test releases. */
import { packTree, type Pack } from '../../../../lib/core/artifact/pack.ts'
import { packPatches } from '../../../../lib/core/artifact/patch/pack-patches.ts'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'
import { artifactOf, disk, prose, writeTree, type TreeSpec } from '../../core/artifact/trees.ts'
import type { TestStore } from './stores.ts'

/** A release on the publisher's side: source folder, packed cores and artifact. */
export interface Release {
  readonly folder: string
  readonly pack: Pack
  readonly patches: { readonly core: Artifact['tree']; blocks(): AsyncIterable<Bytes> } | null
  readonly artifact: Artifact
}

/** Program contents that differ by a few scattered bytes per version. */
function program(version: number, size = 400_000): Bytes {
  const text = prose(size, 17)
  for (let v = 1; v <= version; v += 1) {
    for (let at = v * 37; at < size; at += 9_001) text[at] = 90 - (v % 20)
  }
  return text
}

export function spec(version: number, size?: number): TreeSpec {
  return {
    'bin/app': { exec: program(version, size) },
    'lib/same.js': prose(50_000, 5),
    'ota.json': `{"v":${version}}`,
    'readme.txt': `this is version ${version}\n`
  }
}

/** Packs a tree and patches to it from earlier releases. */
export async function release(
  root: string,
  files: TreeSpec,
  bases: readonly Release[] = []
): Promise<Release> {
  releaseCount += 1
  const folder = await writeTree(`${root}/release-${releaseCount}`, files)
  const pack = await packTree(disk, folder, 'linux-x64')
  const patches = await packPatches(disk, {
    to: { folder, pack },
    bases: bases.map((built) => ({ folder: built.folder, manifest: built.pack.manifest })),
    compression: 'fast',
    solidMax: Infinity
  })
  return { folder, pack, patches, artifact: { ...artifactOf(pack), patch: patches?.core ?? null } }
}

let releaseCount = 0

/** Writes a release's tree and patch cores to a store. */
export async function publish({ store }: TestStore, built: Release): Promise<void> {
  await store.buildTreeCore(built.pack)
  if (built.patches !== null) await store.buildPatchCore(built.patches)
}

export function baseOf(built: Release) {
  return { folder: built.folder, treeDigest: built.artifact.treeDigest }
}
