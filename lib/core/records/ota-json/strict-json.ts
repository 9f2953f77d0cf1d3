/** Parses JSON strictly, with errors that have a line, a column and a hint. */
import { printParseErrorCode, visit } from 'jsonc-parser'
import type { Bytes } from '../../base/bytes.ts'
import { otaJsonBytesMax } from '../../base/limits.ts'
import {
  notUtf8,
  formatParseError,
  lookAlikeHint,
  showCharacter,
  showHidden,
  type ParseError,
  decodeSignedText
} from '../../base/user-text.ts'
import { OtaError } from '../../base/errors.ts'

interface Mistake {
  /** The field, or empty for the whole file. */
  readonly path: string
  /** The message without the name of the file. */
  readonly problem: string
  readonly hint: string
  /** The key in that field which this version does not know. */
  readonly unknownKey?: string | undefined
}

/** A mistake in `ota.json` or a similar file. */
export class FileError extends OtaError {
  readonly #mistake: Mistake

  constructor(file: string, mistake: Mistake) {
    const { path, problem, hint } = mistake
    super('BAD_TREE', `${file}: ${problem}`, { hint, facts: { path } })
    this.#mistake = mistake
  }

  get unknownKey(): string | undefined {
    return this.#mistake.unknownKey
  }

  /** The same mistake under another name of its file, such as the whole path. */
  inFile(file: string): FileError {
    return new FileError(file, this.#mistake)
  }
}

/** A JSON value. Objects are maps, so keys cannot collide with prototype properties. */
export type Json = null | boolean | number | string | readonly Json[] | ReadonlyMap<string, Json>

/** `jsonc` also allows comments and trailing commas. */
type Dialect = 'json' | 'jsonc'

const depthMax = 16

/**
 * Parses a JSON file of a release tree: UTF-8 or UTF-16, at most 64 KiB and 16 levels, and no
 * duplicate keys, which parsers resolve differently. `prepare` may rewrite the text first. Throws
 * `BAD_TREE`.
 */
export function parseJson(
  bytes: Bytes,
  file = 'ota.json',
  dialect: Dialect = 'json',
  prepare = (text: string): string => text
): Json {
  const reject = (reason: string, hint: string): never => {
    throw new FileError(file, { path: '', problem: reason, hint })
  }
  const rejectSyntax: Reject = (error) => reject(formatParseError(error), error.hint)
  const { byteLength } = bytes
  if (byteLength > otaJsonBytesMax) {
    reject(`at most ${otaJsonBytesMax} bytes, have ${byteLength}`, 'move long content to a file')
  }
  const text = decodeSignedText(bytes)
  // A replacement character may also be what the author wrote.
  const unreadable = isValidText(bytes) ? null : notUtf8(text)
  return unreadable ? rejectSyntax(unreadable) : parseJsonText(prepare(text), dialect, rejectSyntax)
}

function isValidText(bytes: Bytes): boolean {
  try {
    decodeSignedText(bytes, { fatal: true })
    return true
  } catch {
    return false
  }
}

/** Throws the caller's error for a syntax error. */
type Reject = (error: ParseError) => never

const expectations: Readonly<Record<string, string>> = {
  ValueExpected: 'a value',
  PropertyNameExpected: 'a key in double quotes',
  ColonExpected: '":"',
  CommaExpected: '","',
  CloseBraceExpected: '"}"',
  CloseBracketExpected: '"]"',
  EndOfFileExpected: 'the end of the file'
}

/** Parses already decoded text, for files outside a release tree. */
export function parseJsonText(text: string, dialect: Dialect, reject: Reject): Json {
  const fail = (offset: number, reason: string, hint: string): never => {
    const before = text.slice(0, offset).split('\n')
    return reject({ line: before.length, column: (before.at(-1) ?? '').length + 1, reason, hint })
  }
  const failSyntax = (offset: number, expected?: string): never => {
    const { have, hint } = diagnoseJson(text.slice(offset))
    return fail(offset, expected ? `expected ${expected}, got ${have}` : `unexpected ${have}`, hint)
  }
  /** JSON forbids only some control characters in a string. */
  const checkToken = (offset: number, length: number): void => {
    if (/\p{Cc}/u.test(text.slice(offset, offset + length))) failSyntax(offset)
  }
  const root: Json[] = []
  const open: (Json[] | Map<string, Json>)[] = []
  let key = ''
  const add = (value: Json, offset: number): void => {
    if (open.length > depthMax) fail(offset, `nested deeper than ${depthMax}`, 'reduce the nesting')
    const parent = open.at(-1) ?? root
    if (Array.isArray(parent)) parent.push(value)
    else parent.set(key, value)
  }
  const begin = (value: Json[] | Map<string, Json>, offset: number): void => {
    add(value, offset)
    open.push(value)
  }
  visit(
    text,
    {
      onObjectBegin: (offset) => begin(new Map(), offset),
      onArrayBegin: (offset) => begin([], offset),
      onObjectEnd: () => open.pop(),
      onArrayEnd: () => open.pop(),
      onObjectProperty(name, offset, length) {
        checkToken(offset, length)
        const parent = open.at(-1)
        if (parent instanceof Map && parent.has(name))
          fail(offset, `duplicate key "${showHidden(name)}"`, 'keep one of them')
        key = name
      },
      onLiteralValue(value: null | boolean | number | string, offset, length) {
        checkToken(offset, length)
        if (typeof value === 'number' && !Number.isFinite(value))
          fail(offset, 'number out of range', 'use a smaller number')
        add(value, offset)
      },
      onError: (code, offset) => failSyntax(offset, expectations[printParseErrorCode(code)])
    },
    { disallowComments: dialect === 'json', allowTrailingComma: dialect === 'jsonc' }
  )
  return root[0] ?? null
}

/** Common JSON mistakes and their fixes. The first match applies. */
const mistakes: readonly (readonly [is: RegExp, hint: string])[] = [
  [/^$/, 'the file is empty, or its end was cut off'],
  [/^\/\*(?![^]*\*\/)/, 'the comment has no closing */'],
  [/^(?:\/[/*]|#)/, 'JSON has no comments: delete it (ota.json allows // and /* */)'],
  [/^(?:```|~~~)/, 'delete the lines with ```: they are Markdown code fences'],
  [/^(?:<{7}|={7}|>{7}|\|{7})/, 'resolve the merge conflict and delete its markers'],
  [/^['`]/, 'use double quotes instead'],
  [/^[}\]]/, 'delete the comma before it'],
  [/^"(?:[^"\\\p{Cc}]|\\["\\/bfnrtu])*\\/u, 'write a backslash as \\\\'],
  [/^"[^"\p{Cc}]*\p{Cc}/u, 'a string cannot span lines: write a newline as \\n, a tab as \\t'],
  [/^"[^"]*$/, 'the string has no closing quote'],
  [/^"/, 'a comma or a colon is missing before it'],
  [/^[{[]/, 'a comma is missing before it, or two files were joined'],
  [/^(?:None|nil|undefined|NaN|Infinity)\b/i, 'JSON has no such value: leave the key out'],
  [/^(?:true|false|null)\b/i, 'write true, false or null in lower case'],
  [/^[-+]?[.\d_]|^[xe][\da-f]/i, 'write numbers as 90, 0.5 or 1e6'],
  [/^[=;]/, 'write a colon after a key, a comma after a value, and nothing after the last one'],
  [/^\p{L}/u, 'put strings and keys in double quotes']
]

/** Describes the unexpected token at the start of `rest` and suggests a fix. */
function diagnoseJson(rest: string): { readonly have: string; readonly hint: string } {
  const [token = ''] = /^(?:\p{L}[\w-]{0,30}|[\d.]{1,30}|\/\/|\/\*|```|[^])?/u.exec(rest) ?? []
  const known = mistakes.find(([pattern]) => pattern.test(rest))?.[1]
  return {
    have: token === '' ? 'the end of the file' : showCharacter(token),
    hint: lookAlikeHint(token) ?? known ?? 'the file must be strict JSON'
  }
}
