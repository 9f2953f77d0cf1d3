/** A terminal emulator, for tests of what stays on a screen after redraws. */
import xterm from '@xterm/headless'

export function openTerminal({
  columns,
  rows,
  hasColors = false
}: {
  columns: number
  rows: number
  hasColors?: boolean
}) {
  const terminal = new xterm.Terminal({
    cols: columns,
    rows,
    convertEol: true,
    allowProposedApi: true
  })
  const write = (text: string): void => terminal.write(text)
  /** The scrollback and the screen, without the empty lines at the end. */
  const read = async (): Promise<string[]> => {
    await new Promise<void>((resolve) => terminal.write('', resolve))
    const { active } = terminal.buffer
    const lines = Array.from({ length: active.length }, (_, row) =>
      active.getLine(row)!.translateToString(true)
    )
    return lines.slice(0, lines.findLastIndex((line) => line !== '') + 1)
  }
  return { stream: { isTTY: true, columns, rows, write, hasColors: () => hasColors }, read }
}
