/** Parses TOML and suggests fixes for common syntax errors. */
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
