/** Decodes and normalizes text that people write, and diagnoses look-alike characters. */
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js'
import type { Bytes } from './bytes.ts'

/** A syntax error with its location and a suggested fix. */
export interface ParseError {
  /** Lines and columns start at 1. `column` is null if the error applies to the whole line. */
  readonly line: number
  readonly column: number | null
  readonly reason: string
  readonly hint: string
}

/** Formats an error as `line 3, column 14: reason`. */
export function formatParseError({ line, column, reason }: ParseError): string {
  return `line ${line}${column === null ? '' : `, column ${column}`}: ${reason}`
}

/** Decodes as browsers do: UTF-8, unless a byte order mark says UTF-16. Lines then end with LF. */
export function decodeText(bytes: Bytes): string {
  return legacyHookDecode(bytes).replaceAll(/\r\n?/g, '\n')
}

/** The text of a file whose every character matters, or the first line that could not be read. */
export function decodeUserText(bytes: Bytes): string | ParseError {
  const text = decodeText(bytes)
  return notUtf8(text) ?? text
}

/**
 * Decodes a JSON file of a release tree. Signed trees may have it in UTF-16, also without a byte
 * order mark, and every node must read them alike. With `fatal`, invalid bytes throw a `TypeError`.
 */
export function decodeSignedText(bytes: Bytes, { fatal = false } = {}): string {
  return new TextDecoder(encodingOf(bytes), { fatal }).decode(bytes)
}

/** JSON starts with an ASCII character or a byte order mark. */
function encodingOf([first, second]: Bytes): string {
  if (first === undefined || second === undefined) return 'utf-8'
  if (second === 0 || (first === 0xff && second === 0xfe)) return 'utf-16le'
  return first === 0 || (first === 0xfe && second === 0xff) ? 'utf-16be' : 'utf-8'
}

/** Converts a note or reason to the form that can be signed: NFC, with LF and without tabs. */
export function normalizeNote(text: string): string {
  return text
    .replaceAll(/\r\n?|[\v\f\u0085]/g, '\n')
    .replaceAll('\t', ' ')
    .normalize('NFC')
}

/** Like `normalizeNote`, for a single line such as a label. */
export function normalizeLine(text: string): string {
  return normalizeNote(text)
    .split('\n')
    .filter((line) => line !== '')
    .join(' ')
}

/** The error for the first line with a replacement character or a zero byte; null if there is none. */
export function notUtf8(text: string): ParseError | null {
  // oxlint-disable-next-line no-control-regex -- UTF-16 without a byte order mark has zero bytes
  const offset = text.search(/[\ufffd\0]/)
  if (offset === -1) return null
  const line = text.slice(0, offset).split('\n').length
  return { line, column: null, reason: 'is not UTF-8', hint: 'save the file as UTF-8' }
}

const quotes = /["'“”„‟«»″‘’‚‛′`´]/u
const lookAlikes = /[“”„‟«»″‘’‚‛′´\uff01-\uff5e]|(?! )[\p{Zs}\p{Cf}]/u

/**
 * A hint for replacing the first typographic quote, full-width or invisible character in `text`.
 * Null if there is none.
 */
export function lookAlikeHint(text: string): string | null {
  const found = lookAlikes.exec(text)?.[0]
  if (found === undefined) return null
  const code = found.codePointAt(0) ?? 0
  if (quotes.test(found)) return `${found} is a typographic quote: replace it with "`
  if (code >= 0xff01 && code <= 0xff5e) {
    return `${found} is a full-width character: write ${String.fromCodePoint(code - 0xfee0)}`
  }
  return `${showCharacter(found)} is invisible: delete it, or replace it with a space`
}

/** Replaces invisible characters with their code points. */
export function showHidden(text: string): string {
  return text.replaceAll(
    /(?! )[\p{Cc}\p{Cf}\p{Z}]/gu,
    (character) => `<${showCharacter(character)}>`
  )
}

/** The character, or its code point if it is invisible. */
export function showCharacter(character: string): string {
  if (!/^[\p{Cc}\p{Cf}\p{Z}]/u.test(character)) return character
  const code = character.codePointAt(0) ?? 0
  return `U+${code.toString(16).toUpperCase().padStart(4, '0')}`
}
