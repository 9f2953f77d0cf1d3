/** The part of a terminal that `LiveLines` uses. */
export interface Screen {
  write(text: string): unknown
  readonly columns?: number | undefined
  readonly rows?: number | undefined
}

const DEFAULT_COLUMNS = 80
const DEFAULT_ROWS = 24
const ERASE_LINE = '\r\u001b[K'
const CURSOR_UP = '\u001b[A'

/** The last lines of a terminal, which are redrawn in place. */
export class LiveLines {
  readonly #terminal: Screen
  #rows: readonly string[] = []

  constructor(terminal: Screen) {
    this.#terminal = terminal
  }

  /** Replaces the lines. Long ones are wrapped here, so that their height is known. */
  draw(lines: readonly string[]): void {
    const width = Math.max(1, (this.#terminal.columns || DEFAULT_COLUMNS) - 1)
    const height = Math.max(1, (this.#terminal.rows || DEFAULT_ROWS) - 1)
    const rows = lines.flatMap((line) => wrap(line, width)).slice(0, height)
    if (rows.join('\n') === this.#rows.join('\n')) return
    const erase = this.#rows.map(() => ERASE_LINE).join(CURSOR_UP)
    this.#terminal.write(erase + rows.join('\n'))
    this.#rows = rows
  }

  clear(): void {
    this.draw([])
  }
}

/** Breaks at a space where possible. A character outside Latin scripts may take two columns. */
function wrap(line: string, width: number): readonly string[] {
  const rows: string[] = []
  let row = ''
  for (const char of line) {
    if (row !== '' && columnsOf(row + char) > width) {
      const cut = row.lastIndexOf(' ') + 1 || row.length
      rows.push(row.slice(0, cut).trimEnd())
      row = row.slice(cut)
    }
    row += char
  }
  return [...rows, row]
}

function columnsOf(text: string): number {
  return text.replace(/[\u1100-\u{10ffff}]/gu, '..').length
}
