import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Manifest } from '../artifact/manifest.ts'
import type { Release } from '../records/authority/release.ts'
import {
  changedParams,
  decodeParams,
  keepParams,
  restartFor,
  sameProgram,
  showParam
} from '../records/ota-json/params.ts'
import type { OtaJson, ParamValues, Restart } from '../records/ota-json/types.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { toShortName } from '../trust/names.ts'
import { compareManifests, type Difference } from './compare.ts'
import type { Desk } from './desk.ts'
import { knownManifest, knownOtaJson, paramsFile } from './pack.ts'
import { lastArtifact, lastBefore } from './last.ts'

/** What a release does to the parameters of its app. */
export interface ParamsReview {
  /** False: its tree names none, so nodes keep theirs and new ones take the defaults. */
  readonly named: boolean
  readonly values: ParamValues
  /** Against the last release, where its values are here; else against nothing. */
  readonly changes: readonly Difference[]
  /** What starts anew for these changes, where nothing else has changed. */
  readonly restart: Restart
}

/** `params.json` as it lies in a tree, and `ota.json` of that tree. */
export interface ParamsIn {
  readonly otaJson: OtaJson
  readonly bytes: Bytes | null
}

/** Values of a tree by its own schema; throws `BAD_TREE` with the path of one that does not fit. */
function valuesIn({ otaJson: { params }, bytes }: ParamsIn): ParamValues {
  return bytes === null ? keepParams(null, params) : decodeParams(bytes, params)
}

/** Null where the app takes no parameters. */
export function reviewParams(last: ParamsIn | null, now: ParamsIn): ParamsReview | null {
  const { params } = now.otaJson
  if (params.size === 0) return null
  const before = last === null ? new Map<string, never>() : valuesIn(last)
  const values = valuesIn(now)
  const changed = now.bytes === null ? [] : changedParams(before, values)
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
 * A release of kind `params` brings no code: throws `USAGE` where the last release of its channel
 * has other files, false where they are not here to be compared.
 */
export async function checkParamsOnly(
  desk: Desk,
  believed: Believed,
  release: Release
): Promise<boolean> {
  const last = await lastBefore(desk, believed, release)
  for (const artifact of release.artifacts) {
    const before = lastArtifact(last, artifact)
    const old = before === null ? null : await treeOf(desk, before.treeDigest)
    const now = await treeOf(desk, artifact.treeDigest)
    if (last === null || old === null || now === null) return false
    if (now.otaJson.params.size === 0) {
      const hint = 'declare them in "params" first, in a release of kind code'
      throw new OtaError('USAGE', '--kind params: ota.json declares no parameters', { hint })
    }
    const other = otherFile(old, now)
    if (other === null) continue
    const text = `--kind params: "${other}" is not as in release ${toShortName(last.id)}`
    throw new OtaError('USAGE', text, { hint: 'propose it as --kind code' })
  }
  return true
}

interface Tree {
  readonly manifest: Manifest
  readonly otaJson: OtaJson
}

async function treeOf(desk: Desk, digest: Bytes): Promise<Tree | null> {
  const [manifest, otaJson] = [await knownManifest(desk, digest), await knownOtaJson(desk, digest)]
  return manifest === null || otaJson === null ? null : { manifest, otaJson }
}

/** A file that differs and holds no parameters; null: there is none. */
function otherFile(old: Tree, now: Tree): string | null {
  const { added, removed, changed } = compareManifests(old.manifest, now.manifest)
  const files = [...added, ...removed, ...changed.map((one) => one.now)].map(({ path }) => path)
  const other = files.find((path) => path !== 'ota.json' && path !== paramsFile)
  return other ?? (sameProgram(old.otaJson, now.otaJson) ? null : 'ota.json')
}
