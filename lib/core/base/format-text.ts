/** Text formatting for messages: escaping, tables and plurals. */
import { fromText, toText } from './bytes.ts'

const MAX_TEXT_BYTES = 4_096

/**
 * Makes untrusted text safe for a terminal, so that a note or label cannot alter what a signer
 * sees. Control, format (bidirectional, zero-width) and separator characters become `\u{…}` and
 * newlines become `\n`. The text is truncated to 4 KiB.
 */
export function escapeText(text: string): string {
  const bytes = fromText(text)
  const isTruncated = bytes.byteLength > MAX_TEXT_BYTES
  const shown = isTruncated ? toText(bytes.subarray(0, MAX_TEXT_BYTES)) : text
  const safe = shown.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Co}\p{Cs}\p{Cn}\\]/gu, (char) => {
    if (char === '\n') return '\\n'
    if (char === '\\') return '\\\\'
    return `\\u{${(char.codePointAt(0) ?? 0).toString(16)}}`
  })
  return isTruncated ? `${safe}… (${bytes.byteLength} bytes)` : safe
}

/** Aligns rows in columns two spaces apart. The last column is not padded. */
export function formatTable(rows: readonly (readonly string[])[]): string[] {
  const widths: number[] = []
  for (const row of rows) {
    for (const [index, cell] of row.entries()) {
      widths[index] = Math.max(widths[index] ?? 0, cell.length)
    }
  }
  return rows.map((row) =>
    row
      .map((cell, index) => (index === row.length - 1 ? cell : cell.padEnd(widths[index] ?? 0)))
      .join('  ')
  )
}

/** Formats a count with its noun: `1 file`, `3 files`. */
export function pluralize(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`
}

/** Joins the first `max` items, and counts the rest: `a, b and 3 more`. */
export function listFirst(items: readonly string[], max: number): string {
  const more = items.length > max ? ` and ${items.length - max} more` : ''
  return `${items.slice(0, max).join(', ')}${more}`
}

/** A message that quotes an error of the system often has its code already. */
export function messageWithErrno(failure: {
  readonly message: string
  readonly errno: string | null
}): string {
  const { message, errno } = failure
  // oxlint-disable-next-line messages/no-matching -- It looks for the system's code.
  return errno === null || message.includes(errno) ? message : `${message} (${errno})`
}
