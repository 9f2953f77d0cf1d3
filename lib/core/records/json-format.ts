/** Combinators that describe a JSON file once, to get its type, its validation and its serializer. */

import * as v from 'valibot'
import { fromHex, toHex } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'

/**
 * How a value is stored as unsigned JSON. The strings in a format are the names on disk and must
 * never change; internal names can. Older versions read these files too, so a new field must be
 * `optional` or have a default.
 */
export interface Format<T> {
  readonly schema: v.GenericSchema<unknown, T>
  readonly toJson: (value: T) => unknown
}

/** The type that a format reads and writes. */
export type Infer<F> = F extends Format<infer T> ? T : never

/** For every property of `T`, its stored name and format. */
type Fields<T> = { readonly [K in keyof T]-?: readonly [string, Format<T[K]>] }

/** A value that is stored as it is. */
function plain<T>(schema: v.GenericSchema<unknown, T>): Format<T> {
  return { schema, toJson: (value) => value }
}

export const string = plain(v.string())
export const number = plain(v.number())
export const boolean = plain(v.boolean())
/** Any JSON value, which its reader validates. */
export const opaque = plain(v.unknown())
export const count = plain(v.pipe(v.number(), v.safeInteger(), v.minValue(0)))

export function matching(pattern: RegExp): Format<string> {
  return plain(v.pipe(v.string(), v.regex(pattern)))
}

/** 32 bytes in z-base-32, whose last character carries one bit. Safe as a file name. */
export const id = matching(/^[a-km-uw-z13-9]{51}[yo]$/)

/** A union of values that are stored as they are. */
export function either<A extends Plain, B extends Plain>(
  a: Format<A>,
  b: Format<B>
): Format<A | B> {
  return plain<A | B>(v.union([a.schema, b.schema]))
}

type Plain = string | number | readonly string[]

export function oneOf<const T extends readonly (string | number | boolean)[]>(
  ...values: T
): Format<T[number]> {
  return plain<T[number]>(v.union(values.map((value) => v.literal(value))))
}

/** One of the keys of `names`, stored as its value. */
export function renamed<T extends string>(names: Readonly<Record<T, string>>): Format<T> {
  const cases = (Object.keys(names) as T[]).map((name) =>
    v.pipe(
      v.literal(names[name]),
      v.transform(() => name)
    )
  )
  return { schema: v.union(cases), toJson: (value) => names[value] }
}

export function nullable<T>({ schema, toJson }: Format<T>): Format<T | null> {
  return { schema: v.nullable(schema), toJson: (value) => (value === null ? null : toJson(value)) }
}

export function optional<T>({ schema, toJson }: Format<T>): Format<T | undefined> {
  return {
    schema: v.optional(schema),
    toJson: (value) => (value === undefined ? undefined : toJson(value))
  }
}

/** A field that earlier versions did not write. */
export function withDefault<T>({ schema, toJson }: Format<T>, value: NoInfer<T>): Format<T> {
  return { schema: v.optional(schema, () => toJson(value)), toJson }
}

export function array<T>({ schema, toJson }: Format<T>): Format<readonly T[]> {
  return { schema: v.array(schema), toJson: (values) => values.map(toJson) }
}

export function tuple<T extends unknown[]>(...items: { [I in keyof T]: Format<T[I]> }): Format<T> {
  return {
    // Item `I` yields `T[I]`, which `map` cannot express.
    schema: v.tuple(items.map(({ schema }) => schema)) as unknown as Format<T>['schema'],
    toJson: (values) => items.map(({ toJson }, index) => toJson(values[index]))
  }
}

const anyObject = v.custom<Record<string, unknown>>(
  (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
  'expected an object'
)

/** Validated as a map, because `v.record` drops keys such as "constructor". */
export function record<T>({ schema, toJson }: Format<T>): Format<Readonly<Record<string, T>>> {
  return {
    schema: v.pipe(
      anyObject,
      v.transform((stored) => new Map(Object.entries(stored))),
      v.map(v.string(), schema),
      v.transform((entries) => Object.fromEntries(entries))
    ),
    toJson: (values) => Object.fromEntries(Object.entries(values).map(([k, x]) => [k, toJson(x)]))
  }
}

/** Unknown stored fields are ignored. `header` holds constant fields, such as a format version. */
export function object<T extends object>(
  fields: Fields<T>,
  header: Readonly<Record<string, string | number>> = {}
): Format<T> {
  // `Fields<T>` has checked each property against its format, which makes both casts safe.
  const all = Object.entries(fields) as [keyof T, readonly [string, Format<unknown>]][]
  const entries: Record<string, v.GenericSchema> = {}
  for (const [name, value] of Object.entries(header)) entries[name] = v.literal(value)
  for (const [, [name, { schema }]] of all) entries[name] = schema
  const fromJson = (stored: Record<string, unknown>): T => {
    const present = all.filter(([, [name]]) => stored[name] !== undefined)
    return Object.fromEntries(present.map(([key, [name]]) => [key, stored[name]])) as T
  }
  return {
    schema: v.pipe(anyObject, v.object(entries), v.transform(fromJson)),
    toJson: (value) => ({
      ...header,
      ...Object.fromEntries(all.map(([key, [name, { toJson }]]) => [name, toJson(value[key])]))
    })
  }
}

/** One object whose fields are divided among several formats. The caller must cover all of `T`. */
export function merged<T extends object>(
  parts: readonly (Pick<Format<unknown>, 'schema'> & Pick<Format<T>, 'toJson'>)[]
): Format<T> {
  return {
    schema: v.intersect(parts.map(({ schema }) => schema)) as Format<T>['schema'],
    toJson: (value): unknown => Object.assign({}, ...parts.map(({ toJson }) => toJson(value)))
  }
}

/** Like `record`, for a `Map`. */
export function map<T>(value: Format<T>): Format<ReadonlyMap<string, T>> {
  return converted(
    record(value),
    (stored): ReadonlyMap<string, T> => new Map(Object.entries(stored)),
    (entries) => Object.fromEntries(entries)
  )
}

/** A field that is null if it was not written. */
export function orNull<T>(format: Format<T>): Format<T | null> {
  return withDefault(nullable(format), null)
}

/** A union of objects, with one format for each value of the property `key`. */
export function variant<T extends Record<K, string>, K extends keyof T>(
  key: K,
  cases: { readonly [Case in T as Case[K]]: Format<Case> }
): Format<T> {
  // A value is only ever given to the format of its own case.
  const formats = cases as unknown as Record<T[K], Format<T>>
  return {
    schema: v.union(Object.values<Format<T>>(formats).map(({ schema }) => schema)),
    toJson: (value) => formats[value[key]].toJson(value)
  }
}

/** The formats of an object's fields, by their stored names. */
type Shape = Readonly<Record<string, Pick<Format<unknown>, 'schema'> & { readonly name?: string }>>
type OptionalKeys<S> = { [K in keyof S]: undefined extends Infer<S[K]> ? K : never }[keyof S]
type Struct<S> = { readonly [K in keyof Omit<S, OptionalKeys<S>>]: Infer<S[K]> } & {
  readonly [K in OptionalKeys<S>]?: Exclude<Infer<S[K]>, undefined>
}

/** A field of a `struct` whose stored name differs from that of its property. */
export function storedAs<T>(name: string, format: Format<T>): Format<T> {
  return Object.assign({ name }, format)
}

/** Like `object`, for a type that is inferred. Its properties are stored names and cannot change. */
export function struct<S extends Shape>(
  shape: S,
  header: Readonly<Record<string, string | number>> = {}
): Format<Struct<S>> {
  const fields = Object.entries(shape).map(([key, one]) => [key, [one.name ?? key, one]])
  return object(Object.fromEntries(fields) as Fields<Struct<S>>, header)
}

/** Like `variant`, for a type that is inferred. Each case gets its name as the property `key`. */
export function tagged<K extends string, C extends Readonly<Record<string, Shape>>>(
  key: K,
  cases: C
): Format<{ [Tag in keyof C]: Readonly<Record<K, Tag>> & Struct<C[Tag]> }[keyof C]> {
  const formats = Object.entries(cases).map(([tag, shape]) => [
    tag,
    struct({ [key]: oneOf(tag), ...shape })
  ])
  // The return type describes what the loop above builds.
  return variant<Record<string, string>, string>(key, Object.fromEntries(formats)) as never
}

/** A value whose stored form has another type. */
export function converted<S, T>(
  { schema, toJson }: Format<S>,
  read: (stored: S) => T,
  write: (value: T) => NoInfer<S>
): Format<T> {
  return { schema: v.pipe(schema, v.transform(read)), toJson: (value) => toJson(write(value)) }
}

export const hex = converted(matching(/^(?:[0-9a-f]{2})*$/), fromHex, toHex)

export function stringify<T>(format: Format<T>, value: NoInfer<T>): string {
  return JSON.stringify(format.toJson(value))
}

/** Validates a value that is already parsed. Returns null at the first mismatch. */
export function validate<T>({ schema }: Format<T>, value: unknown): T | null {
  const result = v.safeParse(schema, value, { abortEarly: true })
  return result.success ? result.output : null
}

/** Returns what `onInvalid` returns if the text is not JSON or does not match the format. */
export function parseOr<T, U>(
  format: Format<T>,
  text: string,
  onInvalid: (problem: string) => U
): T | U {
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), format.schema), text)
  if (result.success) return result.output
  // The value stays out of the message: it may be a secret from the app's environment.
  const path = v.getDotPath(result.issues[0])
  return onInvalid(path === null ? 'unexpected content' : `field "${path}" is missing or invalid`)
}

/** Throws `JOURNAL_DAMAGED`, naming `subject` and the first invalid field. */
export function parse<T>(format: Format<T>, text: string, subject: string, hint?: string): T {
  return parseOr(format, text, (problem): never => {
    throw new OtaError('JOURNAL_DAMAGED', `cannot read ${subject}: ${problem}`, {
      hint: hint ?? 'run the version that wrote it, or restore it from a backup'
    })
  })
}

const versioned = object<{ readonly version: number }>({ version: ['v', number] })

/** Throws `JOURNAL_NEWER` if the field `v` names a format after version 1. */
export function rejectNewer(text: string, subject: string): void {
  const { version } = parseOr(versioned, text, () => ({ version: 1 }))
  if (version <= 1) return
  throw new OtaError('JOURNAL_NEWER', `${subject} has another format: ${version} instead of 1`)
}
