/** Reads the two columns that `heroku config` and `dokku config:show` print. Nothing in them is escaped. */
import { stripVTControlCharacters } from 'node:util'
import { refusal, useJson, type Imported } from './imported.ts'

const heading = /^(?:===|=====>)\s/
const row = /^([A-Za-z_]\w*):( +|$)/

/** Without a heading, only the padding tells them from YAML. */
export function isColumns(text: string): boolean {
  const [first = ''] = stripVTControlCharacters(text).trimStart().split('\n', 1)
  return heading.test(first) || /^[A-Za-z_]\w*: {2}/.test(first)
}

export function readColumnExport(text: string): Imported {
  const lines = stripVTControlCharacters(text)
    .replace(/\n\s*$/, '')
    .split('\n')
  const rows: { name: string; value: string; line: number }[] = []
  let column: number | null = null
  for (const [index, line] of lines.entries()) {
    const [start = '', name] = row.exec(line) ?? []
    const value = line.slice(start.length)
    const last = rows.at(-1)
    if (name !== undefined && value !== '') column ??= start.length
    const isUsualName = name !== undefined && name === name.toUpperCase()
    if (name !== undefined && (start.length === column || (value === '' && isUsualName)))
      rows.push({ name, value, line: index + 1 })
    else if (isUsualName) return refusal(index + 1, `the value is not in its column; ${useJson}`)
    else if (last !== undefined) last.value += `\n${line}`
    else if (line.trim() !== '' && !heading.test(line))
      return refusal(index + 1, 'expected NAME: value')
  }
  const warnings = rows.flatMap(({ name, value, line }) => {
    const doubt = doubtOf(value)
    return doubt === null ? [] : [{ line, text: `the value of ${name} ${doubt}; ${useJson}` }]
  })
  return { variables: rows, warnings }
}

function doubtOf(value: string): string | null {
  if (value.includes('\n')) return 'is taken to go on in the lines below it'
  if (/^["']/.test(value)) return 'keeps its quotes, which YAML would remove'
  return /\s$/.test(value) ? 'keeps the space at its end' : null
}
