/** Reads sections and tables of the manual. */
import { readFileSync } from 'node:fs'

/** The text under a heading, up to the next heading of any level. */
export function readSection(page: string, heading: string): string {
  const sections = readFileSync(page, 'utf8').split(/^#+ /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`${page} has no heading "${heading}"`)
  return section
}

/** The cells of each body row, in every table whose first column is called `column`. */
export function tableRows(text: string, column: string): readonly (readonly string[])[] {
  const tables = text.match(/(?:^\|.*\|\n)+/gm) ?? []
  return tables.flatMap((table) => {
    const [head, , ...rows] = table.trim().split('\n').map(cellsOf)
    return head?.[0] === column ? rows : []
  })
}

function cellsOf(line: string): readonly string[] {
  return line
    .slice(1, -1)
    .split(/(?<!\\)\|/)
    .map((cell) => cell.trim())
}

export function codeSpans(text: string): readonly string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code)
}
