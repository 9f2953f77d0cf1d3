import type { Disk } from '../../core/base/ports.ts'

const discard = async (): Promise<void> => {
  // Writes are discarded.
}

/** Wraps a disk so that writes report success but change nothing. */
export function readOnlyDisk(disk: Disk): Disk {
  return {
    read: async (path, bytesMax) => await disk.read(path, bytesMax),
    readAt: async (path, offset, size, into) => await disk.readAt(path, offset, size, into),
    list: async (path) => await disk.list(path),
    stat: async (path) => await disk.stat(path),
    readLink: async (path) => await disk.readLink(path),
    freeBytes: async (path) => await disk.freeBytes(path),
    writeDurable: discard,
    create: discard,
    append: discard,
    truncate: discard,
    makeFolder: discard,
    makeLink: discard,
    clone: discard,
    chmod: discard,
    rename: discard,
    remove: discard,
    syncFolder: discard
  }
}
