/**
 * A shadow run, a sandboxed test start of a new version, gets empty persistent paths, and an empty state
 * folder unless the release declares state. Before its failure counts, it is repeated on copies of the data.
 */
import { realpath } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { MIB } from '../../../core/base/units.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import type { Mount } from '../../sandbox/jail/job.ts'
import { onDisk } from '../../system/system-errors.ts'
import { firstNonFolder } from '../home/walk.ts'
import { copyAsWritable } from '../home/writable-folders.ts'
import { chownCopyForJail, copyState } from '../snapshot/copy-state.ts'
import type { HomeContext } from '../spec/installation.ts'

export interface DataCopy {
  /** Null if the shadow's usual state will do. */
  readonly state: string | null
  readonly persist: string | null
  /** The persistent folders that the release ships too, and which are therefore no links yet. */
  readonly mounts: readonly Mount[]
}

export interface DataRequest {
  readonly release: string
  readonly ota: OtaJson
  readonly from: Pair | null
}

/** The copy only confirms a failure, which does not justify more disk space or time. */
const copyBytesMax = 256 * MIB

/** Whether the release may find files on the host that its shadow run lacks. */
export async function hasHiddenData(deps: HomeContext, request: DataRequest): Promise<boolean> {
  return request.ota.persist !== undefined || (await hiddenState(deps, request)) !== null
}

/** Null if the copy would be incomplete. */
export async function copyHiddenData(
  deps: HomeContext,
  request: DataRequest,
  folder: string
): Promise<DataCopy | null> {
  const { disk, home } = deps
  const live = await hiddenState(deps, request)
  const state = live && (await copyFolder(live, join(folder, 'state-copy')))
  if (live !== null && state === null) return null
  if (state !== null && process.getuid?.() === 0) await chownCopyForJail(state, home)
  if (request.ota.persist === undefined) return { state, persist: null, mounts: [] }
  const [source, into] = [join(home.path, persistFolder), join(folder, 'persist-copy')]
  const persist = (await disk.stat(source)) === null ? into : await copyFolder(source, into)
  const mounts = persist === null ? null : await addShippedFiles(deps, request, persist)
  return mounts && { state, persist, mounts }
}

async function hiddenState(
  { disk, home }: HomeContext,
  { ota, from }: DataRequest
): Promise<string | null> {
  if (from === null || ota.state.class !== 'none') return null
  const { state } = home.places(from.release, from.gen)
  return (await disk.list(state)).length === 0 ? null : state
}

async function copyFolder(from: string, into: string): Promise<string | null> {
  const methods = ['reflink', 'copy'] as const
  const result = await orNull(async () => {
    // The operator may have linked it to another disk.
    const source = await onDisk('read', from, async () => await realpath(from))
    return await copyState(source, into, { isSourceStable: false, methods, maxBytes: copyBytesMax })
  })
  return result?.tag === 'copied' && result.copy.excluded.length === 0 ? result.copy.path : null
}

/** Does to the copy what an upgrade does to the persistent paths; null if that is not possible. */
async function addShippedFiles(
  { disk, home }: HomeContext,
  { release, ota, from }: DataRequest,
  root: string
): Promise<readonly Mount[] | null> {
  const { folders = [], files = [] } = ota.persist ?? {}
  const isIn = async (owner: string, path: string): Promise<boolean> => {
    const end = firstNonFolder(home.tree(owner), path)
    return end === null || (await disk.stat(join(home.tree(owner), end)))?.type === 'file'
  }
  const mounts: Mount[] = []
  for (const at of [...folders, ...files]) {
    const isFolder = folders.includes(at)
    const end = firstNonFolder(root, at)
    // The app may have made a link, which leads out of the copy.
    const blocker = end === null ? null : await disk.stat(join(root, end))
    if (blocker !== null && (isFolder || end !== at || blocker.type !== 'file')) return null
    if (from !== null && from.release !== release && (await isIn(from.release, at))) return null
    await disk.makeFolder(join(root, isFolder ? at : dirname(at)))
    if (!(await isIn(release, at))) continue
    if (!isFolder) return null
    await addMissing(disk, join(home.tree(release), at), join(root, at))
    mounts.push({ path: join(root, at), at })
  }
  return mounts
}

async function addMissing(disk: Disk, from: string, to: string): Promise<void> {
  const found = await disk.stat(to)
  if (found === null) return await copyAsWritable(disk, from, to)
  if (found.type !== 'folder' || (await disk.stat(from))?.type !== 'folder') return
  for (const name of await disk.list(from)) await addMissing(disk, join(from, name), join(to, name))
}
