import { equal, fromText, toText, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { otaJsonBytesMax } from '../../base/limits.ts'
import { encodingOf, notUtf8, slipText, type Slip } from '../../base/typed.ts'
import { mendJson } from './slips.ts'

/** A JSON value; an object is a map, so that no key can be taken for something of its own. */
export type Json = null | boolean | number | string | readonly Json[] | ReadonlyMap<string, Json>

const depthMax = 16
const space = /[ \t\n\r]*/y
const literal = /null|true|false/y
const number = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?/y
const string = /"(?:[^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*"/uy

/**
 * Strict JSON of a file in a tree, `ota.json` unless told: UTF-8, no key twice in one object (two
 * readers could take different ones), at most 16 deep and 64 KiB. Throws `BAD_TREE` with line and
 * column. Its bytes are signed as they are, and every node reads them: none of them is passed over.
 */
export function parseJson(bytes: Bytes, file = 'ota.json'): Json {
  const refuse = (reason: string, hint: string): never => {
    throw new OtaError('BAD_TREE', `${file}: ${reason}`, { hint, facts: { path: '' } })
  }
  const refuseSlip: Refuse = (slip) => refuse(slipText(slip), slip.hint)
  const { byteLength } = bytes
  if (byteLength > otaJsonBytesMax) {
    refuse(`at most ${otaJsonBytesMax} bytes, have ${byteLength}`, 'ship what is long as a file')
  }
  if (encodingOf(bytes) !== 'utf-8') refuse('is UTF-16', 'save the file as UTF-8')
  const text = toText(bytes)
  if (text.startsWith('\ufeff')) {
    refuse('begins with a byte order mark', 'save the file as UTF-8 without it, "without BOM"')
  }
  return equal(fromText(text), bytes) ? parseJsonText(text, refuseSlip) : refuseSlip(notUtf8(text))
}

/** Throws what the reader of a file throws. */
type Refuse = (slip: Slip) => never

/** The same of a text, for files that lie in no tree. */
export function parseJsonText(text: string, refuse: Refuse): Json {
  const parser = new Parser(text, refuse)
  const value = parser.value(0)
  parser.end()
  return value
}

class Parser {
  readonly #text: string
  readonly #refuse: Refuse
  #at = 0

  constructor(text: string, refuse: Refuse) {
    this.#text = text
    this.#refuse = refuse
  }

  value(depth: number): Json {
    if (depth > depthMax) this.#fail(`nested deeper than ${depthMax}`, 'say it with fewer levels')
    this.#take(space)
    if (this.#eat('{')) return this.#object(depth + 1)
    if (this.#eat('[')) return this.#list(depth + 1)
    const token = this.#take(literal) || this.#take(number) || this.#take(string)
    if (token === '') this.#need('a value')
    // Cast: the token is one literal, number or string of JSON.
    const value = JSON.parse(token) as null | boolean | number | string
    if (typeof value === 'number' && !Number.isFinite(value)) {
      this.#fail('number out of range', 'it is larger than any machine counts')
    }
    return value
  }

  end(): void {
    this.#take(space)
    if (this.#at < this.#text.length) this.#need('the end of the file')
  }

  #object(depth: number): ReadonlyMap<string, Json> {
    const map = new Map<string, Json>()
    this.#take(space)
    if (this.#eat('}')) return map
    do {
      this.#take(space)
      const token = this.#take(string)
      if (token === '') this.#need('a key in double quotes')
      const key = JSON.parse(token) as string // Cast: a token of `string`.
      if (map.has(key)) this.#fail(`key "${key}" twice`, 'keep one of them')
      this.#take(space)
      if (!this.#eat(':')) this.#need('":"')
      map.set(key, this.value(depth))
      this.#take(space)
    } while (this.#eat(','))
    if (!this.#eat('}')) this.#need('"," or "}"')
    return map
  }

  #list(depth: number): readonly Json[] {
    const values: Json[] = []
    this.#take(space)
    if (this.#eat(']')) return values
    do {
      values.push(this.value(depth))
      this.#take(space)
    } while (this.#eat(','))
    if (!this.#eat(']')) this.#need('"," or "]"')
    return values
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const found = pattern.exec(this.#text)?.[0] ?? ''
    this.#at += found.length
    return found
  }

  #eat(character: string): boolean {
    if (this.#text[this.#at] !== character) return false
    this.#at += 1
    return true
  }

  #need(what: string): never {
    const { have, hint } = mendJson(this.#text.slice(this.#at))
    return this.#fail(`need ${what}, have ${have}`, hint)
  }

  #fail(reason: string, hint: string): never {
    const before = this.#text.slice(0, this.#at).split('\n')
    const column = (before.at(-1) ?? '').length + 1
    return this.#refuse({ line: before.length, column, reason, hint })
  }
}
