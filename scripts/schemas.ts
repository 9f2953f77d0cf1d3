/** Generates the JSON Schemas of `ota.json`, of plan files and of a node's configuration from their declarations. */
import { globSync, readFileSync } from 'node:fs'
import { DAY, HOUR, MINUTE, PPM, SECOND } from '../lib/core/base/units.ts'
import {
  otaFile,
  programKeys,
  serviceHandoverKeys,
  serviceKeys
} from '../lib/core/records/ota-json/top-level.ts'
import { entriesMax, paramNamePattern, textBytesMax } from '../lib/core/records/ota-json/params.ts'
import {
  boolean,
  integer,
  keysMatching,
  listOr,
  oneOf,
  set,
  shortName,
  text,
  type Schema
} from '../lib/core/records/ota-json/shape.ts'
import { planFile } from '../lib/core/rollout/plan/plan-fields.ts'
import { compilePlan, type Preset } from '../lib/core/rollout/plan/presets.ts'
import { schema as configSchema } from '../lib/host/config/schema.ts'
import { duration, size } from '../lib/host/config/value-schemas.ts'
import { described } from './markdown.ts'

const $schema = 'http://json-schema.org/draft-07/schema#'

/**
 * The comment above or after each constant of a file, and each property of a constant as
 * `name.key`. It relies on the layout that the formatter gives the file.
 */
export function commentsIn(source: string): ReadonlyMap<string, string> {
  const declaration =
    /(?:^ *\/\*\*((?:[^*]|\*(?!\/))*)\*\/\n|((?:^ *\/\/ .*\n)+))?^(?:(?:export )?const (\w+)| {2}'?([\w$-]+)'?(?=[:, ]|$)).*?(?: \/\/ (.*))?$/gm
  const comments = new Map<string, string>()
  let parent = ''
  for (const [, doc, above, name, key, after] of source.matchAll(declaration)) {
    parent = name ?? parent
    const comment = (doc ?? above ?? after ?? '').replaceAll(/^ *(?:\*|\/\/) ?/gm, '').trim()
    // A later line of the same constant can look like the property, as in a callback.
    const path = name ?? `${parent}.${key}`
    if (!comments.get(path)) comments.set(path, comment.replaceAll(/(?<!\n)\n(?!\n)/g, ' '))
  }
  return comments
}

function commentsOf(pattern: string): (name: string) => string {
  const comments = new Map(
    globSync(pattern).flatMap((path) => [...commentsIn(readFileSync(path, 'utf8'))])
  )
  return (name) => described(name, comments.get(name))
}

/** The value of the key `section` in a declared schema. */
interface Section {
  readonly name: string
  readonly fields: Readonly<Record<string, { readonly schema: Schema; readonly traits?: Traits }>>
}
type Traits = typeof otaFile.traits

/** Replaces each declared section, at any depth, by what `convert` makes of it. */
function expand(value: unknown, convert: (section: Section) => Schema): unknown {
  if (Array.isArray(value)) return value.map((item) => expand(item, convert))
  if (typeof value !== 'object' || value === null) return value
  const { section, ...keywords } = value as { section?: Section }
  const entries = Object.entries({ ...(section && convert(section)), ...keywords })
  return Object.fromEntries(entries.map(([key, item]) => [key, expand(item, convert)]))
}

function closedObject(properties: Schema, required: readonly string[]): Schema {
  const rest = { patternProperties: { '^x-': true }, additionalProperties: false }
  return { type: 'object', ...(required.length > 0 && { required }), properties, ...rest }
}

const restart = {
  description:
    'What a change restarts: the whole app (`all`), `nothing`, or a list of `parts`. The last two need level 2.',
  ...listOr(set(16, shortName), oneOf('nothing', 'all')).default('all').schema
}

/** The keys of one type of parameter. */
const form = (type: Schema, value: Schema, bounds: Schema = {}): Schema =>
  closedObject(
    { type, ...bounds, default: value, restart },
    'of' in bounds ? ['type', 'of'] : ['type']
  )

const numeric = (type: string, value: Schema): Schema =>
  form({ const: type }, value, {
    min: { description: 'The lowest number.', ...value },
    max: { description: 'The highest number.', ...value }
  })

/** The declaration of a parameter. Its keys depend on its type, so params.ts reads it by hand. */
function parameterSchema(): Schema {
  const scalars = [
    form(
      { description: 'The type of the value.', const: 'boolean' },
      {
        description:
          'The value to use if `params.json` has none. Without a default, every release needs a value.',
        ...boolean.schema
      }
    ),
    numeric('integer', integer(-Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER).schema),
    numeric('number', { type: 'number' }),
    form(
      { description: '`text` has no control characters.', const: 'text' },
      text(textBytesMax).schema,
      {
        max: {
          description: 'For `text`, the most bytes; by default 1,024.',
          ...integer(0, textBytesMax).schema
        }
      }
    ),
    form({ const: 'choice' }, text(64).schema, {
      of: {
        description: 'For `choice`, the allowed values.',
        ...set(64, text(64)).schema,
        minItems: 1
      }
    })
  ]
  const list = form(
    { const: 'list' },
    { type: 'array' },
    {
      of: {
        description: 'For `list`, the declaration of an entry, which is not a list.',
        type: 'object',
        allOf: [{ oneOf: scalars }]
      },
      most: {
        description: 'The most entries of a `list`.',
        ...integer(0, entriesMax).default(entriesMax).schema
      }
    }
  )
  const table = {
    type: 'object',
    ...keysMatching(paramNamePattern),
    patternProperties: { '^x-': true }
  }
  return {
    anyOf: [
      { ...table, additionalProperties: { oneOf: [...scalars, list] } },
      { enum: ['restart', 'live'] }
    ]
  }
}

function when(condition: Schema, yes: Schema, no: Schema): Schema {
  // oxlint-disable-next-line unicorn/no-thenable -- a keyword of JSON Schema
  return { if: condition, then: yes, else: no }
}

/** Which keys go together in the short form, in the full form of a program, and in a data release. */
function otaForms(): Schema {
  const hasProgram = { anyOf: [{ required: ['start'] }, { required: ['image'] }] }
  const noDataKeys = { properties: { validate: false, activate: false } }
  const data = {
    propertyNames: { not: { enum: programKeys } },
    dependencies: Object.fromEntries(serviceKeys.map((key) => [key, ['activate']])),
    properties: {
      handover: { propertyNames: { pattern: `^(${serviceHandoverKeys.join('|')})$|^x-` } },
      state: { properties: { class: { const: 'none' } } }
    }
  }
  const full = {
    required: ['ota'],
    properties: { listen: { type: 'array' } },
    ...when(hasProgram, { required: ['state'], ...noDataKeys }, data)
  }
  const isShort = { required: ['health'], properties: { health: { type: 'string' } } }
  return { required: ['name'], ...when(isShort, { ...hasProgram, ...noDataKeys }, full) }
}

function otaSchema(): unknown {
  const comment = commentsOf('lib/core/records/ota-json/*.ts')
  const convert = ({ name, fields }: Section): Schema => {
    const all = Object.entries(fields)
    const properties = all.flatMap(([key, { schema, traits }]) => {
      const own = [
        key,
        {
          description: comment(`${name}.${key}`),
          ...schema,
          ...(key === 'params' && parameterSchema())
        }
      ]
      const description = `The name under which \`${key}\` is published, so that older nodes accept the file.`
      return traits?.publishedKey ? [own, [traits.publishedKey, { description, ...schema }]] : [own]
    })
    const required = all.flatMap(([key, { traits }]) => (traits?.mayBeMissing ? [] : key))
    return closedObject(Object.fromEntries(properties), required)
  }
  const word = text(1_024).schema
  const command = {
    title: 'command',
    description: 'A list of up to 64 words of 1,024 bytes each: the program and its arguments.',
    type: 'array',
    minItems: 1,
    maxItems: 64,
    items: [{ ...word, minLength: 1 }],
    additionalItems: word
  }
  const head = {
    $schema,
    title: 'ota.json',
    description: otaIntroduction.join('\n\n'),
    examples: otaExamples
  }
  const editor = { allowComments: true, allowTrailingCommas: true }
  return {
    ...head,
    ...editor,
    ...Object(expand({ ...otaFile.schema, ...otaForms() }, convert)),
    definitions: { command }
  }
}

const otaIntroduction = [
  '`ota.json`, at the top of a release, describes how to start, check and replace the app. The file is signed with the other files. If it is missing, `ota-publish release` suggests its content. An invalid file is refused with `BAD_TREE`. Rules that involve several fields are checked when the app is packed.',
  "The file is JSON with comments and trailing commas, without duplicate keys, and at most 16 levels deep. Packing reduces it to plain JSON. Unknown keys are rejected unless they start with `x-`. Times are in seconds and sizes in bytes. The node's configuration can override many fields: see docs/reference/configuration.md#app.",
  'A web app can use the **short form**, in which `health` is a path. The app listens on `127.0.0.1` and the port in `$PORT`, is served on `127.0.0.1:8080`, and upgrades without downtime. Every other field can be added, and `listen` may be one address, such as `"0.0.0.0:80"`. If the app has files that two versions cannot share, the old version stops first, and the proxy queues requests meanwhile. The proxy is `bytes` with `proxyProtocol`, and `off` above level 0.',
  'Packing writes the short form out in full. These two files mean the same:'
]

const otaExamples = [
  { name: 'web', start: ['node', 'server.js'], health: '/healthz' },
  {
    ota: 1,
    name: 'web',
    start: ['node', 'server.js'],
    health: { probe: { http: 'http:/healthz' } },
    listen: [{ name: 'http', default: '127.0.0.1:8080' }],
    handover: { class: 'overlap', 'x-upswell-default': 'overlap', proxy: 'hold' },
    state: { class: 'external' }
  }
]

export const presetMeanings: Readonly<Record<Preset | 'custom', string>> = {
  auto: 'The default: in turns up to 50 nodes, five stages up to 1,999, then `standard`. A stage widens as soon as its nodes have measured enough traffic, and a confirmed regression rolls back every node, even after completion. Unless it is named, it observes the first stage for an hour in a public or open network that needs several signatures. See spec/rollout.md#paced-plans.',
  standard: 'Steps of 5% up to half the fleet, then of 30% of the remainder.',
  short: 'Five stages, or eight below 200 nodes.',
  small:
    'One node at a time until three succeed, two until five, then quarters; the last is observed for an hour. It has no baseline group, so it rejects `bake`, `rate`, `selector`, `extraStop` and `gate.strata`, and only the analysis uses `gate.metrics`.',
  urgent:
    'Paced like `auto`, with short bakes, and sets `urgent`. Up to 50 nodes, one goes first and then four for each success.',
  fast: 'For trials and staging: in turns up to 50 nodes, and otherwise in the stages of `short`. It skips shadows, and catches only failures that show within seconds. See docs/reference/publishing.md#plans.',
  intermittent:
    "For programs that are [rarely online together](../library.md#rollouts): three stages that follow the release's date. It compares the metric `errors`. `auto` becomes this plan if most nodes are such programs.",
  custom: 'The stages of a plan file.'
}

const planTypes = {
  share: {
    title: 'share',
    description:
      'A percentage. Write one below 1 as `"0.1%"`; a bare `0.1` is rejected as ambiguous.',
    type: ['number', 'string']
  },
  duration: {
    title: 'duration',
    description: 'A string such as `"500ms"`, `"10m"`, `"1.5h"` or `"14d"`.',
    type: 'string'
  },
  time: {
    title: 'time',
    description:
      'A string such as `"2026-11-21T18:00:00Z"`, which is local without a zone, or a duration from now.',
    type: ['string', 'integer']
  }
}

/** Writes a value of a policy as a plan file would. */
const writers: Readonly<Record<string, (value: number) => unknown>> = {
  duration(ms) {
    const units = Object.entries({ d: DAY, h: HOUR, m: MINUTE, s: SECOND })
    const [unit, factor] = units.find(([, one]) => ms % one === 0) ?? ['ms', 1]
    return `${ms / factor}${unit}`
  },
  share: (ppm) => (ppm % 10_000 === 0 ? ppm / 10_000 : `${ppm / 10_000}%`),
  fraction: (ppm) => ppm / PPM,
  factor: (thousandths) => thousandths / 1_000,
  jitter: (thousandths) => `bake/${1_000 / thousandths}`,
  attest: (count) => count || 'trust',
  time: () => undefined
}

/** Undefined for an empty value, which the manual does not show as a default. */
function written(value: unknown, { unit, items, section }: Schema): unknown {
  if (Array.isArray(value))
    return value.length === 0 ? undefined : value.map((one) => written(one, Object(items)))
  if (value === '' || value === undefined || section !== undefined) return undefined
  return typeof unit === 'string' ? writers[unit]?.(Number(value)) : value
}

/** The paths of the fields that have no effect, each with its reason. */
function unsupportedIn(
  { unsupported, section, items }: Schema,
  path: string
): (readonly [string, string])[] {
  if (typeof unsupported === 'string') return [[unsupported, path]]
  if (items !== undefined) return unsupportedIn(Object(items), `${path}[]`)
  return Object.entries((section as Section | undefined)?.fields ?? {}).flatMap(
    ([key, { schema }]) => unsupportedIn(schema, path === '' ? key : `${path}.${key}`)
  )
}

function isSupported({ unsupported, section }: Schema): boolean {
  if (section === undefined || unsupported !== undefined) return unsupported === undefined
  return Object.values((section as Section).fields).some(({ schema }) => isSupported(schema))
}

function planSchema(): unknown {
  const comment = commentsOf('lib/core/rollout/plan/plan-fields.ts')
  const standard = compilePlan('standard', { nodes: 5_000 })
  const convert = ({ name, fields }: Section): Schema => {
    const supported = Object.entries(fields).filter(([, { schema }]) => isSupported(schema))
    const properties = supported.map(([key, { schema }]) => {
      const { sets, fallback, ...keywords } = schema
      const value: unknown = Array.isArray(sets) ? Object(standard)[sets[0]][sets[1]] : fallback
      return [
        key,
        { description: comment(`${name}.${key}`), default: written(value, schema), ...keywords }
      ]
    })
    return { type: 'object', properties: Object.fromEntries(properties) }
  }
  const reasons = Map.groupBy(unsupportedIn(planFile.schema, ''), ([reason]) => reason)
  const all = {
    $schema,
    title: 'Rollout plan',
    description:
      '`--plan` takes the name of a preset, a JSON file or a `.toml` file. Invalid, unknown or duplicate fields are rejected. The defaults below are those of the preset `standard`, and the other presets change a few.',
    examples: [
      {
        policy: 1,
        plan: 'custom',
        stages: [
          { share: 5, bake: '6h' },
          { share: 25, bake: '1h' },
          { share: 100, bake: '1h' }
        ]
      }
    ],
    ...Object(expand(planFile.schema, convert)),
    definitions: planTypes,
    'x-unsupported': Object.fromEntries(
      [...reasons].map(([reason, fields]) => [reason, fields.map(([, path]) => path)])
    )
  }
  return JSON.parse(
    JSON.stringify(all, (key, value: unknown) => (key === 'unit' ? undefined : value))
  )
}

/** The parts of a valibot schema that the JSON Schema and the reference page show. */
export interface ConfigKey {
  readonly type: string
  readonly default?: unknown
  readonly wrapped?: ConfigKey
  readonly literal?: string
  readonly options?: readonly (ConfigKey | string | number)[]
  readonly entries?: Readonly<Record<string, ConfigKey>>
  readonly item?: ConfigKey
  readonly value?: ConfigKey
  readonly pipe?: readonly { readonly type: string; readonly requirement?: unknown }[]
}

/** Has the types, keys and bounds. The node checks the form of addresses and other texts. */
function configKeySchema(
  key: ConfigKey | string | number,
  describe?: (name: string, key: ConfigKey) => Schema
): Schema {
  if (typeof key !== 'object') return { const: key }
  if (key.wrapped) return configKeySchema(key.wrapped, describe)
  if (key === duration) return { type: 'string' }
  if (key === size || key.type === 'union' || key.type === 'picklist')
    return { anyOf: key.options?.map((one) => configKeySchema(one)) }
  if (key.literal !== undefined) return { const: key.literal }
  if (key.item) return { type: 'array', items: configKeySchema(key.item) }
  if (key.value) return { type: 'object', additionalProperties: configKeySchema(key.value) }
  if (key.entries) {
    const properties = Object.entries(key.entries).map(([name, one]) => [
      name,
      describe?.(name, one) ?? configKeySchema(one)
    ])
    return {
      type: 'object',
      properties: Object.fromEntries(properties),
      additionalProperties: false
    }
  }
  const step = (type: string) => key.pipe?.find((one) => one.type === type)
  const bounds = {
    minimum: step('min_value')?.requirement,
    maximum: step('max_value')?.requirement
  }
  return { type: step('integer') ? 'integer' : key.type, ...bounds }
}

function nodeConfigSchema(): unknown {
  const comment = commentsOf('lib/host/config/schema.ts')
  const describeIn =
    (parent: string) =>
    (name: string, key: ConfigKey): Schema => {
      const isSection = key.wrapped?.entries !== undefined
      const description = comment(isSection ? name : `${parent}.${name}`)
      const fallback = typeof key.default === 'object' ? undefined : key.default
      return {
        description,
        default: fallback,
        ...configKeySchema(key, isSection ? describeIn(name) : undefined)
      }
    }
  const head = { $schema, title: 'ota-node.toml', description: comment('schema') }
  return { ...head, ...configKeySchema(configSchema, describeIn('schema')) }
}

/** The text of each schema by its path. Throws if a field lacks a description. */
export function generateSchemas(): ReadonlyMap<string, string> {
  const schemas = {
    'ota.schema.json': otaSchema(),
    'spec/plan.schema.json': planSchema(),
    'spec/config.schema.json': nodeConfigSchema()
  }
  return new Map(
    Object.entries(schemas).map(([path, schema]) => [path, `${JSON.stringify(schema, null, 2)}\n`])
  )
}
