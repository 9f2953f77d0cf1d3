/** Whether the disk of the state has room for the files that new volumes take over from containers. */
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { diskMarginBytes } from '../../core/base/limits.ts'
import { formatSize } from '../../core/base/units.ts'
import { listFiles } from '../system/app-files.ts'
import { freeDiskBytes, isAccessible, unlessGone } from '../system/files.ts'
import { findRescued, findUnrescued } from './rescue.ts'
import { volumesFolder } from '../../core/records/image/container-paths.ts'

const blockBytes = 512

/** Throws `NO_SPACE` if the state is on another disk than the home, and cannot take those files. */
export async function checkRoomForVolumes(
  home: string,
  state: string,
  volumes: readonly string[]
): Promise<void> {
  const stats = await unlessGone(fs.stat(state))
  if (stats === null || stats.dev === (await fs.stat(home)).dev) return
  const sources: string[] = []
  for (const path of volumes) {
    if (await isAccessible(join(state, volumesFolder, path))) continue
    const source = (await findUnrescued(home, path)) ?? (await findRescued(home, path))
    if (source !== null) sources.push(source)
  }
  if (sources.length > 0) await requireRoomFor(sources, state)
}

/** Throws `NO_SPACE` unless a copy of the folders would leave the margin free on the disk of `into`. */
export async function requireRoomFor(folders: readonly string[], into: string): Promise<void> {
  let need = diskMarginBytes
  for (const folder of folders)
    for await (const { stats } of listFiles(folder)) need += stats.blocks * blockBytes
  const have = await freeDiskBytes(into)
  if (have >= need) return
  const text = `moving the container's files into a volume needs ${formatSize(need)} of free disk, and the disk of state/live has ${formatSize(have)}`
  throw new OtaError('NO_SPACE', text)
}
