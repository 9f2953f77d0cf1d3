import { fromText, type Bytes } from '../../base/bytes.ts'
import { Field, namePattern } from './field.ts'
import { parseJson, type Json } from './json.ts'
import type {
  OtaJson,
  Param,
  Params,
  ParamType,
  ParamValue,
  ParamValues,
  Restart
} from './types.ts'

const paramsMost = 64
const entriesMost = 256
const textBytesMax = 1_024
const nameOfParam = /^[A-Za-z][A-Za-z0-9_.-]{0,63}$/
const keys = ['type', 'min', 'max', 'of', 'most', 'default', 'restart'] as const
type Key = (typeof keys)[number]

/** Which keys say more about a type; any other is a slip. */
const bounds: Readonly<Record<ParamType['tag'], readonly Key[]>> = {
  boolean: [],
  integer: ['min', 'max'],
  number: ['min', 'max'],
  text: ['max'],
  choice: ['of'],
  list: ['of', 'most']
}

/** `params` of `ota.json`: every parameter by its name. */
export function readParams(field: Field): Params {
  // What earlier versions took and gave no effect.
  if (field.isText) {
    field.oneOf('restart', 'live')
    return new Map()
  }
  const params = new Map<string, Param>()
  for (const [name, one] of field.entries(paramsMost)) {
    if (!nameOfParam.test(name)) one.fail(`no name of a parameter: need ${nameOfParam.source}`)
    const at = one.object(...keys)
    const type = readType(at)
    params.set(name, {
      type,
      initial: at('default').or(null, (value) => readValue(value, type)),
      restart: at('restart').or('all', readRestart)
    })
  }
  return params
}

/**
 * Values of a release's `params.json` by its own schema, defaults filled in. Throws `BAD_TREE` with
 * the path of the first value that does not fit.
 */
export function decodeParams(bytes: Bytes, params: Params): ParamValues {
  return readValues(new Field(parseJson(bytes, 'params.json'), '', 'params.json'), params)
}

/**
 * Values that stay in force under another release that names none: those it still knows, and
 * defaults for the rest. `bytes` were written by `encodeParams`. Throws as `decodeParams`.
 */
export function keepParams(bytes: Bytes | null, params: Params): ParamValues {
  const held = bytes === null ? null : parseJson(bytes, 'params.json')
  const before = held instanceof Map ? [...held] : []
  const known = new Map<string, Json>(before.filter(([name]) => params.has(name)))
  return readValues(new Field(known, '', 'params.json'), params)
}

/** As the app reads them: one object, one parameter a line. */
export function encodeParams(values: ParamValues): Bytes {
  const lines = [...values].map(([name, value]) => `  "${name}": ${JSON.stringify(value)}`)
  return fromText(lines.length === 0 ? '{}\n' : `{\n${lines.join(',\n')}\n}\n`)
}

/** Names of the parameters whose values differ, those that only one side has included. */
export function changedParams(from: ParamValues, to: ParamValues): readonly string[] {
  const names = new Set([...from.keys(), ...to.keys()])
  return [...names].filter((name) => showParam(from.get(name)) !== showParam(to.get(name)))
}

/** One value for people; `none` where there is none. */
export function showParam(value: ParamValue | undefined): string {
  return value === undefined ? 'none' : JSON.stringify(value)
}

/** What must start anew when these parameters change: the most that any of them asks for. */
export function restartFor(params: Params, changed: readonly string[]): Restart {
  const parts = new Set<string>()
  for (const name of changed) {
    const restart = params.get(name)?.restart ?? 'all'
    if (restart === 'all') return 'all'
    if (restart !== 'nothing') for (const part of restart) parts.add(part)
  }
  return parts.size === 0 ? 'nothing' : [...parts]
}

/** Whether two releases say the same of their program, whatever their labels say. */
export function sameProgram(one: OtaJson, other: OtaJson): boolean {
  const [a, b] = [one, other].map((ota) =>
    JSON.stringify({ ...ota, version: '' }, (_, value: unknown) =>
      value instanceof Map ? [...value] : value
    )
  )
  return a === b
}

function readValues(field: Field, params: Params): ParamValues {
  const at = field.object(...params.keys())
  const values = new Map<string, ParamValue>()
  for (const [name, { type, initial }] of params) {
    values.set(
      name,
      at(name).or(initial, (value) => readValue(value, type)) ??
        at(name).fail('is missing, and ota.json gives it no default')
    )
  }
  return values
}

function readValue(field: Field, type: ParamType): ParamValue {
  switch (type.tag) {
    case 'boolean':
      return field.bool()
    case 'integer':
      return field.integer(type.min, type.max)
    case 'number':
      return field.number(type.min, type.max)
    case 'text':
      return field.text(type.max)
    case 'choice':
      return field.oneOf(...type.of)
    case 'list':
      return field.list(type.most).map((one) => readValue(one, type.of))
    default:
      return type satisfies never
  }
}

function readType(at: (key: Key) => Field, isInList = false): ParamType {
  const tag = at('type').oneOf('boolean', 'integer', 'number', 'text', 'choice', 'list')
  for (const key of ['min', 'max', 'of', 'most'] as const) {
    if (!bounds[tag].includes(key)) at(key).or(null, (one) => one.fail(`does not go with ${tag}`))
  }
  switch (tag) {
    case 'boolean':
      return { tag }
    case 'integer':
    case 'number': {
      const most = tag === 'integer' ? Number.MAX_SAFE_INTEGER : Number.MAX_VALUE
      const read = (one: Field): number =>
        tag === 'integer' ? one.integer(-most, most) : one.number(-most, most)
      const [min, max] = [at('min').or(-most, read), at('max').or(most, read)]
      if (min > max) at('min').fail(`${min} is above max, ${max}`)
      return { tag, min, max }
    }
    case 'text':
      return { tag, max: at('max').or(textBytesMax, (one) => one.integer(0, textBytesMax)) }
    case 'choice':
      return { tag, of: readChoices(at('of')) }
    case 'list': {
      if (isInList) at('type').fail('a list holds no lists')
      const of = readType(at('of').object(...keys), true)
      return { tag, of, most: at('most').or(entriesMost, (one) => one.integer(0, entriesMost)) }
    }
    default:
      return tag satisfies never
  }
}

function readChoices(field: Field): readonly string[] {
  const words = field.set(64, (one) => one.text(64))
  return words.length === 0 ? field.fail('names no choice') : words
}

function readRestart(field: Field): Restart {
  if (field.isText) return field.oneOf('nothing', 'all')
  return field.set(16, (one) => one.text(32, namePattern))
}
