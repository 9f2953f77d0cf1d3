/** Messages exchanged with the patch process. */
import type { Pack } from '../../artifact/pack.ts'
import type { BaseCost, PackStep } from '../../artifact/patch/pack-patches.ts'
import type { TreeOnDisk } from '../../artifact/patch/make-patch.ts'
import type { CoreRef } from '../../records/authority/release.ts'

export interface PatchJob {
  readonly to: {
    readonly folder: string
    readonly platform: string
    readonly pack: Omit<Pack, 'blocks'>
  }
  /** Earlier trees, newest first, at most eight. */
  readonly bases: readonly TreeOnDisk[]
  /** A temporary folder for verifying patches. */
  readonly scratch: string
  /** The file that receives the patch core's blocks. */
  readonly output: string
  /** Memory limit of the whole process; null allows the largest windows. */
  readonly memoryBytes: number | null
  /** Brotli quality; 11 by default. */
  readonly quality?: number
}

/** `core` is null if no patch was worthwhile; no file is written then. */
export interface PatchJobResult {
  readonly core: CoreRef | null
  /** In the order of `bases`. */
  readonly costs: readonly BaseCost[]
  readonly solidBytes: number | null
}

export type PatchProcessMessage =
  | { readonly tag: 'ready' }
  | { readonly tag: 'step'; readonly step: PackStep }
  | { readonly tag: 'made'; readonly made: PatchJobResult }
  | { readonly tag: 'failed'; readonly code: string; readonly message: string }
