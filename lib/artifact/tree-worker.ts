import type { Disk } from '../base/ports.ts'
import { packTree, type Pack } from './pack.ts'
import { unpackTree, type UnpackOptions } from './unpack.ts'
import { unpackPatch, type UnpackPatchOptions } from './unpack-patch.ts'

export interface TreeToPack {
  readonly folder: string
  readonly platform: string
  /** Sum of file sizes. */
  readonly bytes: number
  readonly entries?: number
}

/**
 * CPU-heavy tree operations: hashing, compression and patching. They can run in a worker thread to
 * keep the node responsive, with the same results and errors.
 */
export interface TreeWorker {
  unpackTree(options: UnpackOptions): Promise<void>
  unpackPatch(options: UnpackPatchOptions): Promise<void>
  /** Packs a folder. The pack is valid only during `use`. */
  packed<T>(tree: TreeToPack, use: (pack: Pack) => Promise<T>): Promise<T>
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
    packed: async ({ folder, platform }, use) => await use(await packTree(disk, folder, platform))
  }
}
