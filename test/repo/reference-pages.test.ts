/** Checks that the generated pages are current, and that schemas and specifications match the code. */
import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { Ajv } from 'ajv'
import test, { type TestContext } from 'brittle'
import { fromText } from '../../lib/core/base/bytes.ts'
import { EDGES } from '../../lib/core/cutover/edges/edge-numbers.ts'
import { policyTags } from '../../lib/core/records/authority/statement-body.ts'
import { decodeOtaJson } from '../../lib/core/records/ota-json/decode.ts'
import { comparableSettings } from '../../lib/core/records/ota-json/params.ts'
import { Field } from '../../lib/core/records/ota-json/field.ts'
import { Section } from '../../lib/core/rollout/plan/field-readers.ts'
import { readPolicyFile } from '../../lib/core/rollout/plan/read-policy-file.ts'
import {
  commentsIn,
  fieldsOf,
  generatePages,
  readSchema,
  type SchemaField
} from '../../scripts/docs.ts'
import { launcherCommands } from '../../lib/host/launcher/requests.ts'
import { codeSpans, readSection, tableRows } from '../support/docs/tables.ts'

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

test('the generated pages are current, and describe everything', (t) => {
  // The page that needs the compiler has a test file of its own.
  const pages = generatePages((path) => path !== 'docs/reference/json.md')
  for (const [path, text] of pages) t.ok(read(path) === text, `${path}: npm run docs`)
})

test('a comment describes only the declaration that it precedes or follows', (t) => {
  const source =
    '/** A. */\nconst a = {\n  b: 1, // B.\n  c: 2,\n  // D\n  // too.\n  d: 3\n}\nconst e = 4'
  t.alike(Object.fromEntries(commentsIn(source)), {
    a: 'A.',
    'a.b': 'B.',
    'a.c': '',
    'a.d': 'D too.',
    e: ''
  })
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

const planSchema = readSchema('spec/plan.schema.json')
const otaSchema = readSchema('ota.schema.json')
const decodePlan = (file: unknown) => readPolicyFile(file, { nodes: 5_000 })
const decodeOta = (file: unknown) => decodeOtaJson(fromText(JSON.stringify(file)))
const withoutLists = (path: string): string => path.replaceAll('[]', '')

test('plan fields in the schema and in the reader', (t) => {
  // The reader takes `endorse` whole.
  const supported = fieldsOf(planSchema)
    .map(({ path }) => withoutLists(path))
    .filter((path) => !path.startsWith('endorse.'))
  const unsupported = Object.values(planSchema['x-unsupported']!).flat().map(withoutLists)
  const defined = planPaths().filter(
    (path) => !unsupported.some((parent) => path.startsWith(`${parent}.`))
  )
  compare(t, leaves([...supported, ...unsupported]), leaves(defined))
  t.ok(new Ajv({ strict: false }).validate(planSchema, planSchema.examples![0]))
})

/** A copy of `value` with `path` set, in each entry of a list or table that the path passes. */
function withValue(value: unknown, [key, ...rest]: readonly string[], leaf: unknown): unknown {
  if (key === undefined) return leaf
  if (Array.isArray(value)) return value.map((item) => withValue(item, [key, ...rest], leaf))
  const object = (value ?? {}) as Record<string, unknown>
  const keys = key === 'NAME' ? Object.keys(object) : [key]
  return {
    ...object,
    ...Object.fromEntries(keys.map((k) => [k, withValue(object[k], rest, leaf)]))
  }
}

/** The fields for which writing the schema's default into `file` changes what is read. */
function changedByDefault(
  fields: readonly SchemaField[],
  file: object,
  decode: (file: unknown) => unknown
) {
  return fields
    .filter(({ path, forms: [form] }) => {
      if (form?.default === undefined) return false
      const explicit = withValue(file, withoutLists(path).split('.'), form.default)
      return !isDeepStrictEqual(decode(explicit), decode(file))
    })
    .map(({ path }) => path)
}

test("the defaults in the plan's schema are the reader's", (t) => {
  const plan = {
    plan: 'standard',
    stages: [{ share: 5 }, { share: 100 }],
    windows: [{ start: '02:00', length: '1h' }],
    extraStop: [{ count: 1 }],
    gate: { metrics: [{ name: 'queue' }] }
  }
  t.alike(changedByDefault(fieldsOf(planSchema), plan, decodePlan), [])
})

test("the defaults in ota.schema.json are the validator's", (t) => {
  const run = { run: ['a'] }
  const file = {
    ota: 1,
    name: 'a',
    start: ['a'],
    listen: [{ name: 'http', default: '127.0.0.1:80' }],
    health: { probe: { http: 'http:/' } },
    state: { class: 'snapshot', schema: 2, from: [1], kinds: { a: { is: 'durable' } } },
    params: { a: { type: 'list', of: { type: 'boolean' } } },
    metrics: { http: 'http:/', read: { a: { gauge: 'a' } } },
    release: run,
    verify: { ...run, peer: { ...run, address: ['a'] } },
    migrate: run,
    check: run
  }
  // These do not fit this file, or stating them has a meaning of its own.
  const skipped =
    /^(?:image|validate|activate|state\.(?:schema|oneWay)|handover\.(?:drainMax|trustedProxies))\b/
  const fields = fieldsOf(otaSchema).filter(({ path }) => !skipped.test(path))
  t.alike(
    changedByDefault(fields, file, (value) => comparableSettings(decodeOta(value))),
    []
  )
})

type ReadObject = (...keys: string[]) => (key: string) => Field

/** The validator reads these in parts. */
const severalForms = new Set(['responsibility', 'metrics'])
const schemaPaths = fieldsOf(otaSchema)
  .map(({ path }) => withoutLists(path).split('.'))
  .filter(
    ([name = '', key, deeper]) =>
      key === undefined || (deeper === undefined && key !== 'NAME' && !severalForms.has(name))
  )
  .map((names) => names.join('.'))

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
      verify: run,
      migrate: run,
      check: run
    }
  ]
  const paths = new Set<string>()
  const object = Object.getOwnPropertyDescriptor(Field.prototype, 'object')!.value as ReadObject
  Field.prototype.object = function (this: Field, ...keys: readonly string[]) {
    const parent = this.path.replace(/\[\d+\]$/, '')
    if (parent === '') for (const key of keys) paths.add(key)
    else if (!parent.includes('.') && !severalForms.has(parent))
      for (const key of keys) paths.add(`${parent}.${key}`)
    return object.apply(this, [...keys])
  }
  t.teardown(() => void (Field.prototype.object = object))
  for (const file of files) decodeOta({ ota: 1, name: 'a', ...file })
  compare(t, [...schemaPaths, '$schema'], [...paths, '$schema'])
})

test('policy tags', (t) => {
  const section = readSection('spec/formats.md', 'Release policy')
  compare(t, numbersIn(section, 'Tag'), Object.values(policyTags).map(String))
})

test('edges', (t) => {
  compare(t, numbersIn(read('spec/node.md'), 'Edge'), Object.keys(EDGES))
})

test('launcher commands', (t) => {
  compare(t, firstColumn(read('spec/node.md'), 'Command'), Object.keys(launcherCommands))
})
