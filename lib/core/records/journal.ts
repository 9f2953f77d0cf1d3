/** The file format of the journal, in which a node logs each upgrade step: one checksummed JSON line each. */

import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { isOtaError, OtaError } from '../base/errors.ts'
import { journalLineBytesMax } from '../base/limits.ts'
import { assert } from '../base/assert.ts'
import { crc32 } from './crc.ts'
import { checkLine, type JournalDraft, type JournalLine } from './journal-line.ts'

/** A decoded journal file. */
export interface Journal {
  readonly lines: readonly JournalLine[]
  /** Length of the valid prefix. A torn tail after it must be truncated before appending. */
  readonly goodBytes: number
  readonly torn: boolean
  /** If set, the rest is unreadable: nothing may be appended and no upgrade started. */
  readonly fault: 'JOURNAL_DAMAGED' | 'JOURNAL_NEWER' | null
}

/** Encodes a line as `<crc32> <json>\n`, at most 4 KiB. */
export function encodeJournalLine(draft: JournalDraft, seq: number, tsMs: number): Bytes {
  const json = JSON.stringify({ v: 1, seq, ts: tsMs, ...draft })
  const bytes = fromText(`${crc32(fromText(json))} ${json}\n`)
  assert(bytes.byteLength <= journalLineBytesMax, 'a journal line fits 4 KiB')
  return bytes
}

/**
 * Unreadable lines at the very end are a torn tail left by a power cut. An unreadable line
 * elsewhere, or a gap in `seq`, is damage.
 */
export function decodeJournal(bytes: Bytes): Journal {
  const lines: JournalLine[] = []
  let goodBytes = 0
  let torn = false
  for (const { line, end } of readLines(bytes)) {
    if (line === 'newer') return { lines, goodBytes, torn: false, fault: 'JOURNAL_NEWER' }
    if (line === null) {
      torn = true
      continue
    }
    const last = lines.at(-1)
    const follows = last === undefined || line.seq === last.seq + 1
    if (torn || !follows) return { lines, goodBytes, torn: false, fault: 'JOURNAL_DAMAGED' }
    lines.push(line)
    goodBytes = end
  }
  return { lines, goodBytes, torn, fault: null }
}

/** Every line with a valid checksum, including those after a damaged one. */
export function intactLines(bytes: Bytes): readonly JournalLine[] {
  return Array.from(readLines(bytes), ({ line }) => line).filter(
    (line) => line !== null && line !== 'newer'
  )
}

/** Whether a newer version wrote any line, even after a damaged one. */
export function hasNewerLine(bytes: Bytes): boolean {
  return [...readLines(bytes)].some(({ line }) => line === 'newer')
}

/** Yields each line and the offset after it. */
function* readLines(bytes: Bytes): Generator<{ line: ReturnType<typeof readLine>; end: number }> {
  const lineFeed = 10
  for (let start = 0; start < bytes.byteLength;) {
    const found = bytes.indexOf(lineFeed, start)
    const end = found === -1 ? bytes.byteLength : found + 1
    yield { line: readLine(bytes.subarray(start, end)), end }
    start = end
  }
}

function readLine(bytes: Bytes): JournalLine | 'newer' | null {
  if (bytes.byteLength > journalLineBytesMax) return null
  const [, sum = '', json = ''] = /^([0-9a-f]{8}) (\{.*\})\n$/.exec(toText(bytes)) ?? []
  if (json === '' || crc32(fromText(json)) !== sum) return null
  try {
    return checkLine(JSON.parse(json))
  } catch (error) {
    if (isOtaError(error, 'JOURNAL_NEWER')) return 'newer'
    if (error instanceof OtaError || error instanceof SyntaxError) return null
    throw error
  }
}
