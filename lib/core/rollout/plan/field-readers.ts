/**
 * The building blocks with which the fields of a plan file are declared. One declaration gives a field its
 * reader, type, default and JSON Schema. Readers throw `POLICY_INVALID` with the field's path.
 */
import type { Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { durationMs, sharePpm } from '../../base/parse.ts'
import { showHidden } from '../../base/user-text.ts'
import type { OrderBound, Policy } from '../../records/authority/policy.ts'
import type { Schema } from '../../records/ota-json/shape.ts'

/** Resolves a label or id. Throws `USAGE` if there is no such release. */
export type FindRelease = (reference: string) => { readonly id: Bytes; readonly order: OrderBound }

/** Parses a time to unix ms, using the caller's clock and zone. Returns null if invalid. */
export type TimeParser = (text: string) => number | null

export interface PlanContext {
  readonly find: FindRelease
  readonly parseTime: TimeParser
  /** Collects the changes that the file makes to its preset, which is known only once the file is read. */
  readonly changes: ((preset: Policy) => Policy)[]
}

type Read<T> = (value: unknown, path: string, context: PlanContext) => T
type Group = Exclude<keyof Policy, 'ext'>

/** The form of one value. `Missing` is `never` once the field has a default. */
export class PlanField<T, Missing = undefined> {
  /** `npm run docs` turns the keys `section`, `unit`, `sets`, `fallback` and `unsupported` into standard ones. */
  readonly schema: Schema
  readonly read: Read<T>
  readonly ifMissing: Read<T | Missing> | undefined

  constructor(schema: Schema, read: Read<T>, ifMissing?: Read<T | Missing>) {
    this.schema = schema
    this.read = read
    this.ifMissing = ifMissing
  }

  /** The result for a missing value. The manual shows it as the default. */
  or(fallback: T): PlanField<T, never> {
    return new PlanField<T, never>({ fallback, ...this.schema }, this.read, () => fallback)
  }

  /** A missing or null section is read as an empty one, so that all its defaults apply. */
  orEmpty(): PlanField<T, never> {
    const read: Read<T> = (value, path, context) => this.read(value ?? {}, path, context)
    return new PlanField<T, never>(this.schema, read, read)
  }

  /** Also accepts null. */
  nullable(): PlanField<T | null, never> {
    const read: Read<T | null> = (value, ...rest) =>
      value === null ? null : this.read(value, ...rest)
    return new PlanField<T | null, never>(this.schema, read, () => null)
  }

  /** Checks or converts the value further. */
  map<U>(convert: (value: T, path: string, context: PlanContext) => U): PlanField<U> {
    return new PlanField(this.schema, (value, path, context) =>
      convert(this.read(value, path, context), path, context)
    )
  }

  /** Adds keywords to the JSON Schema. */
  with(keywords: Schema): PlanField<T, Missing> {
    return new PlanField({ ...this.schema, ...keywords }, this.read, this.ifMissing)
  }

  /** The value replaces this one of the preset's policy, which is therefore its default. */
  sets<G extends Group, K extends keyof Policy[G]>(
    group: G,
    key: K & (T extends Policy[G][K] ? unknown : never)
  ): PlanField<T> {
    return this.map((value, _, { changes }) => {
      changes.push((preset) => ({ ...preset, [group]: { ...preset[group], [key]: value } }))
      return value
    }).with({ sets: [group, key] })
  }

  /** Accepts only the value that the preset has, and otherwise fails with `reason`. */
  fixedAt(valueOf: (preset: Policy) => unknown, reason: string): PlanField<T> {
    return this.map((value, path, { changes }) => {
      changes.push((preset) => (valueOf(preset) === value ? preset : rejectField(path, reason)))
      return value
    })
  }
}

type Values<F> = {
  readonly [K in keyof F]: F[K] extends PlanField<infer T, infer Missing> ? T | Missing : never
}

/**
 * An object with only these keys. `name` is that of the constant that holds the section, by which
 * `npm run docs` finds the comments that describe its fields.
 */
export function section<F extends Readonly<Record<string, PlanField<unknown, unknown>>>>(
  name: string,
  fields: F
): PlanField<Values<F>> {
  return new PlanField({ section: { name, fields } }, (value, path, context) => {
    const given = readObject(value, path)
    const at = (key: string): string => (path === '' ? key : `${path}.${key}`)
    const values = Object.entries(fields).map(([key, { read, ifMissing }]) => {
      const one = given.get(key)
      return [key, (one === undefined ? ifMissing : read)?.(one, at(key), context)]
    })
    for (const key of given.keys())
      if (!Object.hasOwn(fields, key)) rejectField(at(key), 'unknown field')
    return Object.fromEntries(values)
  })
}

/** An object whose keys the author chooses. */
export function table<T>(item: PlanField<T>): PlanField<ReadonlyMap<string, T>> {
  return new PlanField(
    { type: 'object', additionalProperties: item.schema },
    (value, path, context) =>
      new Map(
        [...readObject(value, path)].map(([key, one]) => [
          key,
          item.read(one, `${path}.${key}`, context)
        ])
      )
  )
}

function readObject(value: unknown, path: string): ReadonlyMap<string, unknown> {
  const isObject = typeof value === 'object' && value !== null && !Array.isArray(value)
  return isObject ? new Map(Object.entries(value)) : rejectValue(value, path, 'an object')
}

export function listOf<T>(item: PlanField<T>, maxItems?: number): PlanField<readonly T[]> {
  return new PlanField({ type: 'array', maxItems, items: item.schema }, (value, path, context) => {
    if (!Array.isArray(value)) return rejectValue(value, path, 'a list')
    if (value.length > (maxItems ?? Infinity))
      rejectField(path, `at most ${maxItems}, have ${value.length}`)
    return value.map((one, index) => item.read(one, `${path}[${index}]`, context))
  })
}

/** The schema of a type that the manual explains once. */
export const namedType = (unit: string): Schema => ({
  allOf: [{ $ref: `#/definitions/${unit}` }],
  unit
})

export const duration = new PlanField(namedType('duration'), readDuration)
export const share = new PlanField(namedType('share'), readShare)
export const count = new PlanField({ type: 'integer' }, readCount)

/** A number from 0 to 1, read as parts per million. */
export const fraction = new PlanField({ type: 'number', unit: 'fraction' }, (value, path) => {
  const ppm = typeof value === 'number' ? Math.round(value * 1_000_000) : Number.NaN
  return ppm >= 0 && ppm <= 1_000_000 ? ppm : rejectValue(value, path, 'a number between 0 and 1')
})

/** A number that is read as thousandths. */
export const factor = new PlanField({ type: 'number', unit: 'factor' }, (value, path) => {
  const parts = typeof value === 'number' ? Math.round(value * 1_000) : Number.NaN
  return parts >= 0 && parts <= 1_000_000
    ? parts
    : rejectValue(value, path, 'a number from 0 to 1000')
})

export const flag = new PlanField({ type: 'boolean' }, (value, path) =>
  typeof value === 'boolean' ? value : rejectValue(value, path, 'true or false')
)

export const text = new PlanField({ type: 'string' }, (value, path) =>
  typeof value === 'string' ? value.normalize('NFC') : rejectValue(value, path, 'text')
)

export function oneOf<const T extends string>(...choices: readonly T[]): PlanField<T> {
  return new PlanField(
    { enum: choices },
    (value, path) =>
      choices.find((choice) => choice === value) ??
      rejectValue(value, path, `one of ${choices.join(', ')}`)
  )
}

/** A key that people may expect, and that is always refused with `reason`. */
export function refused(reason: string): PlanField<never> {
  return new PlanField({}, (_, path) => rejectField(path, reason))
}

/** Reads a duration such as `90s`, `10m`, `6h` or `14d`, in ms. */
export function readDuration(value: unknown, path: string): number {
  const ms = typeof value === 'string' ? durationMs(value) : null
  return ms ?? rejectValue(value, path, 'a duration like "10m"')
}

/** A share in ppm: a number 0–100, or text like "0.1%". 0.1 alone could be meant as 10 %. */
export function readShare(value: unknown, path: string): number {
  const ppm = sharePpm(value)
  if (typeof ppm === 'number') return ppm
  if (ppm === 'malformed') return rejectValue(value, path, 'a percentage such as 5 or "0.1%"')
  const percent = Number.parseFloat(String(value))
  if (ppm === 'out-of-range') return rejectField(path, `${percent} is not between 0 and 100 %`)
  return rejectField(path, `${percent} is ambiguous, write "${percent}%" or ${percent * 100}`)
}

export function readCount(value: unknown, path: string): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value
  return rejectValue(value, path, 'a whole number')
}

/** Rejects a value, showing what was expected and what was found. */
export function rejectValue(value: unknown, path: string, expected: string): never {
  const actual = showHidden(JSON.stringify(value) ?? 'nothing').slice(0, 64)
  return rejectField(path, `must be ${expected}, not ${actual}`)
}

/** Throws `POLICY_INVALID` for the field at `path`. */
export function rejectField(path: string, reason: string): never {
  throw new OtaError('POLICY_INVALID', `policy ${path === '' ? 'file' : path}: ${reason}`, {
    facts: { path }
  })
}
