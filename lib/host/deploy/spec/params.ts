/** Resolves, writes and compares the parameters of installed releases. */
import { join } from 'node:path'
import type { Disk } from '../../../core/base/ports.ts'
import { manifestsEqualExcept } from '../../../core/artifact/manifest.ts'
import { scanTree } from '../../../core/artifact/scan.ts'
import { sameProgram } from '../../../core/records/ota-json/decode.ts'
import {
  changedParams,
  decodeParams,
  encodeParams,
  restartFor,
  type ParamValues,
  type Restart
} from '../../../core/records/ota-json/params.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import type { Home } from '../home/home.ts'
import { readOtaJson, readSignedFile } from './runspec.ts'
import { withShippedFiles } from '../../../core/artifact/shipped-files.ts'

const paramsMode = 0o444

interface Installed {
  readonly release: string
  readonly ota: OtaJson
}

/** The release's `params.json`, or null if it has none. */
export async function readSignedParams(
  disk: Disk,
  home: Home,
  release: string
): Promise<Uint8Array | null> {
  return await readSignedFile(disk, join(home.tree(release), 'params.json'))
}

/** Throws `BAD_TREE` for a value that violates the schema. */
export async function resolveParams(
  disk: Disk,
  home: Home,
  { release, ota }: Installed
): Promise<ParamValues> {
  return decodeParams(await readSignedParams(disk, home, release), ota.params)
}

/** Writes the file that the app reads its parameters from. Throws like `resolveParams`. */
export async function writeParams(disk: Disk, home: Home, installed: Installed): Promise<void> {
  const { release, ota } = installed
  if (ota.params.size === 0) return
  const values = await resolveParams(disk, home, installed)
  const path = home.params(release)
  await disk.writeDurable(path, encodeParams(values))
  // The app may run as another user.
  await disk.chmod(path, paramsMode)
}

/** The effective parameters; null if the release takes none or is not installed. */
export async function paramsOf(
  disk: Disk,
  home: Home,
  release: string
): Promise<ParamValues | null> {
  const bytes = await disk.read(home.params(release))
  const isInstalled = bytes !== null && (await disk.stat(home.tree(release))) !== null
  if (!isInstalled) return null
  const { params } = await readOtaJson(disk, home.tree(release))
  return params.size === 0 ? null : decodeParams(bytes, params)
}

interface Change {
  readonly from: string
  readonly to: string
}

/** Which parts of the app must restart for the changed parameters. */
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
  const [oldTree, newTree] = [home.tree(from), home.tree(to)]
  if (!sameProgram(await readOtaJson(disk, oldTree), await readOtaJson(disk, newTree))) return false
  const view = await withShippedFiles(disk, [oldTree, newTree])
  const trees = [await scanTree(view, oldTree), await scanTree(view, newTree)] as const
  return manifestsEqualExcept(...trees, ['ota.json', 'params.json'])
}
