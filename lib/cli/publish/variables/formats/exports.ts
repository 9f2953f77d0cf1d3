/** Reads variables that a hosting service has exported as two columns or as JSON. */
import { stripVTControlCharacters } from 'node:util'
import { parseTree, stripComments, type Node, type ParseError } from 'jsonc-parser'
import type { LineError } from '../../../../host/config/env-file.ts'
import { refusal, useJson, type Imported, type ImportedVariable } from './imported.ts'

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

export function isJson(text: string): boolean {
  return /^\s*(?:\{|\[\s*[{\]])/.test(stripComments(text.slice(0, 4_096)))
}

export function readJsonExport(text: string): Imported {
  const entries = entriesOf(parse(text))
  if (entries === null) return refusal(null, 'it is not valid JSON with names and values')
  const variables: ImportedVariable[] = []
  const warnings: LineError[] = []
  for (const [index, [key, given]] of entries.entries()) {
    // .NET reads two underscores in a name as the colon of its settings.
    const name = key.replaceAll(':', '__')
    if (!/^[A-Za-z_]\w{0,127}$/.test(name))
      return refusal(null, `the name of entry ${index + 1} is not that of a variable`)
    if (name !== key) warnings.push({ line: null, text: `${key} is imported as ${name}` })
    // `doppler secrets --json` has an object for each value.
    const value = isObject(given) && 'computed' in given ? given['computed'] : given
    if (typeof value === 'string' || typeof value === 'boolean')
      variables.push({ name, value: String(value), line: null })
    else if (value === null) warnings.push({ line: null, text: `${name} is null, and left out` })
    else return refusal(null, `the value of ${name} is a list or an object; write it as a string`)
  }
  return { variables, warnings }
}

/** Numbers keep their digits. Null for a syntax error. */
function parse(text: string): unknown {
  const errors: ParseError[] = []
  const root = parseTree(text, errors, { allowTrailingComma: true })
  const valueOf = ({ type, offset, length, value, children = [] }: Node): unknown => {
    if (type === 'object') return Object.fromEntries(children.map(valueOf) as [string, unknown][])
    if (type === 'array' || type === 'property') return children.map(valueOf)
    return type === 'number' ? text.slice(offset, offset + length) : value
  }
  return root === undefined || errors.length > 0 ? null : valueOf(root)
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function entriesOf(parsed: unknown): readonly (readonly [string, unknown])[] | null {
  if (!Array.isArray(parsed)) return isObject(parsed) ? Object.entries(parsed) : null
  const entries = parsed.filter(isObject).flatMap(({ name, key = name, value }) => {
    return typeof key === 'string' && value !== undefined ? [[key, value] as const] : []
  })
  return entries.length === parsed.length ? entries : null
}
