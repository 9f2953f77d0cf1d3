import { join } from 'node:path'
import { isOtaError, OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { sameBut } from '../../artifact/manifest.ts'
import { scanTree } from '../../artifact/scan.ts'
import {
  changedParams,
  decodeParams,
  encodeParams,
  keepParams,
  restartFor,
  sameProgram
} from '../../records/ota-json/params.ts'
import type { OtaJson, ParamValues, Restart } from '../../records/ota-json/types.ts'
import type { Home } from '../files/home.ts'
import { readOtaJson } from './runspec.ts'

const paramsMode = 0o444

/** A release that lies in the home, and what runs before it; null: nothing does. */
interface Coming {
  readonly release: string
  readonly ota: OtaJson
  readonly from: string | null
}

/**
 * Parameters that a release brings: those its tree names, else those in force under `from`. Throws
 * `BAD_TREE` with the path for a value against the schema, and `NOT_ELIGIBLE` where what is in
 * force does not fit a release that names nothing else.
 */
export async function comingParams(
  disk: Disk,
  home: Home,
  { release, ota, from }: Coming
): Promise<ParamValues> {
  const own = await ownParams(disk, home.tree(release))
  return own === null ? await kept(disk, home, { ota, from }) : decodeParams(own, ota.params)
}

/** Makes the file from which an app reads its parameters. Throws as `comingParams`. */
export async function layParams(disk: Disk, home: Home, coming: Coming): Promise<void> {
  const { release, ota } = coming
  if (ota.params.size === 0) return
  const values = await comingParams(disk, home, coming)
  const path = home.params(release)
  await disk.writeDurable(path, encodeParams(values))
  // The app may run as another user.
  await disk.chmod(path, paramsMode)
}

/** Parameters in force under an installed release; null: it takes none, or is not here. */
export async function paramsOf(
  disk: Disk,
  home: Home,
  release: string
): Promise<ParamValues | null> {
  const bytes = await disk.read(home.params(release))
  const isHere = bytes !== null && (await disk.stat(home.tree(release))) !== null
  if (!isHere) return null
  const { params } = await readOtaJson(disk, home.tree(release))
  return params.size === 0 ? null : keepParams(bytes, params)
}

/** Two installed releases, in the order in which one follows the other. */
interface Change {
  readonly from: string
  readonly to: string
}

/** What must start anew for the parameters that change between two releases of one program. */
export async function restartForParams(
  disk: Disk,
  home: Home,
  { from, to }: Change
): Promise<Restart> {
  const [before, after] = [await paramsOf(disk, home, from), await paramsOf(disk, home, to)]
  if (before === null || after === null) return 'all'
  const { params } = await readOtaJson(disk, home.tree(to))
  return restartFor(params, changedParams(before, after))
}

/** Whether two releases differ in nothing but parameters and their label; reads every file. */
export async function isSameCode(disk: Disk, home: Home, { from, to }: Change): Promise<boolean> {
  const [old, now] = [home.tree(from), home.tree(to)]
  if (!sameProgram(await readOtaJson(disk, old), await readOtaJson(disk, now))) return false
  const trees = [await scanTree(disk, old), await scanTree(disk, now)] as const
  return sameBut(...trees, ['ota.json', 'params.json'])
}

async function ownParams(disk: Disk, tree: string): Promise<Uint8Array | null> {
  const path = join(tree, 'params.json')
  // Signers are shown the file of that name: a link is none.
  return (await disk.stat(path))?.type === 'file' ? await disk.read(path) : null
}

async function kept(
  disk: Disk,
  home: Home,
  { ota, from }: { readonly ota: OtaJson; readonly from: string | null }
): Promise<ParamValues> {
  const held = from === null ? null : await disk.read(home.params(from))
  try {
    return keepParams(held, ota.params)
  } catch (error) {
    if (!isOtaError(error, 'BAD_TREE')) throw error
    throw new OtaError('NOT_ELIGIBLE', `parameters in force do not fit: ${error.message}`, {
      hint: 'a release that names them in its params.json may go on from here'
    })
  }
}
