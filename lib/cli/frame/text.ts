import { fromText, toText } from '../../base/bytes.ts'

/** What is shown of a foreign text at most. */
const SHOWN_BYTES = 4_096

/**
 * Foreign text for a terminal: control, format (bidirectional and zero-width) and separator
 * characters are written as `\u{…}`, line ends as `\n`, and it is cut to 4 KiB, so that notes and
 * labels cannot repaint what a signer reads.
 */
export function escapeText(text: string): string {
  const bytes = fromText(text)
  const cut = bytes.byteLength > SHOWN_BYTES
  const shown = cut ? toText(bytes.subarray(0, SHOWN_BYTES)) : text
  const safe = shown.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Co}\p{Cs}\p{Cn}\\]/gu, (char) => {
    if (char === '\n') return '\\n'
    if (char === '\\') return '\\\\'
    return `\\u{${(char.codePointAt(0) ?? 0).toString(16)}}`
  })
  return cut ? `${safe}… (${bytes.byteLength} bytes)` : safe
}

/** Rows as columns, two spaces apart; the last column is not padded. */
export function table(rows: readonly (readonly string[])[]): string[] {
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

/** `one file`, `3 files`: an amount and its noun. */
export function amount(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`
}

export { formatTime } from '../../host/date-time.ts'
export { findByName } from '../../trust/find-by-name.ts'
