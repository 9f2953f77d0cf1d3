/** Reads a YAML mapping of names to strings, as Doppler writes it. Other YAML is refused. */
import { isMap, isScalar, LineCounter, parseDocument } from 'yaml'
import type { LineError } from '../../../../host/config/env-file.ts'
import { refusal, useJson, type Imported, type ImportedVariable } from './imported.ts'

const entry = /^(["']?)[A-Za-z_]\w*\1:(?:[ \t]|$)/
const ignored = /^(?:\s*#|\s*$|---\s*$)/

export function isYaml(text: string): boolean {
  return entry.test(text.split('\n').find((line) => !ignored.test(line)) ?? '')
}

export function readYamlExport(text: string): Imported {
  const lineCounter = new LineCounter()
  // In this schema every scalar is a string, so that 1.10 keeps its digits.
  const options = { schema: 'failsafe', uniqueKeys: false, lineCounter } as const
  const { contents, errors, warnings: unknownTags } = parseDocument(text, options)
  // The parser's messages would quote the secrets.
  const [error] = [...errors, ...unknownTags]
  if (error !== undefined || !isMap(contents))
    return refusal(error?.linePos?.[0].line ?? null, `it is not valid YAML; ${useJson}`)
  const variables: ImportedVariable[] = []
  const warnings: LineError[] = []
  for (const { key, value } of contents.items) {
    const { line } = lineCounter.linePos(key.range[0])
    const name = isScalar(key) ? key.source : ''
    if (!/^[A-Za-z_]\w*$/.test(name)) return refusal(line, 'expected NAME: value')
    if (!isScalar(value) || (value.type === 'PLAIN' && ['~', 'null'].includes(value.source)))
      return refusal(line, `the value of ${name} is not a string; ${useJson}`)
    if (value.type === 'PLAIN' && /^[ \t]+#/.test(text.slice(value.range[1])))
      warnings.push({ line, text: `the value of ${name} ends before #, which starts a comment` })
    variables.push({ name, value: value.source, line })
  }
  return { variables, warnings }
}
