/** Reads a YAML mapping of names to strings, as Doppler writes it. Other YAML is refused. */
import type { LineError } from '../../../../host/config/env-file.ts'
import { refusal, useJson, type Imported, type ImportedVariable } from './imported.ts'

const entry = /^(["']?)([A-Za-z_]\w*)\1:(?:[ \t]+|$)/
const ignored = /^(?:\s*#|\s*$|---\s*$|\.\.\.\s*$)/
const blockHeader = /^([|>])([1-9]?)([+-]?)([1-9]?)\s*(?:#.*)?$/

export function isYaml(text: string): boolean {
  return entry.test(text.split('\n').find((line) => !ignored.test(line)) ?? '')
}

export function readYamlExport(text: string): Imported {
  const lines = text.replace(/\n$/, '').split('\n')
  const variables: ImportedVariable[] = []
  const warnings: LineError[] = []
  for (let index = 0; index < lines.length; index++) {
    const [first = '', line] = [lines[index], index + 1]
    if (ignored.test(first)) continue
    const [start = '', , name] = entry.exec(first) ?? []
    if (name === undefined) return refusal(line, 'expected NAME: value')
    const below: string[] = []
    while (/^(?:\s|$)/.test(lines[index + 1] ?? 'end')) below.push(lines[++index] ?? '')
    const head = first.slice(start.length)
    const value = blockHeader.test(head) ? readBlock(head, below) : readInline(head, below)
    if (value === null)
      return refusal(line, `the value of ${name} is not a string that can be read; ${useJson}`)
    if (/^[^"'|>].*\s#/.test(head))
      warnings.push({ line, text: `the value of ${name} ends before #, which starts a comment` })
    variables.push({ name, value, line })
  }
  return { variables, warnings }
}

/** One line break becomes a space, and each further one stays. */
function fold(text: string): string {
  return text.replaceAll(/[ \t]*\n\s*/g, (gap) => gap.replaceAll(/[^\n]/g, '').slice(1) || ' ')
}

function readBlock(head: string, below: readonly string[]): string | null {
  const [, style, digit = '', chomping, laterDigit = ''] = blockHeader.exec(head) ?? []
  const firstText = below.find((line) => line.trim() !== '') ?? ''
  const indent = Number(digit + laterDigit) || firstText.search(/[^ ]|$/)
  if (below.some((line) => line.slice(0, indent).trim() !== '')) return null
  const text = below.map((line) => `${line.slice(indent)}\n`).join('')
  const body = text.replace(/\n+$/, '')
  // Indented lines are folded by further rules.
  if (style === '>' && /^[ \t]|[ \t]$/m.test(body)) return null
  const end = chomping === '+' ? text.slice(body.length) : chomping === '-' ? '' : '\n'
  return (style === '>' ? fold(body) : body) + end
}

function readInline(head: string, below: readonly string[]): string | null {
  const text = [head, ...below].join('\n').trim()
  const single = /^'((?:[^']|'')*)'\s*(?:#.*)?$/.exec(text)?.[1]
  if (single !== undefined) return fold(single).replaceAll("''", "'")
  const double = /^"((?:[^"\\]|\\[^])*)"\s*(?:#.*)?$/.exec(text)?.[1]
  if (double !== undefined) return readEscapes(double)
  const plain = text.replaceAll(/(?:^|[ \t])#.*/gm, '').trim()
  const isStructure = /^(?:["'[{&*!|>]|- )|:(?:\s|$)/.test(plain) || /^(?:~|null)$/.test(plain)
  return isStructure ? null : fold(plain)
}

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', e: '\x1b' }

/** Null for a rare escape. */
function readEscapes(text: string): string | null {
  const pattern = /\\(?:\n\s*|x[\da-f]{2}|u[\da-f]{4}|U[\da-f]{8}|.)|[ \t]*\n\s*/gi
  const unknown: string[] = []
  const value = text.replaceAll(pattern, (token) => {
    if (!token.startsWith('\\')) return fold(token)
    const key = token.slice(1)
    if (key.startsWith('\n')) return ''
    const code = Number.parseInt(key.slice(1), 16)
    if (code <= 0x10_ffff) return String.fromCodePoint(code)
    if (!/^[nrte"\\/ ]$/.test(key)) unknown.push(key)
    return escapes[key] ?? key
  })
  return unknown.length === 0 ? value : null
}
