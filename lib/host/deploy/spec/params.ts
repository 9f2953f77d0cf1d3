/** Resolves, writes and compares the parameters of installed releases. */
import { join } from 'node:path'
import { isOtaError, OtaError, attempt, orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { manifestsEqualExcept } from '../../../core/artifact/manifest.ts'
import { scanTree } from '../../../core/artifact/scan.ts'
import {
  changedParams,
  decodeParams,
  encodeParams,
  keepParams,
  showParam,
  restartFor,
  sameProgram
} from '../../../core/records/ota-json/params.ts'
import type { OtaJson, ParamValues, Restart } from '../../../core/records/ota-json/types.ts'
import type { Home } from '../home/home.ts'
import { readOtaJson, readSignedFile } from './runspec.ts'
import { withShippedFiles } from '../../../core/artifact/shipped-files.ts'

const paramsMode = 0o444

/** An installed release and its predecessor, if any. */
interface Incoming {
  readonly release: string
  readonly ota: OtaJson
  readonly from: string | null
}

/**
 * The release's own parameters, or else those inherited from `from`. Throws `BAD_TREE` for a value
 * that violates the schema, and `NOT_ELIGIBLE` if inherited values do not fit.
 */
export async function resolveParams(
  disk: Disk,
  home: Home,
  { release, ota, from }: Incoming
): Promise<ParamValues> {
  const own = await readSignedFile(disk, join(home.tree(release), 'params.json'))
  if (own !== null) return decodeParams(own, ota.params)
  const stored = from === null ? null : await chosenParams(disk, home, from, ota)
  const inherited = attempt(() => keepParams(stored, ota.params), 'BAD_TREE')
  if (!isOtaError(inherited)) return inherited
  throw new OtaError('NOT_ELIGIBLE', `parameters in force do not fit: ${inherited.message}`, {
    hint: 'publish a release that sets them in its params.json'
  })
}

/** The values of `release`, without those at their default, so that a new default in `next` applies. */
async function chosenParams(
  disk: Disk,
  home: Home,
  release: string,
  next: OtaJson
): Promise<Uint8Array | null> {
  const stored = await disk.read(home.params(release))
  const chosen = await orNull(async () => {
    const { params } = await readOtaJson(disk, home.tree(release))
    return [...keepParams(stored, params)].filter(
      ([name, value]) =>
        next.params.get(name)?.initial === null ||
        showParam(value) !== showParam(params.get(name)?.initial ?? undefined)
    )
  })
  return chosen === null ? stored : encodeParams(new Map(chosen))
}

/** Writes the file that the app reads its parameters from. Throws like `resolveParams`. */
export async function writeParams(disk: Disk, home: Home, incoming: Incoming): Promise<void> {
  const { release, ota } = incoming
  if (ota.params.size === 0) return
  const values = await resolveParams(disk, home, incoming)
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
  return params.size === 0 ? null : keepParams(bytes, params)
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
