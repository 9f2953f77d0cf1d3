/** App parameters: their schema in `ota.json` and their values in `params.json`. */
import { unreachable } from '../../base/assert.ts'
import { fromText, type Bytes } from '../../base/bytes.ts'
import { Field, namePattern } from './field.ts'
import { parseJson, type Json } from './strict-json.ts'

/** A parameter's type. Bounds are inclusive, and text length is in bytes. */
export type ParamType =
  | { readonly tag: 'boolean' }
  | { readonly tag: 'integer' | 'number'; readonly min: number; readonly max: number }
  | { readonly tag: 'text'; readonly max: number }
  | { readonly tag: 'choice'; readonly of: readonly string[] }
  | { readonly tag: 'list'; readonly of: ParamType; readonly most: number }

export type ParamValue = boolean | number | string | readonly ParamValue[]
export type ParamValues = ReadonlyMap<string, ParamValue>

/** What a change restarts: nothing, the whole app, or parts that the app restarts itself. */
export type Restart = 'nothing' | 'all' | readonly string[]

export interface Param {
  readonly type: ParamType
  /** The default value. If null, each release must set one. */
  readonly initial: ParamValue | null
  readonly restart: Restart
}

/** The parameters an app takes, by name. */
export type Params = ReadonlyMap<string, Param>

const paramsMax = 64
export const entriesMax = 256
export const textBytesMax = 1_024
export const paramNamePattern = /^[A-Za-z][A-Za-z0-9_.-]{0,63}$/
const keys = ['type', 'min', 'max', 'of', 'most', 'default', 'restart'] as const
type Key = (typeof keys)[number]

/** The constraint keys allowed for each type. */
const bounds: Readonly<Record<ParamType['tag'], readonly Key[]>> = {
  boolean: [],
  integer: ['min', 'max'],
  number: ['min', 'max'],
  text: ['max'],
  choice: ['of'],
  list: ['of', 'most']
}

/** Reads the `params` schema of `ota.json`. */
export function readParams(field: Field): Params {
  // Earlier versions accepted these strings and ignored them.
  if (field.isText) {
    field.oneOf('restart', 'live')
    return new Map()
  }
  const params = new Map<string, Param>()
  for (const [name, item] of field.entries(paramsMax)) {
    if (!paramNamePattern.test(name))
      item.fail(`invalid parameter name: need ${paramNamePattern.source}`)
    const get = item.object(...keys)
    const type = readType(get)
    params.set(name, {
      type,
      initial: get('default').or(null, (value) => readValue(value, type)),
      restart: get('restart').or('all', readRestart)
    })
  }
  return params
}

/**
 * Validates `params.json` against the schema and fills in defaults. A release without the file has
 * only defaults. Throws `BAD_TREE` with the path of the first invalid value.
 */
export function decodeParams(bytes: Bytes | null, params: Params): ParamValues {
  const values = bytes === null ? new Map<string, Json>() : parseJson(bytes, 'params.json')
  return readValues(new Field(values, '', 'params.json'), params)
}

/** Encodes the file that the app reads, with one parameter per line. */
export function encodeParams(values: ParamValues): Bytes {
  const lines = [...values].map(([name, value]) => `  "${name}": ${JSON.stringify(value)}`)
  return fromText(lines.length === 0 ? '{}\n' : `{\n${lines.join(',\n')}\n}\n`)
}

/** The names of added, removed and changed parameters. */
export function changedParams(from: ParamValues, to: ParamValues): readonly string[] {
  const names = new Set([...from.keys(), ...to.keys()])
  return [...names].filter((name) => showParam(from.get(name)) !== showParam(to.get(name)))
}

/** Formats a value for display. */
export function showParam(value: ParamValue | undefined): string {
  return value === undefined ? 'none' : JSON.stringify(value)
}

/** The broadest restart that any of the changed parameters requires. */
export function restartFor(params: Params, changed: readonly string[]): Restart {
  const parts = new Set<string>()
  for (const name of changed) {
    const restart = params.get(name)?.restart ?? 'all'
    if (restart === 'all') return 'all'
    if (restart !== 'nothing') for (const part of restart) parts.add(part)
  }
  return parts.size === 0 ? 'nothing' : [...parts]
}

function readValues(field: Field, params: Params): ParamValues {
  const get = field.object(...params.keys())
  const values = new Map<string, ParamValue>()
  for (const [name, { type, initial }] of params) {
    values.set(
      name,
      get(name).or(initial, (value) => readValue(value, type)) ??
        get(name).fail('is missing, and ota.json gives it no default')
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
      return field.list(type.most).map((item) => readValue(item, type.of))
    default:
      return unreachable(type)
  }
}

function readType(get: (key: Key) => Field, isInList = false): ParamType {
  const tag = get('type').oneOf('boolean', 'integer', 'number', 'text', 'choice', 'list')
  for (const key of ['min', 'max', 'of', 'most'] as const) {
    if (!bounds[tag].includes(key))
      get(key).or(null, (item) => item.fail(`is not valid for type ${tag}`))
  }
  switch (tag) {
    case 'boolean':
      return { tag }
    case 'integer':
    case 'number': {
      const limit = tag === 'integer' ? Number.MAX_SAFE_INTEGER : Number.MAX_VALUE
      const read = (item: Field): number =>
        tag === 'integer' ? item.integer(-limit, limit) : item.number(-limit, limit)
      const [min, max] = [get('min').or(-limit, read), get('max').or(limit, read)]
      if (min > max) get('min').fail(`${min} is above max, ${max}`)
      return { tag, min, max }
    }
    case 'text':
      return { tag, max: get('max').or(textBytesMax, (item) => item.integer(0, textBytesMax)) }
    case 'choice':
      return { tag, of: readChoices(get('of')) }
    case 'list': {
      if (isInList) get('type').fail('lists cannot be nested')
      const of = readType(get('of').object(...keys), true)
      return { tag, of, most: get('most').or(entriesMax, (item) => item.integer(0, entriesMax)) }
    }
    default:
      return unreachable(tag)
  }
}

function readChoices(field: Field): readonly string[] {
  const choices = field.set(64, (item) => item.text(64))
  return choices.length === 0 ? field.fail('must list at least one choice') : choices
}

function readRestart(field: Field): Restart {
  if (field.isText) return field.oneOf('nothing', 'all')
  return field.set(16, (item) => item.text(32, namePattern))
}
