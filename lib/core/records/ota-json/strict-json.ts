/** A strict JSON parser whose errors have a line, a column and a hint. */
import type { Bytes } from '../../base/bytes.ts'
import { otaJsonBytesMax } from '../../base/limits.ts'
import {
  decodeLossy,
  detectEncoding,
  notUtf8,
  formatParseError,
  lookAlikeHint,
  showCharacter,
  showHidden,
  type ParseError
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

const depthMax = 16
const space = /[ \t\n\r]*/y
const literal = /null|true|false/y
const number = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?/y
const string = /"(?:[^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*"/uy

/**
 * Parses a JSON file of a release tree: UTF-8 or UTF-16, at most 64 KiB and 16 levels, and no
 * duplicate keys, which parsers resolve differently. `prepare` may rewrite the text first. Throws
 * `BAD_TREE`.
 */
export function parseJson(
  bytes: Bytes,
  file = 'ota.json',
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
  const text = decodeStrictly(bytes)
  return text === null
    ? rejectSyntax(notUtf8(decodeLossy(bytes)))
    : parseJsonText(prepare(text), rejectSyntax)
}

/** Null for invalid bytes. Removes a byte order mark. */
function decodeStrictly(bytes: Bytes): string | null {
  try {
    return new TextDecoder(detectEncoding(bytes), { fatal: true }).decode(bytes)
  } catch (error) {
    if (error instanceof TypeError) return null
    throw error
  }
}

/** Throws the caller's error for a syntax error. */
type Reject = (error: ParseError) => never

/** Parses already decoded text, for files outside a release tree. */
export function parseJsonText(text: string, reject: Reject): Json {
  const parser = new Parser(text, reject)
  const value = parser.value(0)
  parser.end()
  return value
}

class Parser {
  readonly #text: string
  readonly #reject: Reject
  #offset = 0

  constructor(text: string, reject: Reject) {
    this.#text = text
    this.#reject = reject
  }

  value(depth: number): Json {
    if (depth > depthMax) this.#fail(`nested deeper than ${depthMax}`, 'reduce the nesting')
    this.#take(space)
    if (this.#consume('{')) return this.#object(depth + 1)
    if (this.#consume('[')) return this.#list(depth + 1)
    const token = this.#take(literal) || this.#take(number) || this.#take(string)
    if (token === '') this.#failExpected('a value')
    // Cast: the token is one literal, number or string of JSON.
    const value = JSON.parse(token) as null | boolean | number | string
    if (typeof value === 'number' && !Number.isFinite(value)) {
      this.#fail('number out of range', 'use a smaller number')
    }
    return value
  }

  end(): void {
    this.#take(space)
    if (this.#offset < this.#text.length) this.#failExpected('the end of the file')
  }

  #object(depth: number): ReadonlyMap<string, Json> {
    const map = new Map<string, Json>()
    this.#take(space)
    if (this.#consume('}')) return map
    do {
      this.#take(space)
      const token = this.#take(string)
      if (token === '') this.#failExpected('a key in double quotes')
      const key = JSON.parse(token) as string // Cast: a token of `string`.
      if (map.has(key)) this.#fail(`duplicate key "${showHidden(key)}"`, 'keep one of them')
      this.#take(space)
      if (!this.#consume(':')) this.#failExpected('":"')
      map.set(key, this.value(depth))
      this.#take(space)
    } while (this.#consume(','))
    if (!this.#consume('}')) this.#failExpected('"," or "}"')
    return map
  }

  #list(depth: number): readonly Json[] {
    const values: Json[] = []
    this.#take(space)
    if (this.#consume(']')) return values
    do {
      values.push(this.value(depth))
      this.#take(space)
    } while (this.#consume(','))
    if (!this.#consume(']')) this.#failExpected('"," or "]"')
    return values
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#offset
    const found = pattern.exec(this.#text)?.[0] ?? ''
    this.#offset += found.length
    return found
  }

  #consume(character: string): boolean {
    if (this.#text[this.#offset] !== character) return false
    this.#offset += 1
    return true
  }

  #failExpected(expected: string): never {
    const { have, hint } = diagnoseJson(this.#text.slice(this.#offset))
    return this.#fail(`expected ${expected}, got ${have}`, hint)
  }

  #fail(reason: string, hint: string): never {
    const before = this.#text.slice(0, this.#offset).split('\n')
    const column = (before.at(-1) ?? '').length + 1
    return this.#reject({ line: before.length, column, reason, hint })
  }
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
