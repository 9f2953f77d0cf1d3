/** Generates the reference pages and schemas from the definitions in the source. Run it with `npm run docs`. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, relative } from 'node:path'
import { EXIT } from '../lib/core/base/error-codes.ts'
import * as limits from '../lib/core/base/limits.ts'
import { GIB, HOUR, KIB, MIB, MINUTE, SECOND } from '../lib/core/base/units.ts'
import { compilePlan, presets, type Preset } from '../lib/core/rollout/plan/presets.ts'
import { readEnv } from '../lib/host/config/layers.ts'
import { schema as configSchema } from '../lib/host/config/schema.ts'
import { duration, size } from '../lib/host/config/value-schemas.ts'
import { commandReference } from './command-reference.ts'
import { jsonReference } from './json-reference/page.ts'
import { block, code, described, table, type Row } from './markdown.ts'
import { commentsIn, generateSchemas, presetMeanings, type ConfigKey } from './schemas.ts'
import { blamePage } from './blame-page.ts'

const count = (value: number): string => (value < 1 ? `${value}` : value.toLocaleString('en'))
const unique = (texts: Row): Row => [...new Set(texts)].filter((text) => text !== '')

/** Writes a number in the largest unit that divides it. */
function inUnits(value: number, units: Readonly<Record<string, number>>): string {
  const [unit, factor] = Object.entries(units).find(([, one]) => value % one === 0) ?? ['', 1]
  return `${count(value / factor)} ${unit}`
}

function exitCodes(path: string): Row {
  const comments = commentsIn(readFileSync(path, 'utf8'))
  const rows = Object.entries(EXIT).map(([name, exit]) => [
    code(name),
    `${exit}`,
    described(name, comments.get(`EXIT.${name}`))
  ])
  return [described('EXIT', comments.get('EXIT')), table(['Code', 'Exit', 'Meaning'], rows)]
}

/** A line comment that stands alone is the heading of the limits after it. */
function inputLimits(path: string): Row {
  const [, ...parts] = readFileSync(path, 'utf8').split(/^\/\/ (.*)\n\n/m)
  const values = new Map<string, number>(Object.entries(limits))
  const bytes = { GiB: GIB, MiB: MIB, KiB: KIB, bytes: 1 }
  return parts.map((part, index) => {
    if (index % 2 === 0) return `## ${part}`
    const rows = [...commentsIn(part)].map(([name, comment]) => {
      const value = values.get(name) ?? Number.NaN
      return [described(name, comment), /Bytes/.test(name) ? inUnits(value, bytes) : count(value)]
    })
    return table(['What', 'Limit'], rows)
  })
}

function configValue(key: ConfigKey | string | number): string {
  if (typeof key !== 'object') return code(`${key}`)
  if (key.wrapped !== undefined) return configValue(key.wrapped)
  if (key === duration || key === size) return key === size ? 'size' : 'duration'
  const names: Readonly<Record<string, string>> = { array: 'list', record: 'table', string: 'text' }
  if (key.literal !== undefined) return code(key.literal)
  return key.options?.map(configValue).join(', ') ?? names[key.type] ?? key.type
}

function configuration(path: string): Row {
  const comments = commentsIn(readFileSync(path, 'utf8'))
  const comment = (name: string): string => described(name, comments.get(name))
  const section = (name: string, entries: Readonly<Record<string, ConfigKey>>): string => {
    const prefix = name === 'schema' ? '' : `${name}.`
    const keys = Object.entries(entries).filter(([, key]) => key.wrapped?.entries === undefined)
    const rows = keys.map(([key, spec]) => {
      const variable = `OTA_NODE_${(prefix + key).replace('.', '_').toUpperCase()}`
      const hasVariable = Object.keys(readEnv({ [variable]: '1' })).length > 0
      const fallback = typeof spec.default === 'object' ? '' : JSON.stringify(spec.default)
      const cells = [configValue(spec), fallback && code(fallback), comment(`${name}.${key}`)]
      return [code(prefix + key) + (hasVariable ? '' : ' †'), ...cells]
    })
    return table(['Key', 'Value', 'Default', 'Meaning'], rows)
  }
  const entries: Readonly<Record<string, ConfigKey>> = configSchema.entries
  return [
    comment('schema'),
    'Keys marked † have no environment variable. For an editor, `spec/config.schema.json` in the package is the JSON Schema.',
    '## General',
    section('schema', entries),
    ...Object.entries(entries).flatMap(([name, { wrapped }]) =>
      wrapped?.entries === undefined
        ? []
        : [`## \`[${name}]\``, comment(name), section(name, wrapped.entries)]
    )
  ]
}

interface JsonSchema {
  readonly $ref?: string
  readonly title?: string
  readonly description?: string
  readonly type?: string
  readonly deprecated?: boolean
  readonly default?: unknown
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly minimum?: number
  readonly maximum?: number
  readonly maxLength?: number
  readonly maxItems?: number
  readonly examples?: readonly object[]
  readonly required?: Row
  readonly items?: JsonSchema
  readonly allOf?: readonly JsonSchema[]
  readonly anyOf?: readonly JsonSchema[]
  readonly oneOf?: readonly JsonSchema[]
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly additionalProperties?: JsonSchema | false
  readonly definitions?: Readonly<Record<string, JsonSchema>>
  readonly 'x-unsupported'?: Readonly<Record<string, Row>>
}

export interface SchemaField {
  /** Such as `listen[].name` or `params.NAME.type`. */
  readonly path: string
  /** The field's schema in each alternative of its parent. */
  readonly forms: readonly JsonSchema[]
  readonly isRequired: boolean
}

export function readSchema(path: string): JsonSchema {
  return JSON.parse(generateSchemas().get(path) ?? '') as JsonSchema
}

function resolve(root: JsonSchema, schema: JsonSchema): JsonSchema {
  const name = (schema.allOf?.[0] ?? schema).$ref?.split('/').at(-1)
  return { ...root.definitions?.[name ?? ''], ...schema }
}

function alternatives(root: JsonSchema, schema: JsonSchema): readonly JsonSchema[] {
  const own = resolve(root, schema)
  const others = own.type === undefined ? (own.oneOf ?? own.anyOf) : undefined
  return others?.flatMap((other) => alternatives(root, other)) ?? [own]
}

/** Lists the fields below `parents`, each followed by its own. */
export function fieldsOf(root: JsonSchema, parents = [root], prefix = ''): readonly SchemaField[] {
  // A field that refers to another schema explains it in its own description.
  const inline = parents.filter(({ allOf, deprecated }) => allOf === undefined && !deprecated)
  const objects = inline.flatMap((parent) => alternatives(root, parent))
  const nested = objects.flatMap(({ items, additionalProperties: named }) => [
    ...(items?.properties === undefined ? [] : fieldsOf(root, [items], `${prefix}[]`)),
    ...(named ? fieldsOf(root, [named], `${prefix}.NAME`) : [])
  ])
  const keys = unique(objects.flatMap(({ properties = {} }) => Object.keys(properties)))
  const own = keys.flatMap((key) => {
    const path = prefix === '' ? key : `${prefix}.${key}`
    const forms = objects.flatMap(({ properties }) => properties?.[key] ?? [])
    const isRequired = objects.every(({ required }) => required?.includes(key))
    return [{ path, forms, isRequired }, ...fieldsOf(root, forms, path)]
  })
  return [...own, ...nested]
}

function valueOf(root: JsonSchema, schema: JsonSchema): Row {
  return alternatives(root, schema).flatMap((form) => {
    const { type, minimum = 0, maximum = Infinity, maxLength, maxItems } = form
    if (form.title !== undefined) return form.title
    if (type === undefined) return (form.enum ?? [form.const]).map((one) => code(String(one)))
    if (type === 'array') return maxItems === undefined ? 'list' : `list (up to ${maxItems})`
    if (type === 'string')
      return maxLength === undefined ? 'text' : `text (${count(maxLength)} bytes)`
    // Larger bounds only keep numbers exact.
    return maximum < 2 ** 32 - 1 ? `${count(minimum)} to ${count(maximum)}` : type
  })
}

/** A table of the top-level fields, and a section for each that has a title. */
function schemaSections(root: JsonSchema): Row {
  const rowOf = ({ path, forms, isRequired }: SchemaField): Row => {
    // A definition with a title describes a type, not the field.
    const resolved = forms.map((form) => (resolve(root, form).title ? form : resolve(root, form)))
    const fallback = resolved.find((form) => form.default !== undefined)?.default
    return [
      code(path),
      unique(forms.flatMap((form) => valueOf(root, form))).join(', '),
      fallback === undefined ? (isRequired ? 'required' : '') : code(JSON.stringify(fallback)),
      described(path, unique(resolved.map(({ description = '' }) => description)).join(' '))
    ]
  }
  const tableOf = (fields: readonly SchemaField[]): string =>
    table(['Field', 'Value', 'Default', 'Meaning'], fields.map(rowOf))
  const titled = Object.entries(root.properties ?? {}).filter(([, { title }]) => title)
  const isTitled = ({ path }: SchemaField): boolean =>
    titled.some(([name]) => name === path.split(/[.[]/)[0])
  const types = Object.values(root.definitions ?? {}).flatMap(({ title, description }) =>
    title === undefined ? [] : `- **${title}**: ${described(title, description)}`
  )
  return [
    '## Fields',
    types.join('\n'),
    tableOf(fieldsOf(root).filter((field) => !isTitled(field))),
    ...titled.flatMap(([name, field]) => [
      `## ${field.title}`,
      `${code(name)}: ${described(name, field.description)}`,
      tableOf(fieldsOf(root, [field], name))
    ])
  ]
}

function schemaIntroduction({ title = '', description, examples = [] }: JsonSchema): Row {
  const json = examples.map((example) => {
    const lines = Object.entries(example).map(([key, value]) => {
      const text = JSON.stringify(value, null, 1).replaceAll(/\n */g, ' ')
      return `  "${key}": ${text.replaceAll('[ ', '[').replaceAll(' ]', ']')}`
    })
    return block('json', `{\n${lines.join(',\n')}\n}`)
  })
  return [described(title, description), ...json]
}

/** The stages that a preset compiles to, for fleets of a few sizes. */
function presetRows(preset: Preset): readonly Row[] {
  const sizes = new Map<string, number[]>()
  for (const nodes of [10, 100, 1_000, 5_000]) {
    const { small, stages } = compilePlan(preset, { nodes }).plan
    const shares = stages.map(({ sharePpm }) => Math.round(sharePpm / 10_000))
    const bakes = stages.map(({ bakeMs }) => inUnits(bakeMs, { h: HOUR, min: MINUTE, s: SECOND }))
    const cells = `${small ? 'in turns' : `${shares.join(', ')}%`}|${unique(bakes).join(', then ')}`
    sizes.set(cells, [...(sizes.get(cells) ?? []), nodes])
  }
  return [...sizes].map(([cells, nodes]) => [
    code(preset),
    nodes.map(count).join('; '),
    ...cells.split('|')
  ])
}

function rolloutPlan(): Row {
  const root = readSchema('spec/plan.schema.json')
  const meanings = presets.map((preset) => [code(preset), presetMeanings[preset]])
  const unsupported = Object.entries(root['x-unsupported'] ?? {})
  return [
    ...schemaIntroduction(root),
    '## Presets',
    table(['Preset', 'Meaning'], meanings),
    table(['Preset', 'Nodes, for example', 'Stages', 'Signed bake'], presets.flatMap(presetRows)),
    ...schemaSections(root),
    '## Unsupported fields',
    'These are rejected, so that nobody signs a setting without effect.',
    table(
      ['Fields', 'Reason'],
      unsupported.map(([reason, paths]) => [paths.map(code).join(', '), reason])
    )
  ]
}

function otaJson(): Row {
  const root = readSchema('ota.schema.json')
  return [...schemaIntroduction(root), ...schemaSections(root)]
}

function blame(path: string): Row {
  const source = globSync([`${path}/*.ts`, 'lib/core/rollout/analysis/checks/**/*.ts'])
    .map((file) => readFileSync(file, 'utf8'))
    .filter((text) => text.includes('explanation:'))
    .join('\n')
  const comments = commentsIn(source.replaceAll('interface ', 'const ').replaceAll('readonly ', ''))
  return blamePage((name) => described(name, comments.get(name)))
}

/** Each page's path, title, source and content. */
const pages = [
  ['docs/reference/commands.md', 'Commands', 'lib/cli', commandReference],
  ['docs/reference/configuration.md', 'Configuration', 'lib/host/config/schema.ts', configuration],
  ['docs/reference/exit-codes.md', 'Error codes', 'lib/core/base/error-codes.ts', exitCodes],
  ['docs/reference/input-limits.md', 'Input limits', 'lib/core/base/limits.ts', inputLimits],
  ['docs/reference/json.md', 'JSON output', 'lib/cli', jsonReference],
  [
    'docs/reference/rollout-plan.md',
    'Rollout plan',
    'lib/core/rollout/plan/plan-fields.ts',
    rolloutPlan
  ],
  ['spec/blame.md', 'The table of blame', 'lib/core/blame', blame],
  ['docs/ota-json.md', 'ota.json', 'lib/core/records/ota-json', otaJson]
] as const

/** The text of each wanted page by its path. Throws if anything lacks a description. */
export function generatePages(isWanted = (_path: string) => true): ReadonlyMap<string, string> {
  const wanted = pages.filter(([path]) => isWanted(path))
  return new Map(
    wanted.map(([path, title, source, content]) => {
      const link = (target: string): string => relative(dirname(path), target)
      const linked = content(source).map((text) =>
        text.startsWith('```')
          ? text
          : text.replaceAll(
              /\b(?:(?:docs|spec)\/[\w/-]+|CHANGELOG)\.md(?:#[\w-]+)?/g,
              (to) => `[${to}](${link(to)})`
            )
      )
      const note = `_Generated from ${code(source)} by \`npm run docs\`. Do not edit._`
      const blocks = [`# ${title}`, note, ...linked].filter((text) => text !== '')
      return [path, `${blocks.join('\n\n')}\n`]
    })
  )
}

if (process.argv[1] === import.meta.filename) {
  for (const [path, text] of [...generateSchemas(), ...generatePages()]) writeFileSync(path, text)
}
