/** Draws a terminal's screen as SVG. */
import xterm, { type IBufferCell, type IBufferLine } from '@xterm/headless'
import { terminalSize } from './pasting-shell.ts'

const cellWidth = 8.4
const lineHeight = 20
const margin = 16
const background = '#0d1117'
const foreground = '#e6edf3'
/** The eight ANSI colours. */
const palette = '#8b949e #ff7b72 #3fb950 #d29922 #58a6ff #bc8cff #39c5cf #e6edf3'.split(' ')

/** `output` is what programs wrote to the terminal, with their colours and redraws. */
export async function drawScreen(output: string): Promise<string> {
  const { columns, rows } = terminalSize
  const terminal = new xterm.Terminal({ cols: columns, rows, allowProposedApi: true })
  await new Promise<void>((resolve) => terminal.write(output, resolve))
  const { active } = terminal.buffer
  const lines = Array.from({ length: active.length }, (_, row) => active.getLine(row)!)
  const used = lines.slice(0, lines.findLastIndex((line) => line.translateToString(true)) + 1)
  const [width, height] = [columns * cellWidth + 2 * margin, used.length * lineHeight + 2 * margin]
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="Menlo, Consolas, 'DejaVu Sans Mono', monospace" font-size="14" fill="${foreground}">`,
    `<rect width="100%" height="100%" rx="8" fill="${background}"/>`,
    ...used.flatMap(drawLine),
    '</svg>\n'
  ].join('\n')
}

/** Places each phrase at its column, so that tables stay aligned in any font. */
function drawLine(line: IBufferLine, row: number): readonly string[] {
  const runs: { column: number; style: string; text: string }[] = []
  for (let column = 0; column < line.length; column++) {
    const cell = line.getCell(column)!
    const [style, text, last] = [styleOf(cell), cell.getChars() || ' ', runs.at(-1)]
    if (last?.style === style) last.text += text
    else runs.push({ column, style, text })
  }
  const y = margin + (row + 0.75) * lineHeight
  return runs.flatMap(({ column, style, text }) =>
    [...text.matchAll(/\S+(?: \S+)*/g)].map(({ 0: phrase, index }) => {
      const x = (margin + (column + index) * cellWidth).toFixed(1)
      const length = (phrase.length * cellWidth).toFixed(1)
      const escaped = phrase.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
      return `<text x="${x}" y="${y}" textLength="${length}"${style}>${escaped}</text>`
    })
  )
}

function styleOf(cell: IBufferCell): string {
  return [
    cell.isFgPalette() ? ` fill="${palette[cell.getFgColor() % palette.length]}"` : '',
    cell.isBold() ? ' font-weight="bold"' : '',
    cell.isDim() ? ' opacity="0.65"' : ''
  ].join('')
}
