/** Parses TOML, suggests fixes for common syntax errors, and finds the line of each key. */
import { parse, TomlError } from 'smol-toml'
import type { Bytes } from '../../core/base/bytes.ts'
import { decodeUserText, lookAlikeHint, type ParseError } from '../../core/base/user-text.ts'

/** The parsed values, and the source text for finding line numbers. */
export interface Toml {
  readonly values: Readonly<Record<string, unknown>>
  readonly text: string
}

/** Parses a TOML file in any supported encoding. Returns a parse error if it is invalid. */
export function readToml(bytes: Bytes): Toml | ParseError {
  const text = decodeUserText(bytes)
  if (typeof text !== 'string') return text
  try {
    return { values: parse(text), text }
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause
    const { line, column, message } = cause
    const [firstLine = ''] = message.split('\n')
    const reason = `is not valid TOML: ${firstLine.replace('Invalid TOML document: ', '')}`
    const isDuplicate = firstLine.includes('redefine')
    const hint = isDuplicate ? 'keep one of them' : suggestLineFix(text.split('\n')[line - 1] ?? '')
    return { line, column, reason, hint }
  }
}

/** Common mistakes and their fixes. The first match wins. */
const commonMistakes: readonly (readonly [is: RegExp, hint: string])[] = [
  [/^\s*(?:```|~~~)/, 'delete the lines with ```: they are Markdown code fences'],
  [/^(?:<{7}|={7}|>{7}|\|{7})/, 'resolve the merge conflict and delete its markers'],
  [/^\s*(?:\/[/*]|;|--)/, 'a comment begins with #'],
  [/^\s*\{/, 'it looks like JSON: write KEY = VALUE'],
  [/^\s*[\w.-]+\s*:/, 'write KEY = VALUE'],
  [/^[^"'=]*=\s*(?:true|false|yes|no|on|off)\b/i, 'write true or false in lower case'],
  [/^[^"'=]*=\s*[-+]?[\d.,_' ]+\s*(?:[;#].*)?$/, 'write a number as 1000000 or 1_000_000'],
  [/^[^"'=]*=\s*[^\s"'[{]/, 'put strings in quotes: KEY = "VALUE"'],
  [/"[^"]*\\/, "put strings with backslashes in single quotes: 'C:\\DIR'"],
  [/[;,]\s*$/, 'remove the punctuation after the value']
]

function suggestLineFix(line: string): string {
  const known = commonMistakes.find(([pattern]) => pattern.test(line))?.[1]
  return lookAlikeHint(line) ?? known ?? 'write KEY = VALUE, with strings in quotes'
}

/**
 * Maps each dotted key in a TOML text, such as `policy.windows.1.tz`, to its line number. This is a
 * heuristic for error messages, not a parser.
 */
export function indexKeyLines(text: string): ReadonlyMap<string, number> {
  const lines = new Map<string, number>()
  const counts = new Map<string, number>()
  let header = ''
  for (const [index, line] of text.split('\n').entries()) {
    const [, open, name] = /^\s*(\[\[?)\s*([^\]]+?)\s*\]/.exec(line) ?? []
    if (name !== undefined) {
      const path = normalizeKey(name)
      const count = counts.get(path) ?? 0
      if (open === '[[') counts.set(path, count + 1)
      header = open === '[[' ? `${path}.${count}.` : `${path}.`
      recordFirst(lines, path, index + 1)
      recordFirst(lines, header.slice(0, -1), index + 1)
      continue
    }
    const key = /^\s*([\w"'.\- ]+?)\s*=/.exec(line)?.[1]
    if (key !== undefined) recordFirst(lines, `${header}${normalizeKey(key)}`, index + 1)
  }
  return lines
}

/** The value for a dotted key, or else for its nearest parent; null if neither has one. */
export function findNearest<T>(values: ReadonlyMap<string, T>, key: string): T | null {
  if (key === '') return null
  return values.get(key) ?? findNearest(values, key.slice(0, Math.max(0, key.lastIndexOf('.'))))
}

function recordFirst(lines: Map<string, number>, path: string, line: number): void {
  if (!lines.has(path)) lines.set(path, line)
}

function normalizeKey(name: string): string {
  return name
    .split('.')
    .map((part) => part.trim().replaceAll(/^["']|["']$/g, ''))
    .join('.')
}
