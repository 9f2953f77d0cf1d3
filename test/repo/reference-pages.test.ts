/** Checks that the generated pages are current, and that schemas and specifications match the code. */
import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { Ajv } from 'ajv'
import test, { type TestContext } from 'brittle'
import { fromText } from '../../lib/core/base/bytes.ts'
import { EDGES } from '../../lib/core/cutover/edges/edge-numbers.ts'
import { policyTags } from '../../lib/core/records/authority/statement-body.ts'
import { decodeOtaJson, comparableSettings } from '../../lib/core/records/ota-json/decode.ts'
import { readPolicyFile } from '../../lib/core/rollout/plan/read-policy-file.ts'
import { fieldsOf, generatePages, readSchema, type SchemaField } from '../../scripts/docs.ts'
import { commentsIn, generateSchemas } from '../../scripts/schemas.ts'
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

test('the generated pages are current, and describe everything', (t) => {
  // The page that needs the compiler has a test file of its own.
  const pages = generatePages((path) => path !== 'docs/reference/json.md')
  for (const [path, text] of [...pages, ...generateSchemas()])
    t.ok(read(path) === text, `${path}: npm run docs`)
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

const planSchema = readSchema('spec/plan.schema.json')
const otaSchema = readSchema('ota.schema.json')
const decodePlan = (file: unknown) => readPolicyFile(file, { nodes: 5_000 })
const decodeOta = (file: unknown) => decodeOtaJson(fromText(JSON.stringify(file)))
const withoutLists = (path: string): string => path.replaceAll('[]', '')

test('the example of a plan is valid', (t) => {
  t.ok(new Ajv({ strict: false }).validate(planSchema, planSchema.examples![0]))
  t.ok(decodePlan(planSchema.examples![0]))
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

test("the schema of a node's configuration accepts valid settings, and refuses mistakes", (t) => {
  const isValid = new Ajv({ strict: false }).compile(readSchema('spec/config.schema.json'))
  const policy = { tier: 1, windows: [{ start: '02:00', length: '1h', tz: 'UTC' }] }
  const app = { env: { A: 'b' }, health: [{ http: 'web:/' }], linger: '2s' }
  t.ok(isValid({ name: 'web', policy, app, limits: { memory: '1GiB' }, swarm: { dataPort: 1 } }))
  for (const file of [{ nmae: 'a' }, { policy: { tier: 3 } }, { swarm: { port: 65_536 } }])
    t.absent(isValid(file))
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
