/** Lets an image start from a home that cannot hold its metadata layer and its writable layer. */
import { accessSync, constants, existsSync, statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { MIB } from '../../core/base/units.ts'
import { errnoOf } from '../system/system-errors.ts'
import { layersFolder } from './job.ts'
import { mountTmpfs } from './syscalls.ts'

/** Room for the metadata layer of a large image, which is built again after each boot. */
const needed = { bytes: 64 * MIB, inodes: 10_000 }

/**
 * If the home is full or read-only, covers the folder of the layers with a tmpfs, and returns true.
 * Call it in a mount namespace that ends with the container.
 */
export function keepLayersInMemory(home: string): boolean {
  const folder = dirname(layersFolder(home))
  if (!existsSync(folder) || (isWritable(folder) && hasRoom(folder))) return false
  mountTmpfs(folder)
  return true
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK)
    return true
  } catch (error) {
    if (errnoOf(error) !== 'EROFS') throw error
    return false
  }
}

/** Root may use the reserved blocks. A file system without a limit reports a total of zero. */
function hasRoom(folder: string): boolean {
  const { bsize, blocks, bfree, files, ffree } = statfsSync(folder)
  return (blocks === 0 || bfree * bsize >= needed.bytes) && (files === 0 || ffree >= needed.inodes)
}
