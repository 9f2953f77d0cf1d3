/** Reads a bounded end of the app's log, with the time and release of each line. */
import { open, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { toHex, toText, type Bytes } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { KIB } from '../../../core/base/units.ts'
import type { QuotedErrors } from '../../../core/records/measurement.ts'
import { prefixOfLine, processOfLine } from '../../../core/records/ota-json/process-names.ts'
import { hash } from '../../../core/trust/hash.ts'
import {
  ErrorOutput,
  newOutputCounters,
  pythonTraceback
} from '../../launcher/measure/error-output.ts'
import { outputTimesName, processLogsName } from '../../launcher/logs.ts'
import { unlessGone } from '../../system/files.ts'
import { onDisk } from '../../system/system-errors.ts'
import type { HomeContext } from '../spec/installation.ts'
import { flagsOf, maskedText, type ByteRange } from './secret-finder.ts'

const newline = 0x0a
/** A mark takes about 45 bytes, and a line of the app seldom under 15. */
const markBytesPerByte = 3

/** The bytes before a place in a file that identify it. Inode numbers are reused, and copies lose them. */
const endBytes = 256

/** For each log, the files in the home whose end can be read, oldest first. */
export async function sentLogFiles(
  disk: Disk,
  home: string
): Promise<readonly (readonly string[])[]> {
  const names = (await orNull(() => disk.list(join(home, 'log', processLogsName)))) ?? []
  const folders = ['log', ...names.map((name) => join('log', processLogsName, name))]
  return folders.map((folder) => [join(folder, 'app.log.1'), join(folder, 'app.log')])
}

interface Position {
  readonly inode: bigint
  readonly offset: number
}

/** The end of what has been read. */
export interface LogCursor extends Position {
  /** The length of the unfinished line that was left there. */
  readonly unfinished?: number
  /** Set if it is in the log of one process. */
  readonly folder?: string
}

/** Where a log file ended at some time. */
interface LogEnd {
  readonly size: number
  readonly hash: string
}

/** What must not be read. */
export interface LogMask {
  /** How far back a secret can begin. */
  readonly reach: number
  /** A note takes the place of all output up to these ends. */
  readonly withheld: { readonly ends: readonly LogEnd[]; readonly note: string }
  find(bytes: Buffer): readonly ByteRange[]
}

const noMask: LogMask = { reach: 0, withheld: { ends: [], note: '' }, find: () => [] }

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
interface Piece extends Position {
  /** The bytes before `offset`, in which a secret or a line may have begun. */
  readonly before: Buffer
  readonly bytes: Buffer
  readonly skippedBytes: number
  readonly hasWithheld: boolean
  readonly modifiedMs: number
}

interface Mark extends Position {
  readonly atMs: number
  readonly release: string
}

/**
 * The lines after `cursor`, or of the whole log, as far as they fit in `bytesMax`. After a cursor, an
 * unfinished line is left until a call finds that it has not grown.
 */
export async function readLogTail(
  home: string,
  cursor: LogCursor | null,
  bytesMax: number,
  mask: LogMask = noMask
): Promise<LogTail> {
  return await readFolderTail(join(home, 'log'), cursor, bytesMax, mask)
}

export async function readFolderTail(
  folder: string,
  cursor: LogCursor | null,
  bytesMax: number,
  mask: LogMask
): Promise<LogTail> {
  return await onDisk('read', folder, async () => {
    const pieces = await readPieces(join(folder, 'app.log'), cursor, bytesMax, mask)
    const last = pieces.at(-1)
    if (last === undefined)
      return { lines: [], skippedBytes: 0, cursor: cursor ?? { inode: 0n, offset: 0 } }
    const size = pieces.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
    const marks = size === 0 ? [] : await readMarks(folder, 4 * KIB + markBytesPerByte * size)
    const { length } = last.bytes
    const complete = last.bytes.lastIndexOf(newline) + 1
    const isStalled = complete === 0 && (length >= bytesMax || length === cursor?.unfinished)
    const end = cursor === null || isStalled ? length : complete
    // A secret can span writes, lines and files.
    const all = Buffer.concat(pieces.flatMap(({ before, bytes }) => [before, bytes]))
    const flags = flagsOf(all.length, size === 0 ? [] : mask.find(all))
    let offset = 0
    const lines = pieces.flatMap((piece) => {
      const own = flags.subarray(offset + piece.before.length)
      offset += piece.before.length + piece.bytes.length
      const bytes = piece === last ? piece.bytes.subarray(0, end) : piece.bytes
      return linesOf({ ...piece, bytes }, marks, own)
    })
    const withheld = pieces.findLast(({ hasWithheld }) => hasWithheld)
    const atMs = lines[0]?.atMs ?? last.modifiedMs
    return {
      lines: withheld ? [{ atMs, release: '', text: mask.withheld.note }, ...lines] : lines,
      skippedBytes: pieces.reduce((sum, { skippedBytes }) => sum + skippedBytes, 0),
      cursor: { inode: last.inode, offset: last.offset + end, unfinished: length - end }
    }
  })
}

const endHash = (bytes: Bytes): string => toHex(hash([bytes]).subarray(0, 8))

/** Where the log files end now. */
export async function readLogEnds(disk: Disk, home: string): Promise<readonly LogEnd[]> {
  const ends: LogEnd[] = []
  for (const path of (await sentLogFiles(disk, home)).flat().map((name) => join(home, name))) {
    await orNull(async () => {
      const size = (await disk.stat(path))?.size ?? 0
      const length = Math.min(size, endBytes)
      if (size > 0)
        ends.push({ size, hash: endHash(await disk.readAt(path, size - length, length)) })
    })
  }
  return ends
}

async function readRange(handle: FileHandle, start: number, end: number): Promise<Buffer> {
  const from = Math.max(0, start)
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(end - from), 0, end - from, from)
  return buffer.subarray(0, bytesRead)
}

/** The length of the file's start that lies before one of the ends. */
async function withheldBytes(handle: FileHandle, { ends }: LogMask['withheld']): Promise<number> {
  let length = 0
  for (const { size, hash: expected } of ends)
    if (endHash(await readRange(handle, size - endBytes, size)) === expected)
      length = Math.max(length, size)
  return length
}

/** From the file in use and the one before it, oldest first. */
async function readPieces(
  path: string,
  cursor: LogCursor | null,
  bytesMax: number,
  mask: LogMask = noMask
): Promise<readonly Piece[]> {
  const pieces: Piece[] = []
  let room = bytesMax
  let isRead = false
  for (const name of [path, `${path}.1`]) {
    await using handle = await unlessGone(open(name))
    if (handle === null) continue
    const stats = await handle.stat({ bigint: true })
    const [inode, size] = [stats.ino, Number(stats.size)]
    const isCursors = inode === cursor?.inode
    // A rotation between the two calls shows one file twice.
    if (pieces[0]?.inode === inode) break
    // Of an older file that has been read, only `before` is needed.
    isRead ||= name !== path && Boolean(cursor?.offset) && !isCursors && size <= room
    const resumed = cursor?.inode === inode && cursor.offset <= size ? cursor.offset : 0
    const unread: number = isRead ? size : resumed
    const from = Math.max(unread, Math.min(size, await withheldBytes(handle, mask.withheld)))
    const offset = Math.max(from, size - room)
    const before = await readRange(handle, offset - mask.reach - 1, offset)
    const bytes = await readRange(handle, offset, size)
    const gaps = { skippedBytes: offset - from, hasWithheld: from > unread && offset === from }
    pieces.unshift({ inode, offset, before, bytes, modifiedMs: Number(stats.mtimeMs), ...gaps })
    room -= bytes.length
    isRead = isCursors || from > unread
    if (isRead && offset > mask.reach) break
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
function linesOf(piece: Piece, allMarks: readonly Mark[], flags: Uint8Array): readonly TimedLine[] {
  const { before, bytes, offset, skippedBytes, modifiedMs } = piece
  const marks = marksOf(piece, allMarks)
  const lines: TimedLine[] = []
  let index = -1
  // After a gap, the first line is only the end of one. An unfinished line may only have lacked its end.
  const endsEarlierLine = bytes[0] === newline && (before.at(-1) ?? newline) !== newline
  let start = skippedBytes > 0 || endsEarlierLine ? bytes.indexOf(newline) + 1 : 0
  while (start < bytes.byteLength) {
    const end = (bytes.indexOf(newline, start) + 1 || bytes.byteLength + 1) - 1
    while ((marks[index + 1]?.offset ?? Infinity) <= offset + start) index++
    const { atMs = marks[0]?.atMs ?? modifiedMs, release = '' } = marks[index] ?? {}
    const text = maskedText(bytes.subarray(start, end), flags.subarray(start, end))
    lines.push({ atMs, release, text: text.replace(/\r$/, '') })
    start = end + 1
  }
  return lines
}

const tailBytes = 2_048
const searchedBytes = 256 * KIB
/** Enough for the job, its error and the top of the stack trace. */
const linesAround = { before: 2, after: 8 }

/** The end of the app's log. A line that is cut is left out, since a part of a secret cannot be masked. */
export async function readLogEnd(
  { disk, home }: Pick<HomeContext, 'disk' | 'home'>,
  bytesMax = tailBytes
): Promise<string> {
  const path = join(home.path, 'log', 'app.log')
  const start = Math.max(0, ((await disk.stat(path))?.size ?? 0) - bytesMax)
  const text = toText(await disk.readAt(path, start, bytesMax))
  return start === 0 ? text : text.replace(/^.*\n?/, '')
}

/**
 * The lines around a process's last error, or null if the log's end has none. The very last lines
 * are often those of another process, or the bottom of a long stack trace.
 */
export async function readLastError(
  site: Pick<HomeContext, 'disk' | 'home'>,
  name: string,
  kind: QuotedErrors['kind'] = 'errors'
): Promise<string | null> {
  const log = await readLogEnd(site, searchedBytes)
  const lines = log
    .split('\n')
    .slice(0, -1)
    .filter((line) => processOfLine(line) === name)
  const counts = newOutputCounters()
  const reader = new ErrorOutput(counts)
  const errorsSoFar = lines.map((line) => {
    reader.write(Buffer.from(`${line.slice(prefixOfLine(line).length)}\n`))
    return counts[kind]
  })
  if (counts[kind] === 0) return null
  const at = errorsSoFar.indexOf(counts[kind])
  // Python names the exception below the frames.
  const isTraceback = lines.slice(at, at + 2).some((line) => line.includes(pythonTraceback))
  const end = isTraceback ? lines.length : at + 1 + linesAround.after
  return lines.slice(Math.max(0, at - linesAround.before), end).join('\n')
}
