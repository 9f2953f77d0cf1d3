/** Holds the migrated files of a home that cannot be written, so that they are read as if they were. */
import type { Bytes } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'

export interface OverlayDisk extends Disk {
  /** By path. An entry ends when its file is written. */
  readonly unwritten: Map<string, Bytes>
}

export function overlayDisk(disk: Disk): OverlayDisk {
  const unwritten = new Map<string, Bytes>()
  return {
    ...disk,
    unwritten,
    read: async (path, bytesMax) => unwritten.get(path) ?? (await disk.read(path, bytesMax)),
    async writeDurable(path, bytes) {
      await disk.writeDurable(path, bytes)
      unwritten.delete(path)
    }
  }
}
