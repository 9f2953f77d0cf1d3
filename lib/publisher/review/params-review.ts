/** Compares app parameters between releases. */
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import type { Artifact, Release } from '../../core/records/authority/release.ts'
import { sameProgram } from '../../core/records/ota-json/decode.ts'
import {
  changedParams,
  decodeParams,
  restartFor,
  showParam,
  type ParamValues,
  type Restart
} from '../../core/records/ota-json/params.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { changedPaths, type Difference } from '../../core/artifact/diff.ts'
import type { PublisherContext } from '../context.ts'
import { cachedManifest, cachedOtaJson, paramsFile } from '../pack/pack.ts'
import { matchingArtifact, previousRelease } from '../pack/previous-release.ts'

export interface ParamsReview {
  /** False if the tree has no `params.json`, so that the defaults apply. */
  readonly named: boolean
  readonly values: ParamValues
  /** Relative to the previous release, or to an empty set if it is unavailable. */
  readonly changes: readonly Difference[]
  /** The restart these changes alone would require. */
  readonly restart: Restart
}

/** A tree's `ota.json` and raw `params.json`. */
export interface TreeParams {
  readonly otaJson: OtaJson
  readonly bytes: Bytes | null
}

/** Returns null if the app declares no parameters. Throws `BAD_TREE` for an invalid value. */
export function reviewParams(last: TreeParams | null, now: TreeParams): ParamsReview | null {
  const { params } = now.otaJson
  if (params.size === 0) return null
  const before =
    last === null ? new Map<string, never>() : decodeParams(last.bytes, last.otaJson.params)
  const values = decodeParams(now.bytes, params)
  const changed = changedParams(before, values)
  return {
    named: now.bytes !== null,
    values,
    changes: changed.map((path) => ({
      path,
      from: showParam(before.get(path)),
      to: showParam(values.get(path))
    })),
    restart: restartFor(params, changed)
  }
}

/**
 * Throws `USAGE` if a `params` release changes code. Returns false if the trees are not available
 * to compare.
 */
export async function checkParamsOnly(
  publisher: PublisherContext,
  trustState: TrustState,
  release: Release
): Promise<boolean> {
  const last = await previousRelease(publisher, trustState, release)
  for (const artifact of release.artifacts) {
    const before = matchingArtifact(last, artifact)
    const old = before === null ? null : await treeOf(publisher, before.treeDigest)
    const now = await treeOf(publisher, artifact.treeDigest)
    if (last === null || old === null || now === null) return false
    if (now.otaJson.params.size === 0) {
      const hint = 'declare them in "params" first, in a release of kind code'
      throw new OtaError('USAGE', '--kind params: ota.json declares no parameters', { hint })
    }
    const other = changedCodeFile(old, now)
    if (other === null) continue
    const text = `--kind params: "${other}" differs from release ${toShortZ32(last.id)}`
    throw new OtaError('USAGE', text, { hint: 'propose it as --kind code' })
  }
  return true
}

/** Whether `params.json` is all that differs, apart from the version in `ota.json`. */
export async function changesOnlyParams(
  publisher: PublisherContext,
  before: Artifact,
  after: Artifact
): Promise<boolean> {
  if (!(await cachedOtaJson(publisher, before.treeDigest))?.params.size) return false
  const old = await treeOf(publisher, before.treeDigest)
  const now = await treeOf(publisher, after.treeDigest)
  if (old === null || now === null) return false
  return (
    changedPaths(old.manifest, now.manifest).includes(paramsFile) &&
    changedCodeFile(old, now) === null
  )
}

interface Tree {
  readonly manifest: Manifest
  readonly otaJson: OtaJson
}

async function treeOf(publisher: PublisherContext, digest: Bytes): Promise<Tree | null> {
  const [manifest, otaJson] = [
    await cachedManifest(publisher, digest),
    await cachedOtaJson(publisher, digest)
  ]
  return manifest === null || otaJson === null ? null : { manifest, otaJson }
}

/** Returns a changed file other than parameters, or null. */
function changedCodeFile(old: Tree, now: Tree): string | null {
  const other = changedPaths(old.manifest, now.manifest).find(
    (path) => path !== 'ota.json' && path !== paramsFile
  )
  return other ?? (sameProgram(old.otaJson, now.otaJson) ? null : 'ota.json')
}
