/** A forgotten `params.json` would put every parameter back to its default. */
import { OtaError } from '../../core/base/errors.ts'
import { listFirst } from '../../core/base/format-text.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { decodeParams, showParam } from '../../core/records/ota-json/params.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { PublisherContext } from '../context.ts'
import type { Proposal } from '../drafts/release.ts'
import { cachedFile, cachedManifest, cachedOtaJson, paramsFile, readParams } from '../pack/pack.ts'
import { matchingArtifact } from '../pack/previous-release.ts'

/** The parameters that the tree's `params.json` sets to something other than their default. */
async function setParams(publisher: PublisherContext, { treeDigest }: Artifact): Promise<string[]> {
  const params = (await cachedOtaJson(publisher, treeDigest))?.params
  const bytes = params?.size ? await cachedFile(publisher, treeDigest, 'params') : null
  if (params === undefined || bytes === null) return []
  return [...decodeParams(bytes, params)].flatMap(([name, value]) =>
    showParam(value) === showParam(params.get(name)?.initial ?? undefined) ? [] : [name]
  )
}

/** Throws `USAGE` if the pack lacks the file, and declares a parameter that `current` sets. */
export async function refuseMissingParams(
  publisher: PublisherContext,
  current: KnownRelease | null,
  { file: { artifact, folder }, otaJson, manifest: published }: Proposal['packs'][number]
): Promise<void> {
  const before = otaJson.params.size === 0 ? null : matchingArtifact(current, artifact)
  if (before === null) return
  const manifest = published ?? (await cachedManifest(publisher, artifact.treeDigest))
  // A dry run caches no manifest.
  const hasFile =
    manifest?.entries.some(({ path }) => path === paramsFile) ??
    (await readParams(publisher, folder)) !== null
  if (hasFile) return
  const lost = (await setParams(publisher, before)).filter((name) => otaJson.params.has(name))
  if (lost.length === 0) return
  const text = `there is no params.json, but the last release sets ${listFirst(lost, 10)}`
  throw new OtaError('USAGE', text, {
    hint: 'put params.json beside ota.json; to return to the defaults, write {} into it, or pass --force'
  })
}
