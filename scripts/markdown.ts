/** Markdown building blocks for the generated reference pages. */

export type Row = readonly string[]

export const code = (text: string): string => `\`${text}\``
export const block = (language: string, text: string): string =>
  `\`\`\`${language}\n${text.trim()}\n\`\`\``

export function table(head: Row, rows: readonly Row[]): string {
  return [head, head.map(() => '---'), ...rows]
    .map((row) => `| ${row.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n')
}

export function described(name: string, description = ''): string {
  if (description.trim() === '') throw new Error(`${name} has no description`)
  return description
}
