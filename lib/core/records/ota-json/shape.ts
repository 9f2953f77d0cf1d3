/**
 * The building blocks with which the fields of `ota.json` are declared. One declaration gives a field
 * its reader, type, default and JSON Schema. The comment beside it is its description in the manual.
 */
import { readEnv, readHook, readStart, type CommandScope } from './commands.ts'
import { Field, namePattern } from './field.ts'

/** A part of a JSON Schema. `npm run docs` turns the key `section` into the properties of an object. */
export type Schema = Readonly<Record<string, unknown>>

/** A field that older nodes refuse. */
export interface RequiredVersion {
  /** The first version that knows the field. */
  readonly version: string
  /** The field's path, or what it stands for. */
  readonly feature: string
}

/** What the rest of the file says, as far as a field depends on it. */
export interface Scope extends CommandScope {
  readonly listen: readonly { readonly name: string }[]
  /** Collects the fields that older nodes refuse. */
  readonly newerFields: RequiredVersion[]
}

type Read<T> = (field: Field, scope: Scope) => T

interface Traits<Suffix> {
  /** Ends the name of the property: `linger` in the file becomes `lingerMs`. */
  readonly suffix?: Suffix
  readonly mayBeMissing?: boolean
  readonly publishedKey?: string
  /** The valid keys of a section. */
  readonly keys?: readonly string[]
}

/** The form of one value. It is required, unless `default`, `optional` or an `or…` method follows. */
export class Shape<T, Suffix extends string = ''> {
  readonly schema: Schema
  /** Throws `BAD_TREE`. */
  readonly read: Read<T>
  readonly traits: Traits<Suffix>

  constructor(schema: Schema, read: Read<T>, traits: Traits<Suffix> = {}) {
    this.schema = schema
    this.read = read
    this.traits = traits
  }

  /** A missing value is read as if the file had `written`. The manual shows it as the default. */
  default(written: string | number | boolean): Shape<T, Suffix> {
    const read: Read<T> = (field, scope) => this.read(new Field(written, field.path), scope)
    return this.#ifMissing(read).with({ default: written })
  }

  /** The result for a missing value, such as an empty list. */
  or(fallback: T): Shape<T, Suffix> {
    return this.#ifMissing(() => fallback)
  }

  orNull(): Shape<T | null, Suffix> {
    return this.#ifMissing(() => null)
  }

  /** A missing value is left out of the result. */
  optional(): Shape<T | undefined, Suffix> {
    return this.#ifMissing(() => undefined)
  }

  /** A missing section is read as an empty one, so that all its defaults apply. */
  orEmpty(): Shape<T, Suffix> {
    return this.#ifMissing((field, scope) => this.read(new Field(new Map(), field.path), scope))
  }

  /** Checks or converts the value further. */
  map<U>(convert: (value: T, field: Field, scope: Scope) => U): Shape<U, Suffix> {
    return this.#reading((field, scope) => convert(this.read(field, scope), field, scope))
  }

  /** Adds keywords to the JSON Schema, for the rules that `map` checks. */
  with(keywords: Schema): Shape<T, Suffix> {
    return new Shape({ ...this.schema, ...keywords }, this.read, this.traits)
  }

  /** The hint for a value that is not an object. */
  hint(example: string): Shape<T, Suffix> {
    return this.#reading((field, scope) =>
      field.isObject ? this.read(field, scope) : field.fail('expected an object', example)
    )
  }

  /** Marks a field that nodes before `version` refuse. A release with it is kept from those nodes. */
  since(version: string): Shape<T, Suffix> {
    return this.#reading((field, scope) => {
      if (field.isGiven) scope.newerFields.push({ version, feature: field.path })
      return this.read(field, scope)
    })
  }

  /** The field is also read under the name that packing gives it, which older nodes ignore. */
  publishedAs(publishedKey: string): Shape<T, Suffix> {
    return new Shape(this.schema, this.read, { ...this.traits, publishedKey })
  }

  #reading<U>(read: Read<U>): Shape<U, Suffix> {
    return new Shape(this.schema, read, this.traits)
  }

  #ifMissing<U>(fallback: Read<U>): Shape<T | U, Suffix> {
    const read: Read<T | U> = (field, scope) => (field.isGiven ? this.read : fallback)(field, scope)
    return new Shape(this.schema, read, { ...this.traits, mayBeMissing: true })
  }
}

export type Shapes = Readonly<Record<string, Shape<unknown, string>>>

/** The type that a shape reads. */
export type ValueOf<S extends Shapes[string]> = ReturnType<S['read']>

type NameOf<Key, S> = S extends Shape<unknown, infer Suffix> ? `${Key & string}${Suffix}` : never

type Values<F extends Shapes> = {
  readonly [K in keyof F as undefined extends ValueOf<F[K]> ? never : NameOf<K, F[K]>]: ValueOf<
    F[K]
  >
} & {
  readonly [K in keyof F as undefined extends ValueOf<F[K]> ? NameOf<K, F[K]> : never]?: Exclude<
    ValueOf<F[K]>,
    undefined
  >
}

/**
 * An object with these keys, plus custom ones that start with `x-`. `name` is that of the constant that
 * holds the section, by which `npm run docs` finds the comments.
 */
export function section<F extends Shapes>(name: string, fields: F): Shape<Values<F>> {
  const entries = Object.entries(fields)
  const keys = entries.flatMap(([key, { traits }]) => [key, traits.publishedKey ?? []].flat())
  const readAll: Read<Values<F>> = (field, scope) => {
    const get = field.object(...keys)
    const values = entries.map(([key, { read, traits }]) => {
      const { suffix = '', publishedKey } = traits
      const given = publishedKey === undefined ? get(key) : get(key).orPublished(get(publishedKey))
      return [key + suffix, read(given, scope)]
    })
    return Object.fromEntries(values.filter(([, value]) => value !== undefined))
  }
  return new Shape({ section: { name, fields } }, readAll, { keys })
}

/** An object with up to `max` keys that the author chooses. `checkName` throws for an invalid key. */
export function table<T>(
  max: number,
  shape: Shape<T>,
  checkName?: (name: string, value: Field) => void
): Shape<ReadonlyMap<string, T>> {
  return new Shape(tableSchema(shape.schema), (field, scope) => {
    const entries = field.entries(max).map(([name, value]) => {
      checkName?.(name, value)
      return [name, shape.read(value, scope)] as const
    })
    return new Map(entries)
  })
}

/** A table as a list, in which each entry has its name. */
export function withNames<T>(
  entries: ReadonlyMap<string, T>
): readonly ({ readonly name: string } & T)[] {
  return Array.from(entries, ([name, entry]) => ({ name, ...entry }))
}

function tableSchema(additionalProperties: Schema): Schema {
  return { type: 'object', patternProperties: { '^x-': true }, additionalProperties }
}

/** The JSON Schema for the keys of a table. */
export function keysMatching({ source }: RegExp): Schema {
  return { propertyNames: { pattern: `^x-|${source}` } }
}

/** The JSON Schema for an object that needs exactly one of these keys. */
export function exactlyOne(keys: readonly string[]): Schema {
  return { oneOf: keys.map((key) => ({ required: [key] })) }
}

export function list<T>(maxItems: number, item: Shape<T>): Shape<readonly T[]> {
  const schema = { type: 'array', maxItems, items: item.schema }
  return new Shape(schema, (field, scope) =>
    field.list(maxItems).map((one) => item.read(one, scope))
  )
}

/** A list without duplicates. */
export function set<T extends string | number>(
  maxItems: number,
  item: Shape<T>
): Shape<readonly T[]> {
  const schema = { type: 'array', maxItems, uniqueItems: true, items: item.schema }
  return new Shape(schema, (field, scope) => field.set(maxItems, (one) => item.read(one, scope)))
}

/** Reads a list with `asList`, and anything else with `other`. */
export function listOr<A, B>(asList: Shape<A>, other: Shape<B>): Shape<A | B> {
  const schema = { anyOf: [other.schema, asList.schema] }
  return new Shape<A | B>(schema, (field, scope) =>
    (field.isList ? asList : other).read(field, scope)
  )
}

/** At most `maxLength` bytes, without control characters. */
export function text(maxLength: number, pattern?: RegExp): Shape<string> {
  const schema = { type: 'string', maxLength, pattern: pattern?.source }
  return new Shape(schema, (field) => field.text(maxLength, pattern))
}

export function oneOf<const T extends string | number>(...values: readonly T[]): Shape<T> {
  return new Shape({ enum: values }, (field) => field.oneOf(...values))
}

export function integer(minimum: number, maximum: number): Shape<number> {
  return new Shape({ type: 'integer', minimum, maximum }, (field) =>
    field.integer(minimum, maximum)
  )
}

export function number(minimum: number, maximum: number): Shape<number> {
  return new Shape({ type: 'number', minimum, maximum }, (field) => field.number(minimum, maximum))
}

/** A time in seconds, which is read as milliseconds. */
export function seconds(min: number, max: number): Shape<number, 'Ms'> {
  return new Shape(number(min, max).schema, (field) => field.seconds(min, max), { suffix: 'Ms' })
}

export const boolean: Shape<boolean> = new Shape({ type: 'boolean' }, (field) => field.bool())
export const shortName = text(32, namePattern)

const commandSchema = { allOf: [{ $ref: '#/definitions/command' }] }

/** A command with the placeholders of `start`. */
export const command: Shape<readonly string[]> = new Shape(commandSchema, readStart)

/** A command that has no private port, since it runs without the proxy. */
export const portlessCommand: Shape<readonly string[]> = new Shape(
  commandSchema,
  (field, { isImage }) => readStart(field, { ports: [], isImage })
)

/** A command without placeholders, which may use only files of the release. */
export const hookCommand: Shape<readonly string[]> = new Shape(
  commandSchema,
  (field, { isImage }) => readHook(field, isImage)
)

export const variables: Shape<ReadonlyMap<string, string>> = new Shape(
  { ...tableSchema(text(4_096).schema), ...keysMatching(/^[^=\s]{1,256}$/) },
  (field, { isImage }) => readEnv(field, isImage ? 'image' : 'process')
).or(new Map<string, string>())
