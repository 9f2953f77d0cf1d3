/** Reads a bounded end of the app's log, with the time and release of each line. */
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { KIB } from '../../../core/base/units.ts'
import { outputTimesName } from '../../launcher/output-times.ts'
import { unlessGone } from '../../system/files.ts'
import { onDisk } from '../../system/system-errors.ts'

const newline = 0x0a
/** A mark takes about 45 bytes, and a line of the app seldom under 15. */
const markBytesPerByte = 3

/** The end of what has been read. */
export interface LogCursor {
  readonly inode: bigint
  readonly offset: number
}

export interface TimedLine {
  readonly atMs: number
  readonly release: string
  readonly text: string
}

export interface LogTail {
  readonly lines: readonly TimedLine[]
  /** Bytes after the cursor that exceeded the limit. */
  readonly skippedBytes: number
  readonly cursor: LogCursor
}

/** Part of a file. */
interface Piece extends LogCursor {
  readonly bytes: Buffer
  readonly skippedBytes: number
  readonly modifiedMs: number
}

interface Mark extends LogCursor {
  readonly atMs: number
  readonly release: string
}

/** The complete lines after `cursor`, or of the whole log, as far as they fit in `bytesMax`. */
export async function readLogTail(
  home: string,
  cursor: LogCursor | null,
  bytesMax: number
): Promise<LogTail> {
  const folder = join(home, 'log')
  return await onDisk('read', folder, async () => {
    const pieces = await readPieces(join(folder, 'app.log'), cursor, bytesMax)
    const last = pieces.at(-1)
    if (last === undefined)
      return { lines: [], skippedBytes: 0, cursor: cursor ?? { inode: 0n, offset: 0 } }
    const size = pieces.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
    const marks = size === 0 ? [] : await readMarks(folder, 4 * KIB + markBytesPerByte * size)
    // An unfinished line is left for the next call, unless it alone fills the limit.
    const complete = last.bytes.lastIndexOf(newline) + 1
    const end = complete === 0 && last.bytes.byteLength >= bytesMax ? bytesMax : complete
    const kept = [...pieces.slice(0, -1), { ...last, bytes: last.bytes.subarray(0, end) }]
    return {
      lines: kept.flatMap((piece) => linesOf(piece, marks)),
      skippedBytes: pieces.reduce((sum, { skippedBytes }) => sum + skippedBytes, 0),
      cursor: { inode: last.inode, offset: last.offset + end }
    }
  })
}

/** From the file in use and the one before it, oldest first. */
async function readPieces(
  path: string,
  cursor: LogCursor | null,
  bytesMax: number
): Promise<readonly Piece[]> {
  const pieces: Piece[] = []
  let room = bytesMax
  for (const name of [path, `${path}.1`]) {
    const handle = await unlessGone(open(name))
    if (handle === null) continue
    try {
      const stats = await handle.stat({ bigint: true })
      const [inode, size] = [stats.ino, Number(stats.size)]
      const isCursors = inode === cursor?.inode
      // A rotation between the two calls shows one file twice, and an older file has been read.
      if (
        pieces[0]?.inode === inode ||
        (name !== path && cursor?.offset && !isCursors && size <= room)
      )
        break
      const from = cursor?.inode === inode && cursor.offset <= size ? cursor.offset : 0
      const offset = Math.max(from, size - room)
      const { buffer, bytesRead } = await handle.read(
        Buffer.alloc(size - offset),
        0,
        size - offset,
        offset
      )
      const piece = {
        inode,
        offset,
        bytes: buffer.subarray(0, bytesRead),
        modifiedMs: Number(stats.mtimeMs)
      }
      pieces.unshift({ ...piece, skippedBytes: offset - from })
      room -= bytesRead
      if (isCursors) break
    } finally {
      await handle.close()
    }
  }
  return pieces
}

async function readMarks(folder: string, bytesMax: number): Promise<readonly Mark[]> {
  const pieces = await readPieces(join(folder, `${outputTimesName}.log`), null, bytesMax)
  return pieces.flatMap(({ bytes, skippedBytes }) =>
    bytes
      .toString('latin1')
      .split('\n')
      .slice(skippedBytes > 0 ? 1 : 0, -1)
      .flatMap((line) => {
        const [, inode, offset, atMs, release = ''] =
          /^(\d+) (\d+) (\d{1,15}) (\w*)$/.exec(line) ?? []
        return inode === undefined
          ? []
          : [{ inode: BigInt(inode), offset: Number(offset), atMs: Number(atMs), release }]
      })
  )
}

/** A truncated file, or a new one with the same inode, starts its offsets again. */
function marksOf({ inode }: Piece, marks: readonly Mark[]): readonly Mark[] {
  const own = marks.filter((mark) => mark.inode === inode)
  return own.slice(own.findLastIndex((mark, i) => mark.offset <= (own[i - 1]?.offset ?? Infinity)))
}

/** A line without a mark, as from an older launcher, gets the next known time. */
function linesOf(piece: Piece, allMarks: readonly Mark[]): readonly TimedLine[] {
  const { bytes, offset, skippedBytes, modifiedMs } = piece
  const marks = marksOf(piece, allMarks)
  const lines: TimedLine[] = []
  let index = -1
  // After a gap, the first line is only the end of one.
  let start = skippedBytes > 0 ? bytes.indexOf(newline) + 1 : 0
  while (start < bytes.byteLength) {
    const end = (bytes.indexOf(newline, start) + 1 || bytes.byteLength + 1) - 1
    while ((marks[index + 1]?.offset ?? Infinity) <= offset + start) index++
    const { atMs = marks[0]?.atMs ?? modifiedMs, release = '' } = marks[index] ?? {}
    lines.push({ atMs, release, text: bytes.toString('utf8', start, end).replace(/\r$/, '') })
    start = end + 1
  }
  return lines
}
