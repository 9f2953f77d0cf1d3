/**
 * Guards against a release from the wrong folder: one of another app, which would replace the channel's
 * app on every node, and one without its `params.json`, which would reset every parameter.
 */
import { OtaError } from '../../core/base/errors.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { decodeParams, showParam } from '../../core/records/ota-json/params.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { Operation, PublisherContext } from '../context.ts'
import type { Proposal } from '../drafts/release.ts'
import { cachedFile, cachedManifest, cachedOtaJson, paramsFile, readParams } from '../pack/pack.ts'
import { matchingArtifact } from '../pack/previous-release.ts'

/** The newest release of a channel that was not aborted. */
export function currentRelease(trustState: TrustState, channel: string): KnownRelease | null {
  const isInUse = ({ id }: KnownRelease): boolean => refusals(trustState, id).aborted.length === 0
  return admittedReleases(trustState, channel).find(isInUse) ?? null
}

/** Throws `USAGE` if the packs name different apps, or another than the channel's. */
export async function refuseOtherApp(
  { out }: Operation,
  publisher: PublisherContext,
  trustState: TrustState,
  { channel, packs }: Pick<Proposal, 'channel' | 'packs'>
): Promise<void> {
  const main = packs.filter(({ file }) => file.artifact.component === '')
  const [name, other] = new Set(main.map(({ otaJson }) => escapeText(otaJson.name)))
  if (other !== undefined) {
    throw new OtaError('USAGE', `the packs are of different apps: "${name}" and "${other}"`, {
      hint: 'release each app on its own --channel, or pass --force'
    })
  }
  const current = currentRelease(trustState, channel)
  if (name === undefined || current === null) return
  for (const { component, treeDigest } of current.body.artifacts) {
    const before = component === '' ? await cachedOtaJson(publisher, treeDigest) : null
    if (before === null) continue
    const have = escapeText(before.name)
    if (have === name) return
    const text = `channel ${channel} carries "${have}": "${name}" would replace it on every node`
    throw new OtaError('USAGE', text, {
      hint: 'release it on a channel of its own, or pass --force if the app was renamed',
      facts: { channel, have: before.name, name }
    })
  }
  out.note(`cannot check that ${channel} carries "${name}": its last release's files are not here`)
}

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
