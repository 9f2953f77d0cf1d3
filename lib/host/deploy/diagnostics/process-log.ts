/** Reads the output of one process: from its own log, or else from the log that all processes share. */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { MIB } from '../../../core/base/units.ts'
import { processOfLine } from '../../../core/records/ota-json/process-names.ts'
import { processLogsName } from '../../launcher/logs.ts'
import { unlessGone } from '../../system/files.ts'
import {
  readFolderTail,
  readLogTail,
  type LogCursor,
  type LogMask,
  type LogTail
} from './log-tail.ts'

/** How much of the shared log is searched at once. */
const searchedBytes = 2 * MIB

interface ProcessLog {
  readonly home: string
  readonly mask: LogMask
  readonly isWanted: (name: string) => boolean
}

/** Like `readLogTail`, but only the wanted process's lines count towards `bytesMax`. */
export async function readProcessTail(
  log: ProcessLog,
  cursor: LogCursor | null,
  bytesMax: number
): Promise<LogTail> {
  const readOwn = async (folder: string): Promise<LogTail> => {
    const tail = await readFolderTail(folder, cursor, bytesMax, log.mask)
    return { ...tail, cursor: { ...tail.cursor, folder } }
  }
  if (cursor?.folder !== undefined) return await readOwn(cursor.folder)
  const shared = await searchSharedLog(log, cursor, bytesMax)
  if (cursor !== null) return shared
  const folders = join(log.home, 'log', processLogsName)
  const name = (await unlessGone(readdir(folders)))?.find(log.isWanted)
  if (name === undefined) return shared
  const own = await readOwn(join(folders, name))
  return coversSharedLog(textsOf(own), textsOf(shared)) ? own : shared
}

/**
 * Whether a process's own log has all that the shared log has of that process. The own log is
 * smaller, and an older launcher does not write it. Read the shared log first.
 */
export function coversSharedLog(own: readonly string[], shared: readonly string[]): boolean {
  const last = shared.at(-1) ?? ''
  return own.length >= shared.length && own.some((line) => line.includes(last))
}

function textsOf({ lines }: LogTail): readonly string[] {
  return lines.map(({ text }) => text)
}

async function searchSharedLog(
  { home, mask, isWanted }: ProcessLog,
  cursor: LogCursor | null,
  bytesMax: number
): Promise<LogTail> {
  const tail = await readLogTail(home, cursor, searchedBytes, mask)
  const names = new Set([...new Set(textsOf(tail).map(processOfLine))].filter(isWanted))
  const found = tail.lines.filter(
    ({ text }) => text === mask.withheld.note || names.has(processOfLine(text))
  )
  const sizes = found.map(({ text }) => Buffer.byteLength(text) + 1)
  const excess = sizes.reduce((sum, size) => sum + size, 0) - bytesMax
  let [first, dropped] = [0, 0]
  while (dropped < excess) dropped += sizes[first++] ?? 0
  return { ...tail, lines: found.slice(first), skippedBytes: tail.skippedBytes + dropped }
}
