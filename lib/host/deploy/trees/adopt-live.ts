/**
 * `state/live` links to the app's current data folder (its generation). If an operator has replaced the link
 * with a folder or another link, this makes the app use that data. Deletes no data.
 */
import * as fs from 'node:fs/promises'
import { basename, dirname, join, sep } from 'node:path'
import { shellQuote } from '../../../core/base/shell.ts'
import { listFiles } from '../../system/app-files.ts'
import { unlessGone } from '../../system/files.ts'
import {
  isBare,
  isGen,
  isLiveReplaced,
  lacksMovedState,
  linkTarget,
  movedMark,
  realPath
} from '../../system/persist-disk.ts'
import { unusedPath } from './rescue.ts'
import type { HomeContext } from '../spec/installation.ts'
import { applyOwnership, copiesOnDisk } from '../home/ownership.ts'

/**
 * Returns why the app must not start on `gen`, with the remedy; or null. `obstacle` says why no folder
 * may be moved now. Safe to repeat after a crash. Throws system errors.
 */
export async function adoptLive(
  context: HomeContext,
  gen: string,
  obstacle: string | null
): Promise<string | null> {
  const { disk, home, log } = context
  const { folder } = home.gens
  const [live, entry] = [join(folder, 'live'), join(folder, gen)]
  const isReplaced = isLiveReplaced(folder, gen)
  if (isReplaced) {
    const doubt = (await findDoubt(context, gen)) ?? obstacle
    if (doubt !== null) {
      const undo = `to use the data in ${entry} instead, move ${live} away`
      return `the app does not start, because ${live} was replaced, and ${doubt}; ${undo}`
    }
    await replaceGeneration(context, gen)
  }
  const target = linkTarget(entry)
  if (target !== null && lacksMovedState(folder, gen)) {
    const accept = `to accept the loss of that data, create the folder and delete ${movedMark(folder, gen)}`
    return `${live} leads to ${target}, which is missing or empty, and the app starts once its disk is mounted or its data is restored; ${accept}`
  }
  const risk = target === null ? null : await findRisk(context, target)
  home.gens.checkedTarget = risk === null ? target : null
  if (risk !== null) return `the app does not start, because ${live} was replaced, and ${risk}`
  if (target !== null && !isBare(target) && (await disk.stat(movedMark(folder, gen))) === null)
    await disk.writeDurable(movedMark(folder, gen), new Uint8Array())
  if (obstacle === null && (isReplaced || target !== null))
    await applyOwnership(home.path, home.user, log, {
      runnerFolders: home.runnerFolders,
      moved: target ?? undefined
    })
  if (!isGen(await fs.readlink(live).catch(() => null))) await home.gens.linkLive(gen)
  return null
}

/** Why the operator's `live` may not be the data that the app should use. */
async function findDoubt(context: HomeContext, gen: string): Promise<string | null> {
  const { folder } = context.home.gens
  const [live, entry] = [join(folder, 'live'), join(folder, gen)]
  const [real, target] = [realPath(live), linkTarget(live)]
  if (real === null) {
    const move = `mv -T ${shellQuote(entry)} ${shellQuote(target ?? '')}`
    return target !== null && linkTarget(target) !== null
      ? `only the link was moved to ${target}; delete that link, and move the data with: ${move}`
      : `it leads to ${target}, which is missing; mount that disk, or correct the link`
  }
  if (!(await fs.stat(real)).isDirectory()) return 'it is not a folder; put a folder there'
  if (target === null && (await fs.stat(real)).dev !== (await fs.stat(folder)).dev)
    return 'a disk is mounted on it; mount the disk elsewhere, and link it with ln -s'
  const risk = target === null ? null : await findRisk(context, real)
  if (risk !== null) return risk
  const [only, ...others] = await fs.readdir(real)
  if (others.length === 0 && (only === 'live' || isGen(only)))
    return `it has nothing but "${only}"; put the app's files directly into it`
  const changedMs = await lastChangeMs(entry)
  if (changedMs === null) return null
  const confirm = `move ${entry} away`
  if (!(await hasFile(real)))
    return `it has no files; mount its disk or restore the data, or to start without data, ${confirm}`
  return changedMs > (await fs.lstat(live)).ctimeMs
    ? `the app has written to ${entry} since; to use the data in ${live}, stop the node and ${confirm}`
    : null
}

/** Why the state cannot stay in the folder that a link leads to. */
async function findRisk({ home }: HomeContext, target: string): Promise<string | null> {
  const [real, top] = [realPath(target) ?? target, await fs.realpath(home.path)]
  const isBeside = dirname(real) === join(top, 'state') && !isGen(basename(real))
  const isManaged = (isWithin(top, real) && !isBeside) || real.split(sep).includes(copiesOnDisk)
  if (isManaged || isWithin(real, top))
    return `it leads to ${target}, where the node keeps and deletes files itself; replace the link by a copy of the data`
  // The node gives the folder to the app's user, who could otherwise make it give away any other.
  for (const path of [...parentsOf(target), ...parentsOf(real)]) {
    if (home.user !== null && (await fs.lstat(path)).uid === home.user.uid)
      return `it leads into ${path}, which belongs to the app's user; give that folder to root`
  }
  return null
}

/** The node's link stays `live`, so the operator's folder or link takes the name of the generation. */
async function replaceGeneration(context: HomeContext, gen: string): Promise<void> {
  const { disk, home, log } = context
  const { folder } = home.gens
  const [live, entry] = [join(folder, 'live'), join(folder, gen)]
  const real = await fs.realpath(live)
  await fs.chmod(real, 0o700)
  const found = await unlessGone(fs.lstat(entry))
  const isUnused = found?.isDirectory() === true && (await fs.readdir(entry)).length === 0
  const kept = found === null || isUnused ? null : await pathForEarlier(context, gen)
  if (isUnused) await fs.rmdir(entry)
  if (kept !== null) await fs.rename(entry, kept)
  await disk.remove(movedMark(folder, gen))
  // A link within the home must still hold after the home has been moved.
  const target = dirname(real) === realPath(folder) ? basename(real) : real
  await (linkTarget(live) === null ? fs.rename(live, entry) : fs.symlink(target, entry))
  await home.gens.linkLive(gen)
  const earlier = kept === null ? '' : `; the earlier data is in ${kept}`
  log('state-adopted', { gen, text: `the app uses the data that was put at ${live}${earlier}` })
}

/** `mv live live.old` renames only the link, which must not lead to the restored data afterwards. */
async function pathForEarlier({ disk, home }: HomeContext, gen: string): Promise<string> {
  const { folder } = home.gens
  const entry = join(folder, gen)
  for (const name of await fs.readdir(folder)) {
    const path = join(folder, name)
    if (linkTarget(path) !== entry) continue
    await fs.unlink(path)
    return path
  }
  return await unusedPath(disk, `${entry}.replaced`)
}

/** Null if the folder has no file. */
async function lastChangeMs(folder: string): Promise<number | null> {
  let lastMs: number | null = null
  for await (const { stats } of listFiles(folder)) lastMs = Math.max(lastMs ?? 0, stats.mtimeMs)
  return lastMs
}

async function hasFile(folder: string): Promise<boolean> {
  return (await listFiles(folder, (path) => path === 'lost+found/').next()).done !== true
}

function isWithin(folder: string, path: string): boolean {
  return join(path, sep).startsWith(join(folder, sep))
}

function parentsOf(path: string): readonly string[] {
  const parent = dirname(path)
  return parent === path ? [] : [parent, ...parentsOf(parent)]
}
