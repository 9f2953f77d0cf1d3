/** Compares the reference pages with the definitions in the code, in both directions. */
import { readFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import * as v from 'valibot'
import { fromText } from '../../lib/core/base/bytes.ts'
import { readEnv } from '../../lib/host/config/layers.ts'
import { knownKeys, schema } from '../../lib/host/config/schema.ts'
import { EDGES } from '../../lib/core/cutover/edges/edge-numbers.ts'
import { policyTags } from '../../lib/core/records/authority/statement-body.ts'
import { decodeOtaJson } from '../../lib/core/records/ota-json/decode.ts'
import { Field } from '../../lib/core/records/ota-json/field.ts'
import { Section } from '../../lib/core/rollout/plan/field-readers.ts'
import { presets } from '../../lib/core/rollout/plan/presets.ts'
import { readPolicyFile } from '../../lib/core/rollout/plan/read-policy-file.ts'
import { codeSpans, fieldPaths, readSection, tableRows } from '../support/docs/tables.ts'

const read = (path: string): string => readFileSync(path, 'utf8')
const firstColumn = (text: string, column: string): readonly string[] =>
  tableRows(text, column).flatMap(([cell = '']) => codeSpans(cell))
const numbersIn = (text: string, column: string): readonly string[] =>
  tableRows(text, column).flatMap(([cell = '']) => cell.split(', '))

function compare(t: TestContext, documented: Iterable<string>, defined: Iterable<string>): void {
  const [page, code] = [new Set(documented), new Set(defined)]
  t.ok(code.size > 0)
  t.alike(
    [...code].filter((name) => !page.has(name)),
    [],
    'nothing is undocumented'
  )
  t.alike(
    [...page].filter((name) => !code.has(name)),
    [],
    'everything documented exists'
  )
}

/** Drops the paths that only hold other paths. */
function leaves(paths: Iterable<string>): readonly string[] {
  const all = [...paths]
  return all.filter((path) => !all.some((other) => other.startsWith(`${path}.`)))
}

const configPage = 'docs/reference/configuration.md'
const configKeys = leaves(
  Object.entries(knownKeys).flatMap(([section, keys]) =>
    keys.map((key) => (section === '' ? key : `${section}.${key}`))
  )
)

function valueAt(root: unknown, path: string): unknown {
  return path.split('.').reduce((value, key) => (value as Record<string, unknown>)?.[key], root)
}

test('configuration keys', (t) => {
  const self = codeSpans(readSection(configPage, 'Self-update')).filter((key) =>
    key.startsWith('self.')
  )
  compare(t, [...firstColumn(read(configPage), 'Key'), ...self], configKeys)
})

test('configuration defaults', (t) => {
  const defaults = v.parse(schema, {})
  let checked = 0
  for (const [cell = '', , fallback = ''] of tableRows(read(configPage), 'Key')) {
    const [, text] = /^`?(\d+|(?<=`)[^`]+)`?$/.exec(fallback) ?? []
    for (const key of codeSpans(cell)) {
      if (fallback === '')
        t.ok(/^(?:null|\[\]|\{\})$/.test(JSON.stringify(valueAt(defaults, key))), key)
      if (text === undefined) continue
      const value: unknown = /^(?:\d+|true|false)$/.test(text) ? JSON.parse(text) : text
      const file = key.split('.').reduceRight((inner, name) => ({ [name]: inner }), value)
      t.alike(v.parse(schema, file), defaults, key)
      checked += 1
    }
  }
  t.ok(checked >= 15, `${checked} defaults`)
})

test('configuration keys without an environment variable', (t) => {
  const missing = configKeys.filter((key) => {
    const name = `OTA_NODE_${key.replace('.', '_').toUpperCase()}`
    return valueAt(readEnv({ [name]: '1' }), key) === undefined && !key.startsWith('self.')
  })
  const commandsAndTables =
    'app.command app.allowActivate app.env app.health policy.windows hooks.before hooks.after'
  compare(t, commandsAndTables.split(' '), missing)
})

/** The paths that the plan reader asks for, given a plan with an entry in every list. */
function planPaths(): readonly string[] {
  const waypoints = [{ release: 'r' }]
  const plan = {
    stages: [{ share: 5 }, { share: 100 }],
    windows: [{ start: '02:00', length: '1h' }],
    extraStop: [{ count: 1 }],
    gate: { metrics: [{ name: 'queue' }] },
    barriers: waypoints,
    deadends: waypoints
  }
  const paths = new Set<string>()
  const take = Object.getOwnPropertyDescriptor(Section.prototype, 'take')!.value as Section['take']
  Section.prototype.take = function (this: Section, key: string): unknown {
    paths.add(this.at(key).replaceAll(/\[\d+\]/g, ''))
    return take.call(this, key)
  }
  try {
    const release = { id: new Uint8Array(32), order: { epoch: 0, seq: 1 } }
    readPolicyFile(plan, { nodes: 5_000 }, () => release)
  } finally {
    Section.prototype.take = take
  }
  paths.delete('analysis.metricMargins.queue')
  return [...paths]
}

const planPage = 'docs/reference/rollout-plan.md'

test('plan fields', (t) => {
  const prefixes = {
    'Basic fields': '',
    'Timing and failures': '',
    Targeting: '',
    Approvals: '',
    Gate: 'gate.',
    Analysis: 'analysis.'
  }
  const supported = Object.entries(prefixes).flatMap(([heading, prefix]) =>
    fieldPaths(readSection(planPage, heading), prefix)
  )
  const unsupported = fieldPaths(readSection(planPage, 'Unsupported fields'))
    .filter((path) => !path.includes(':'))
    .map((path) => path.replaceAll('[]', ''))
  const defined = planPaths().filter(
    (path) => !unsupported.some((parent) => path.startsWith(`${parent}.`))
  )
  compare(t, leaves([...supported, ...unsupported]), leaves(defined))
})

test('plan presets', (t) => {
  compare(t, firstColumn(read(planPage), 'Preset'), presets)
})

type ReadObject = (...keys: string[]) => (key: string) => Field

interface JsonSchema {
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly items?: JsonSchema
  readonly enum?: readonly string[]
}

const otaPage = 'docs/ota-json.md'
const otaFields = Object.entries((JSON.parse(read('ota.schema.json')) as JsonSchema).properties!)
const childrenOf = ({ items, properties }: JsonSchema) => items?.properties ?? properties ?? {}

/** Objects with several forms, which the manual describes in prose. */
const describedInProse = new Set(['responsibility', 'x-upswell-metrics'])
const schemaPaths = otaFields.flatMap(([name, field]) => [
  name,
  ...Object.keys(describedInProse.has(name) ? {} : childrenOf(field)).map((key) => `${name}.${key}`)
])

test('ota.json fields on the page and in ota.schema.json', (t) => {
  const documented = [
    ...fieldPaths(readSection(otaPage, 'Fields')),
    ...fieldPaths(readSection(otaPage, 'Handover'), 'handover.'),
    ...fieldPaths(readSection(otaPage, 'State'), 'state.')
  ]
  // `$schema` is for editors, and the page explains it before the fields.
  compare(t, [...documented, '$schema'], [...schemaPaths, '$schema'])
  const classes = childrenOf(new Map(otaFields).get('state')!)['class']!.enum!
  compare(t, firstColumn(readSection(otaPage, 'State'), '`class`'), classes)
})

test('ota.json fields in ota.schema.json and in the validator', (t) => {
  const run = { run: ['a'] }
  const files = [
    { validate: run, activate: run },
    { image: {}, state: { class: 'none' } },
    {
      start: ['a'],
      listen: [{ name: 'http', default: '127.0.0.1:80' }],
      state: { class: 'snapshot', schema: 2, from: [1] },
      persist: {},
      release: run,
      migrate: run,
      check: run
    }
  ]
  const paths = new Set<string>()
  const object = Object.getOwnPropertyDescriptor(Field.prototype, 'object')!.value as ReadObject
  Field.prototype.object = function (this: Field, ...keys: readonly string[]) {
    const parent = this.path.replace(/\[\d+\]$/, '')
    if (parent === '') for (const key of keys) paths.add(key)
    else if (!parent.includes('.') && !describedInProse.has(parent))
      for (const key of keys) paths.add(`${parent}.${key}`)
    return object.apply(this, [...keys])
  }
  t.teardown(() => void (Field.prototype.object = object))
  for (const file of files) decodeOtaJson(fromText(JSON.stringify({ ota: 1, name: 'a', ...file })))
  compare(t, [...schemaPaths, '$schema'], [...paths, '$schema'])
})

test('policy tags', (t) => {
  const section = readSection('docs/internals/formats.md', 'Release policy')
  compare(t, numbersIn(section, 'Tag'), Object.values(policyTags).map(String))
})

test('edges', (t) => {
  compare(t, numbersIn(read('docs/internals/node.md'), 'Edge'), Object.keys(EDGES))
})

test('launcher commands', (t) => {
  const [, body = ''] =
    /switch \(command\) \{(.*?)default:/s.exec(read('lib/host/launcher/launcher.ts')) ?? []
  const commands = [...body.matchAll(/case '([\w-]+)'/g)].map(([, name = '']) => name)
  compare(t, firstColumn(read('docs/internals/node.md'), 'Command'), commands)
})
