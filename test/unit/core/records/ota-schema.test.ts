// Compares ota.schema.json with the validator that publishers and nodes run.
import { readdirSync, readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { isOtaError, type OtaError } from '../../../../lib/core/base/errors.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'

const schemaText = readFileSync('ota.schema.json', 'utf8')
const validate = new Ajv({ strict: false }).compile(JSON.parse(schemaText) as object)

const minimal = { ota: 1, name: 'a', start: ['a'], state: { class: 'none' } }
const listen = [{ name: 'http', default: '[::1]:80' }]
const samples: readonly object[] = [
  {
    ...minimal,
    processes: {
      worker: {
        start: ['a'],
        count: 2,
        servers: 'all',
        env: { A: 'b' },
        stop: { signal: 'SIGINT', timeout: 1 },
        limits: { memory: 2 ** 20, pids: 1, nofile: 16 }
      },
      report: { start: ['a'], schedule: '0 3 * * *', tz: 'Europe/Berlin' }
    }
  },
  { name: 'a', start: ['a'], health: '/up', listen: '0.0.0.0:80', handover: { warm: 1 } },
  { ota: 1, name: 'a', image: {}, health: '/', listen, state: { class: 'none' } },
  { ...minimal, verify: { run: ['a'], timeout: 1 } },
  { ...minimal, metrics: { read: { a: { gauge: ['a'] }, b: { counter: ['a'], per: ['b'] } } } },
  { ota: 1, name: 'a', validate: { run: ['a'], timeout: 1 }, state: { class: 'none' } },
  {
    ota: 1,
    name: 'a',
    image: { entrypoint: ['/a'], user: 'a:b', workdir: '/a', volumes: ['/a'] },
    listen: [{ ...listen[0], containerPort: 80 }],
    state: { class: 'external' }
  },
  {
    ota: 1,
    name: 'a',
    activate: { run: ['a'], timeout: 1, privileged: false },
    startTimeout: 1,
    handover: { observe: 1 },
    listen,
    health: { probe: { tcp: 'http' } }
  },
  {
    ...minimal,
    version: '1',
    level: 2,
    requires: { daemon: '0.2', os: ['linux'], arch: ['x64'], node: '>=20' },
    env: { A: 'b' },
    startTimeout: 1,
    stop: { signal: 'SIGINT', timeout: 1 },
    shadow: { policy: 'off', window: 1, probe: ['a', 'b'] },
    limits: { memory: 2 ** 20, pids: 1, nofile: 16, disk: 2 ** 20 },
    network: { policy: 'off', expect: ['tcp:db.test:5432'] },
    responsibility: { from: 'command', run: ['a'] },
    health: { probe: { alive: 1 }, interval: 1, badFor: 1, watchdog: 1 },
    eras: ['a']
  },
  {
    ...minimal,
    listen: [{ ...listen[0], proto: 'tcp', spares: 1, proxyProtocol: 'v1' }],
    health: { probe: { http: 'http:/', expect: 200, headers: { Host: 'a.test' } } },
    handover: {
      class: 'overlap',
      proxy: 'bytes',
      split: true,
      warm: 1,
      observe: 1,
      linger: 1,
      drainMax: 1,
      maxPause: 1,
      maxUnavailable: 1,
      groupBy: 'shard'
    },
    responsibility: { fixed: 1 },
    'x-upswell-metrics': {
      http: 'http:/m',
      headers: { 'x-token': 'a' },
      interval: 1,
      read: {
        a: { counter: 'a{b="c"}', per: 'b' },
        b: { gauge: 'b', scale: 2 },
        c: { histogram: 'c' }
      }
    }
  },
  {
    ...minimal,
    state: {
      class: 'snapshot',
      schema: 2,
      from: [1],
      downTo: [1],
      lossOk: true,
      shared: true,
      snapshot: ['a'],
      retired: ['old'],
      kinds: { rows: { is: 'durable', count: 'any' } }
    },
    migrate: { run: ['a'], down: ['a'], timeout: 1 },
    check: { run: ['a'], timeout: 1 },
    health: { probe: { command: ['a'] } }
  },
  {
    ...minimal,
    level: 2,
    listen,
    handover: { proxy: 'hold', trustedProxies: ['192.0.2.0/24', '2001:db8::1'] },
    health: { probe: { tcp: 'http' } },
    assets: { '/assets': 'dist/assets', 'http:/b/': 'b' },
    parts: ['a'],
    params: {
      a: { type: 'boolean', default: true, restart: ['a'] },
      b: { type: 'integer', min: 0, max: 1, restart: 'all' },
      c: { type: 'list', most: 1, of: { type: 'choice', of: ['a'] } },
      d: { type: 'text', max: 1 }
    }
  }
]

/** Errors about the relation between fields, which the schema leaves to the validator. */
const crossField =
  / needs | requires |is required|no listen entry|not listed|cannot be used|must (?:not )?list (?:a|only) schema|above max|no state to|not a cron schedule|not a time zone/

const limits = [...schemaText.matchAll(/"m(?:in|ax)imum": (-?[\d.]+)/g)].map(([, text]) =>
  Number(text)
)
const words = [...schemaText.matchAll(/"(?:enum|const)": (\[[^\]]*\]|"\w+")/g)].flatMap(
  ([, text = '']) => JSON.parse(text) as unknown
)
const numbers = [...new Set(limits.flatMap((limit) => [limit - 1, limit, limit + 0.5, limit + 1]))]
const texts = [
  ...new Set(words),
  '',
  'A b',
  ...[32, 64, 512, 1_024, 4_096].flatMap((size) => ['a'.repeat(size), 'a'.repeat(size + 1)])
]

/** Yields copies of `value` that differ in one place. */
function* mutations(value: unknown): Generator {
  yield* [undefined, null, true, 1, 'a', [], {}]
  if (typeof value === 'number') yield* numbers
  if (typeof value === 'string') yield* texts
  if (Array.isArray(value)) {
    for (const [index, item] of value.entries())
      for (const other of mutations(item)) yield value.with(index, other)
  } else if (typeof value === 'object' && value !== null) {
    for (const key of ['unknown', 'x-custom', '$schema']) yield { ...value, [key]: 1 }
    for (const [key, item] of Object.entries(value))
      for (const other of mutations(item)) yield { ...value, [key]: other }
  }
}

function errorOf(text: string): OtaError | null {
  try {
    decodeOtaJson(fromText(text))
    return null
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE')) return error
    throw error
  }
}

test('the schema and the validator agree on every one-field change', (t) => {
  const disagreements = new Set<string>()
  let count = 0
  for (const sample of samples) {
    t.is(errorOf(JSON.stringify(sample)), null)
    for (const mutated of mutations(sample)) {
      const text = JSON.stringify(mutated ?? null)
      const error = errorOf(text)
      const isValid = validate(JSON.parse(text))
      count += 1
      if (error === null && !isValid) disagreements.add(JSON.stringify(validate.errors?.[0]))
      if (error !== null && isValid && !crossField.test(error.message))
        disagreements.add(error.message)
      for (const key of /^valid keys: (.*);/.exec(error?.hint ?? '')?.[1]?.split(', ') ?? []) {
        if (!schemaText.includes(`"${key}":`)) disagreements.add(`the schema lacks ${key}`)
      }
    }
  }
  t.alike([...disagreements], [])
  t.ok(count > 3_000, `${count} files`)
})

test('the schema accepts the valid fixtures', (t) => {
  const valid = readdirSync('fixtures', { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('/ota.json'))
    .map((path) => readFileSync(`fixtures/${path}`, 'utf8'))
    .filter((text) => errorOf(text) === null)
  t.ok(valid.length >= 5)
  t.alike(
    valid.filter((text) => !validate(JSON.parse(text))),
    []
  )
})
