import { dirname } from 'node:path'
import { OtaError, isOtaError, attempt } from '../../../core/base/errors.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { formatSize, MIB, SECOND } from '../../../core/base/units.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'

const pollIntervalMs = 2 * SECOND
/** Downloads stop below this much free space, because a failed write disables the core storage. */
const reserveBytes = 16 * MIB

/** Call before downloading. The tree may use half of the free space. Throws `NO_SPACE`. */
export async function checkTreeSpace(
  disk: Disk,
  { bytes, tree }: Artifact,
  { into, store }: { readonly into: string; readonly store: string }
): Promise<void> {
  await disk.makeFolder(dirname(into))
  await requireFreeSpace(disk, dirname(into), 2 * bytes)
  await checkStoreSpace(disk, store, Math.min(tree.bytes, bytes))
}

/** Calls `onFull` whenever the store's disk is nearly full. Returns a function that stops it. */
export function watchFreeSpace(
  { clock, disk, folder }: { readonly clock: Clock; readonly disk: Disk; readonly folder: string },
  onFull: (error: OtaError) => void
): () => void {
  let isStopped = false
  const poll = async (): Promise<void> => {
    const error = await attempt(() => requireFreeSpace(disk, folder, reserveBytes))
    if (isOtaError(error) && !isStopped) onFull(error)
    if (!isStopped) cancel = schedule()
  }
  const schedule = () => clock.after(pollIntervalMs, () => void poll().catch(inBackground))
  let cancel = schedule()
  return () => {
    isStopped = true
    cancel()
  }
}

/** Throws `NO_SPACE` unless the store has space for a core of this size. */
export async function checkStoreSpace(disk: Disk, store: string, bytes: number): Promise<void> {
  await requireFreeSpace(disk, store, bytes + reserveBytes)
}

async function requireFreeSpace(disk: Disk, folder: string, bytes: number): Promise<void> {
  const free = await disk.freeBytes(folder)
  if (free >= bytes) return
  const text = `need ${formatSize(bytes)} of free disk in "${folder}", have ${formatSize(free)}`
  const hint = 'free some disk space, and repeat the command; a running node tries again by itself'
  throw new OtaError('NO_SPACE', text, { facts: { have: free, need: bytes }, hint })
}
