/** Reads an object of names and values, or a list of `{ name, value }`. */
import { parseTree, stripComments, type Node, type ParseError } from 'jsonc-parser'
import type { LineError } from '../../../../host/config/env-file.ts'
import { refusal, type Imported, type ImportedVariable } from './imported.ts'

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
