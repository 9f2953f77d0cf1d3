import { fromText } from '../../base/bytes.ts'
import { showHidden } from '../../base/user-text.ts'
import { SECOND } from '../../base/units.ts'
import { FileError, type Json } from './strict-json.ts'

/** Names in `ota.json` follow the same rules as names in signed records. */
export const namePattern = /^[a-z0-9][a-z0-9.-]*$/

/**
 * A value in `ota.json` or a similar file, with its path. Each method reads one type or throws
 * `BAD_TREE`.
 */
export class Field {
  readonly path: string
  readonly file: string
  readonly #value: Json | undefined

  constructor(value: Json | undefined, path: string, file = 'ota.json') {
    this.#value = value
    this.path = path
    this.file = file
  }

  /** Returns `fallback` if the key is missing, and otherwise calls `read`. Null is not missing. */
  or<A, B>(fallback: A, read: (field: Field) => B): A | B {
    return this.#value === undefined ? fallback : read(this)
  }

  /** This field, or the one under whose name it is published. A file must not have both. */
  orPublished(published: Field): Field {
    if (published.#value === undefined) return this
    const key = this.path.slice(this.path.lastIndexOf('.') + 1)
    if (this.#value !== undefined)
      published.fail(`cannot be combined with "${key}"`, 'remove this key')
    return published
  }

  get isGiven(): boolean {
    return this.#value !== undefined
  }

  /** The field under a key. It is missing if this one is not an object. */
  at(key: string): Field {
    const value = this.#value instanceof Map ? this.#value.get(key) : undefined
    return new Field(value, this.path === '' ? key : `${this.path}.${key}`, this.file)
  }

  has(key: string): boolean {
    return this.at(key).isGiven
  }

  /** Throws `BAD_TREE` at `key` if this object has that key. */
  refuse(key: string, reason: string, hint?: string): void {
    if (this.has(key)) this.at(key).fail(reason, hint)
  }

  get isText(): boolean {
    return typeof this.#value === 'string'
  }

  get isList(): boolean {
    return isList(this.#value)
  }

  get isObject(): boolean {
    return this.#value instanceof Map
  }

  /** Reads an object that has only these keys, plus custom ones starting with `x-`. */
  object<K extends string>(...keys: readonly K[]): (key: K) => Field {
    const map = this.#map()
    const known: readonly string[] = keys
    for (const key of map.keys()) {
      if (known.includes(key) || key.startsWith('x-')) continue
      this.fail(
        `unknown key "${key}"`,
        `valid keys: ${keys.join(', ')}; custom keys start with "x-"`,
        key
      )
    }
    return (key) => this.at(key)
  }

  /** Reads an object with up to `max` user-defined keys, by default without those starting with `x-`. */
  entries(max: number, { keepsCustom = false } = {}): readonly (readonly [string, Field])[] {
    const entries = [...this.#map()].filter(([key]) => keepsCustom || !key.startsWith('x-'))
    if (entries.length > max) this.fail(`at most ${max} entries, have ${entries.length}`)
    return entries.map(([key, value]) => [key, new Field(value, `${this.path}.${key}`, this.file)])
  }

  list(max: number): readonly Field[] {
    const value = this.#value
    if (!isList(value)) return this.#failExpected('a list')
    if (value.length > max) this.fail(`at most ${max} entries, have ${value.length}`)
    return value.map((item, index) => new Field(item, `${this.path}[${index}]`, this.file))
  }

  /** Reads a list without duplicates. */
  set<T extends string | number>(max: number, read: (field: Field) => T): readonly T[] {
    const values = this.list(max).map(read)
    if (new Set(values).size < values.length) this.fail('contains a duplicate entry')
    return values
  }

  /** At most `max` bytes, no control characters, and `pattern` if given. */
  text(max: number, pattern = /^/): string {
    const value = this.#value
    if (typeof value !== 'string') return this.#failExpected('a string')
    const size = fromText(value).byteLength
    if (size > max) this.fail(`at most ${max} bytes, have ${size}`)
    if (/\p{Cc}|\p{Cs}/u.test(value)) this.fail('contains a control character or lone surrogate')
    if (!pattern.test(value)) this.fail(`"${value}" does not match ${pattern.source}`)
    return value
  }

  oneOf<const T extends string | number>(...values: readonly T[]): T {
    const found = values.find((value) => value === this.#value)
    return found ?? this.#failExpected(`one of ${values.join(', ')}`)
  }

  integer(min: number, max: number): number {
    const value = this.number(min, max)
    if (!Number.isInteger(value)) return this.#failExpected('an integer')
    return value
  }

  number(min: number, max: number): number {
    const value = this.#value
    if (typeof value !== 'number') return this.#failExpected('a number')
    if (value < min || value > max) this.fail(`expected ${min} to ${max}, got ${value}`)
    return value
  }

  /** Reads seconds and returns milliseconds. */
  seconds(min: number, max: number): number {
    return Math.round(this.number(min, max) * SECOND)
  }

  bool(): boolean {
    return typeof this.#value === 'boolean' ? this.#value : this.#failExpected('true or false')
  }

  /** Throws `BAD_TREE` with the path. */
  fail(reason: string, customHint?: string, unknownKey?: string): never {
    const { file, path } = this
    const hint = customHint ?? `correct ${this.file} at the top of the tree and pack again`
    // Keys are the user's text.
    const problem = showHidden(path === '' ? reason : `${path}: ${reason}`)
    throw new FileError(file, { path, problem, hint, unknownKey })
  }

  #map(): ReadonlyMap<string, Json> {
    return this.#value instanceof Map ? this.#value : this.#failExpected('an object')
  }

  #failExpected(expected: string): never {
    const value = this.#value
    if (value === undefined) return this.fail(`is missing, expected ${expected}`)
    const actual =
      typeof value === 'object'
        ? describeType(value)
        : showHidden(JSON.stringify(value)).slice(0, 64)
    return this.fail(`expected ${expected}, got ${actual}`)
  }
}

function isList(value: Json | undefined): value is readonly Json[] {
  return Array.isArray(value)
}

function describeType(value: Json): string {
  if (value === null) return 'null'
  return isList(value) ? 'a list' : 'an object'
}
