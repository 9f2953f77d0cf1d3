import type { Disk } from '../base/ports.ts'
import type { Pack } from './pack.ts'
import { repackTree, type TreeToPack } from './repack.ts'
import { unpackTree, type UnpackOptions } from './unpack.ts'
import { unpackPatch, type UnpackPatchOptions } from './unpack-patch.ts'

export type RebuiltPack = Pick<Pack, 'treeDigest' | 'core' | 'blocks'>

/**
 * CPU-heavy tree operations: hashing, compression and patching. They can run in a worker thread to
 * keep the node responsive, with the same results and errors.
 */
export interface TreeWorker {
  unpackTree(options: UnpackOptions): Promise<void>
  unpackPatch(options: UnpackPatchOptions): Promise<void>
  /** Packs a folder. The pack is valid only during `use`. */
  packed<T>(tree: TreeToPack, use: (pack: RebuiltPack) => Promise<T>): Promise<T>
}

/** Runs the operations on the current thread. */
export function inlineTreeWorker(disk: Disk): TreeWorker {
  return {
    unpackTree: async (options) => {
      await unpackTree(disk, options)
    },
    unpackPatch: async (options) => {
      await unpackPatch(disk, options)
    },
    packed: async (tree, use) => await use(await repackTree(disk, tree))
  }
}
