import { dirname } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { formatSize, MIB, SECOND } from '../../../core/base/units.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'

const pollIntervalMs = 2 * SECOND
/** Downloads stop below this much free space, because a failed write disables the core storage. */
const reserveBytes = 16 * MIB

/** Checks that there is space for a tree and its blocks, before and during a download. */
export class DiskSpaceGuard {
  readonly #deps: { readonly clock: Clock; readonly disk: Disk }
  readonly #target: { readonly artifact: Artifact; readonly into: string; readonly store: string }
  #cancel: () => void = () => undefined
  #closed = false

  constructor(
    deps: { readonly clock: Clock; readonly disk: Disk },
    target: { readonly artifact: Artifact; readonly into: string; readonly store: string }
  ) {
    this.#deps = deps
    this.#target = target
  }

  /** Call before downloading. The tree may use half of the free space. Throws `NO_SPACE`. */
  async check(): Promise<void> {
    const { artifact, into, store } = this.#target
    const { disk } = this.#deps
    const parent = dirname(into)
    await disk.makeFolder(parent)
    await requireFreeSpace(disk, parent, 2 * artifact.bytes)
    await checkStoreSpace(disk, store, Math.min(artifact.tree.bytes, artifact.bytes))
  }

  /** Polls the store's disk and calls `onFull` whenever it is nearly full. */
  watch(onFull: (error: OtaError) => void): void {
    if (this.#closed) return
    this.#cancel = this.#deps.clock.after(pollIntervalMs, () => {
      this.#poll(onFull).catch(inBackground)
    })
  }

  close(): void {
    this.#closed = true
    this.#cancel()
  }

  async #poll(onFull: (error: OtaError) => void): Promise<void> {
    try {
      await requireFreeSpace(this.#deps.disk, this.#target.store, reserveBytes)
    } catch (error) {
      if (!(error instanceof OtaError)) throw error
      if (!this.#closed) onFull(error)
    }
    this.watch(onFull)
  }
}

/** Throws `NO_SPACE` unless the store has space for a core of this size. */
export async function checkStoreSpace(disk: Disk, store: string, bytes: number): Promise<void> {
  await requireFreeSpace(disk, store, bytes + reserveBytes)
}

async function requireFreeSpace(disk: Disk, folder: string, bytes: number): Promise<void> {
  const free = await disk.freeBytes(folder)
  if (free >= bytes) return
  const facts = { have: free, need: bytes }
  throw new OtaError(
    'NO_SPACE',
    `need ${formatSize(bytes)} of free disk in "${folder}", have ${formatSize(free)}`,
    {
      facts,
      hint: 'free some disk space; the download resumes automatically'
    }
  )
}
