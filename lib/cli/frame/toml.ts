import { parse, TomlError } from 'smol-toml'
import type { Bytes } from '../../base/bytes.ts'
import { mendCharacter, typedText, type Slip } from '../../base/typed.ts'

/** A file as nested plain values, and its text to look for lines in. */
export interface Toml {
  readonly values: Readonly<Record<string, unknown>>
  readonly text: string
}

/** Reads what a person wrote as TOML, however it was saved; a slip where it is none. */
export function readToml(bytes: Bytes): Toml | Slip {
  const text = typedText(bytes)
  if (typeof text !== 'string') return text
  try {
    return { values: parse(text), text }
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause
    const { line, column, message } = cause
    const [said = ''] = message.split('\n')
    const reason = `is no TOML: ${said.replace('Invalid TOML document: ', '')}`
    const isTwice = said.includes('redefine')
    const hint = isTwice ? 'keep one of them' : mendLine(text.split('\n')[line - 1] ?? '')
    return { line, column, reason, hint }
  }
}

/** What people write where TOML has something else, and how to mend it; the first that fits. */
const slips: readonly (readonly [is: RegExp, hint: string])[] = [
  [/^\s*(?:```|~~~)/, 'delete the lines with ```: they belong to the page it was copied from'],
  [/^(?:<{7}|={7}|>{7}|\|{7})/, 'two versions of the file were merged: keep one, delete the marks'],
  [/^\s*(?:\/[/*]|;|--)/, 'a comment begins with #'],
  [/^\s*\{/, 'it looks like JSON: write KEY = VALUE'],
  [/^\s*[\w.-]+\s*:/, 'write KEY = VALUE'],
  [/^[^"'=]*=\s*(?:true|false|yes|no|on|off)\b/i, 'write true or false, in small letters'],
  [/^[^"'=]*=\s*[-+]?[\d.,_' ]+\s*(?:[;#].*)?$/, 'write a number as 1000000 or 1_000_000'],
  [/^[^"'=]*=\s*[^\s"'[{]/, 'put a text in quotes, as KEY = "VALUE"'],
  [/"[^"]*\\/, "put a text with backslashes in single quotes, as 'C:\\DIR'"],
  [/[;,]\s*$/, 'nothing stands behind a value']
]

function mendLine(line: string): string {
  const known = slips.find(([is]) => is.test(line))?.[1]
  return mendCharacter(line) ?? known ?? 'write KEY = VALUE, and a text in quotes'
}
