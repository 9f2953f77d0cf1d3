import { toText } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'

const header = 'SQLite format 3\0'

/** `path` must be a regular file. */
export async function isSqliteDatabase(disk: Disk, path: string): Promise<boolean> {
  const start = await disk.readAt(path, 0, header.length)
  // oxlint-disable-next-line messages/no-matching -- It is the header of a file.
  return start.every((byte) => byte < 0x80) && toText(start) === header
}

/** The database to which a file belongs, as itself or as its journal; null for any other file. */
export async function databaseOf(disk: Disk, path: string): Promise<string | null> {
  const database = path.replace(/-(?:wal|shm|journal)$/, '')
  const isDatabase = async (): Promise<boolean> =>
    (await disk.stat(database))?.type === 'file' && (await isSqliteDatabase(disk, database))
  return (await orNull(isDatabase)) === true ? database : null
}
