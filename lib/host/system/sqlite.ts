import { toText } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'

const header = 'SQLite format 3\0'

/** `path` must be a regular file. */
export async function isSqliteDatabase(disk: Disk, path: string): Promise<boolean> {
  const start = await disk.readAt(path, 0, header.length)
  // oxlint-disable-next-line messages/no-matching -- It is the header of a file.
  return start.every((byte) => byte < 0x80) && toText(start) === header
}
