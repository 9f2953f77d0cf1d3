/** Typed readers for policy file fields. They throw `POLICY_INVALID` with the field's path. */
import { OtaError } from '../../base/errors.ts'
import { durationMs, sharePpm } from '../../base/parse.ts'
import { showHidden } from '../../base/user-text.ts'

/** An object in a policy file. It tracks which keys were read, so `end` can reject the rest. */
export class Section {
  readonly #values: ReadonlyMap<string, unknown>
  readonly #unread: Set<string>
  readonly path: string

  constructor(value: unknown, path: string) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      rejectValue(value, path, 'an object')
    }
    this.#values = new Map(Object.entries(value))
    this.#unread = new Set(this.#values.keys())
    this.path = path
  }

  /** The raw value, or undefined when the file does not have it. */
  take(key: string): unknown {
    this.#unread.delete(key)
    return this.#values.get(key)
  }

  at(key: string): string {
    return this.path === '' ? key : `${this.path}.${key}`
  }

  /** Reads a value with `read`, or takes the default when it is absent. */
  get<T>(key: string, fallback: T, read: (value: unknown, path: string) => T): T {
    const value = this.take(key)
    return value === undefined ? fallback : read(value, this.at(key))
  }

  section(key: string): Section {
    return new Section(this.take(key) ?? {}, this.at(key))
  }

  /** Rejects unknown keys. */
  end(): void {
    for (const key of this.#unread) rejectField(this.at(key), 'unknown field')
  }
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

/** A fraction 0..1 in ppm, for the error bounds of the gate. */
export function readFraction(value: unknown, path: string): number {
  const ppm = typeof value === 'number' ? Math.round(value * 1_000_000) : Number.NaN
  if (!(ppm >= 0 && ppm <= 1_000_000)) return rejectValue(value, path, 'a number between 0 and 1')
  return ppm
}

/** A factor in thousandths. */
export function readFactor(value: unknown, path: string): number {
  const factor = typeof value === 'number' ? Math.round(value * 1_000) : Number.NaN
  if (!(factor >= 0 && factor <= 1_000_000))
    return rejectValue(value, path, 'a number from 0 to 1000')
  return factor
}

export function readCount(value: unknown, path: string): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value
  return rejectValue(value, path, 'a whole number')
}

export function readFlag(value: unknown, path: string): boolean {
  return typeof value === 'boolean' ? value : rejectValue(value, path, 'true or false')
}

export function readText(value: unknown, path: string): string {
  return typeof value === 'string' ? value.normalize('NFC') : rejectValue(value, path, 'text')
}

export function oneOf<T extends string>(
  choices: readonly T[]
): (value: unknown, path: string) => T {
  return (value, path) =>
    choices.find((choice) => choice === value) ??
    rejectValue(value, path, `one of ${choices.join(', ')}`)
}

export function readOptional(value: unknown, path: string): string | null {
  return value === null ? null : readText(value, path)
}

export function readList(value: unknown, path: string): readonly unknown[] {
  return Array.isArray(value) ? value : rejectValue(value, path, 'a list')
}

/** A reader for a list of at most `max` objects. */
export function listOf<T>(max: number, read: (entry: Section) => T) {
  return (value: unknown, path: string): readonly T[] => {
    const list = readList(value, path)
    if (list.length > max) rejectField(path, `at most ${max}, have ${list.length}`)
    return list.map((entry, i) => read(new Section(entry, `${path}[${i}]`)))
  }
}

/** A reader for a field that accepts only `value`. Other values are rejected with `hint`. */
export function fixedValue<T>(
  value: T,
  read: (value: unknown, path: string) => T,
  hint: string
): (value: unknown, path: string) => T {
  return (actual, path) => (read(actual, path) === value ? value : rejectField(path, hint))
}

/** Rejects field names known from other tools, each with a hint at the equivalent. */
export function rejectKeys(section: Section, names: Readonly<Record<string, string>>): void {
  for (const [key, hint] of Object.entries(names)) {
    section.get(key, null, (_, path) => rejectField(path, hint))
  }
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

/** The error text for a setting that belongs in `ota.json`. */
export const belongsInOtaJson = (name: string): string =>
  `is an app setting: set \`${name}\` in ota.json`
