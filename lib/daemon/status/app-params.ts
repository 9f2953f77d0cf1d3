/** Reports the app's active parameters and how a release would change them. */
import { isOtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { resolveParams, paramsOf } from '../../host/deploy/spec/params.ts'
import { readOtaJson } from '../../host/deploy/spec/runspec.ts'
import type { Home } from '../../host/deploy/home/home.ts'
import {
  changedParams,
  showParam,
  type ParamValue,
  type ParamValues
} from '../../core/records/ota-json/params.ts'

/** Parameters of the app by name. */
export type ActiveParams = Readonly<Record<string, ParamValue>>

export interface ParamsChange {
  readonly changes: readonly { readonly name: string; readonly from: string; readonly to: string }[]
  /** The reason this node rejects the parameters, including the path, or null. */
  readonly refused: string | null
}

/** Returns null if no release is running or it has no parameters. */
export async function readActiveParams(
  disk: Disk,
  home: Home,
  running: string | null
): Promise<ActiveParams | null> {
  const values = running === null ? null : await paramsOf(disk, home, running)
  return values === null ? null : Object.fromEntries(values)
}

/** Returns null if the release is not downloaded, is already running, or has no parameters. */
export async function previewParamsChange(
  disk: Disk,
  home: Home,
  { release, running }: { readonly release: string | null; readonly running: string | null }
): Promise<ParamsChange | null> {
  if (release === null || release === running) return null
  if ((await disk.stat(home.tree(release))) === null) return null
  try {
    const ota = await readOtaJson(disk, home.tree(release))
    if (ota.params.size === 0) return null
    const before = running === null ? null : await paramsOf(disk, home, running)
    const next = await resolveParams(disk, home, { release, ota })
    return { changes: describeChanges(before ?? new Map(), next), refused: null }
  } catch (error) {
    if (isOtaError(error)) return { changes: [], refused: error.message }
    throw error
  }
}

function describeChanges(before: ParamValues, next: ParamValues): ParamsChange['changes'] {
  return changedParams(before, next).map((name) => ({
    name,
    from: showParam(before.get(name)),
    to: showParam(next.get(name))
  }))
}
