// The files that `env import` is given, written as each program writes them.
import test from 'brittle'
import { parseAssignments } from '../../../../lib/cli/publish/variables/read-assignments.ts'
import { errorMessage } from '../../../../lib/core/base/errors.ts'
import { parseEnvFile } from '../../../../lib/host/config/env-file.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { seedFor } from '../../../support/publisher/simulation.ts'

type Env = Record<string, string>

function read(text: string): { env: Env; said: string; isRefused: boolean } {
  const lines: string[] = []
  const out = { warn: (line: string) => void lines.push(line) }
  try {
    const all = parseAssignments({ out }, Buffer.from(text), 'f')
    const env = Object.fromEntries(all.map(({ name, value }) => [name, value]))
    return { env, said: lines.join('\n'), isRefused: false }
  } catch (error) {
    return { env: {}, said: [...lines, errorMessage(error)].join('\n'), isRefused: true }
  }
}

const random = new SeededRandom(seedFor(1))
const below = (limit: number): number => Math.floor(random.next() * limit)
const pick = (items: readonly string[]): string => items[below(items.length)]!

const each = (write: (name: string, value: string) => string, gap = '\n') => {
  return (env: Env) =>
    `${Object.entries(env)
      .map(([name, value]) => write(name, value))
      .join(gap)}\n`
}
const shell = (value: string): string => `'${value.replaceAll("'", "'\\''")}'`
const escaped = (value: string, special: RegExp): string =>
  `"${value.replaceAll(special, '\\$&').replaceAll('\n', '\\n')}"`
const columns = each((name, value) => `${`${name}:`.padEnd(14)}${value}`)

function herokuShell(value: string): string {
  if (/^[\w./é-]*$/.test(value)) return value
  return /['\n]/.test(value) ? escaped(value, /["\\$`!]/g) : `'${value.replaceAll('\\', '\\\\')}'`
}

function yaml(value: string): string {
  if (/^\S[^]*\n[^]*\S$/.test(value)) return `|-\n${value.replaceAll(/^(?=.)/gm, '  ')}`
  return /[\n\t]/.test(value) ? JSON.stringify(value) : `'${value.replaceAll("'", "''")}'`
}

/** Whether the format writes every value exactly, and its writer. */
const formats: Record<string, [isExact: boolean, write: (env: Env) => string]> = {
  json: [true, (env) => JSON.stringify(env, null, 2)],
  'dokku json-list': [
    true,
    (env) => JSON.stringify(Object.entries(env).map(([name, value]) => ({ name, value })))
  ],
  'dokku exports': [true, each((name, value) => `export ${name}=${shell(value)}`)],
  'dokku shell': [true, each((name, value) => `${name}=${shell(value)}`, ' ')],
  'dokku docker-args': [true, each((name, value) => `--env=${name}=${shell(value)}`, ' ')],
  'dokku envfile': [false, each((name, value) => `${name}=${escaped(value, /["\\$`!]/g)}`)],
  'dokku config:show': [false, (env) => `=====> shop env vars\n${columns(env)}`],
  'dokku pretty': [false, columns],
  'heroku config': [false, (env) => `=== shop Config Vars\n\n${columns(env)}`],
  'heroku --shell': [false, each((name, value) => `${name}=${herokuShell(value)}`)],
  vercel: [
    false,
    (env) =>
      `# Created by Vercel CLI\n${each((name, value) => `${name}="${value.replaceAll('\n', '\\n')}"`)(env)}`
  ],
  'doppler env': [true, each((name, value) => `${name}=${escaped(value, /["\\]/g)}`)],
  'doppler yaml': [true, each((name, value) => `${name}: ${yaml(value)}`)]
}

for (const [format, [isExact, write]] of Object.entries(formats)) {
  test(`${format}: each value arrives, or a warning names its variable`, (t) => {
    const parts = [...'ab1é/.-:=#$!`\\"\'{}, \n'.split(''), '${A}', '\\n', '{"a":"b"}']
    const wrong: string[] = []
    let same = 0
    for (let run = 0; run < 400; run++) {
      // Columns cannot show a space at either end of a value.
      const value = Array.from({ length: below(6) }, () => pick(parts)).join('')
      const given = write === columns || /config/.test(format) ? value.trim() : value
      const text = write({ FIRST: 'one', MIDDLE_NAME: given, PORT: '3000', LAST: 'two' })
      const { env, said } = read(text)
      const { MIDDLE_NAME: got, ...others } = env
      if (got === given) same++
      const isRight = got === given || (!isExact && said.includes('MIDDLE_NAME'))
      if (!isRight || JSON.stringify(others) !== '{"FIRST":"one","LAST":"two"}') wrong.push(text)
    }
    t.alike(wrong.slice(0, 3), [])
    t.ok(same > 250, `${same} of 400 values are exact`)
  })
}

test("a developer's file keeps its values, with a warning where programs disagree", (t) => {
  for (const [written, value, warning] of [
    ['"Summer\\!24x"', 'Summer\\!24x', 'backslash before !'],
    ['"${APP_NAME}"', '${APP_NAME}', 'contains $'],
    ['postgres://u:$PASSWORD@db', 'postgres://u:$PASSWORD@db', 'contains $'],
    ['$(op read x)', '$(op read x)', 'contains $'],
    ['op://shop/stripe/key', 'op://shop/stripe/key', 'refers to a secret'],
    ["'op://shop/stripe/key'", 'op://shop/stripe/key', 'refers to a secret'],
    ['secret ', 'secret', 'ends with a space'],
    ['one\\ntwo', 'one\\ntwo', 'contains a backslash'],
    ['1\nNAME=2', '2', 'several values'],
    ["'${APP_NAME} '", '${APP_NAME} ', null],
    ['5$', '5$', null]
  ] as const) {
    const { env, said } = read(`NAME=${written}\n`)
    t.alike(env, { NAME: value })
    t.ok(warning === null ? said === '' : said.includes(warning) && said.includes(' NAME '), said)
  }
  const { env, said } = read('PORT=3000\nA=1\n')
  t.alike([env, said.startsWith('f:1: PORT is left out')], [{ A: '1' }, true])
  t.ok(read('PORT=3000\n').said.endsWith('sets no variable'))
})

test('only a comment on the line of a YAML value causes a warning', (t) => {
  t.is(read('A: one\n  # why\nB: two\n\n    # more\n').said, '')
  t.ok(read('A: one #two\n  # why\n').said.includes('the value of A ends before #'))
})

test('JSON and YAML keep the text of their values, and other structures are refused', (t) => {
  const account = '{"key":"one\\ntwo"}'
  for (const [text, env] of [
    ['\ufeff// c\r\n{"A": 1.10, "B": true, "C": null,}', { A: '1.10', B: 'true' }],
    ['{"A":12345678901234567890,"B":"//{state}"}', { A: '12345678901234567890', B: '//{state}' }],
    ['{"A":{"computed":"x","note":""},"Smtp:Host":"y"}', { A: 'x', Smtp__Host: 'y' }],
    [
      '---\nA: 1.10\nB: >-\n  one\n  two\n\nC: |\n  x\nD:\n',
      { A: '1.10', B: 'one two', C: 'x\n', D: '' }
    ],
    ['A: one\n  two\nB: "\\u00e9\\\n  x"', { A: 'one two', B: 'éx' }],
    [`A="${account}"\nB="{\\n "a": 1\\n}"`, { A: account, B: '{\n "a": 1\n}' }]
  ] as const)
    t.alike(read(text).env, env)
  for (const text of [
    '{"A": "hunter2"',
    '{"A": {"b": "hunter2"}}',
    '{"hunter2!": "x"}',
    '[{"hunter2": 1}]',
    'A:\n  b: hunter2',
    'A: [hunter2]',
    'A: x\nhunter2',
    'A="hunter2\nB=1',
    'A="1" B="hunter2"',
    '--env=A --env=hunter2'
  ]) {
    const { isRefused, said } = read(text)
    t.ok(isRefused && !said.includes('hunter2'), said)
  }
})

test('no later line of a wrapped secret becomes a name, or is quoted', (t) => {
  const leaks: string[] = []
  for (let run = 0; run < 3_000; run++) {
    const bytes = Buffer.from(Array.from({ length: 49 + below(90) }, () => below(256)))
    const encoded = bytes.toString('base64')
    const secret = below(2) === 0 ? encoded : encoded.replaceAll('+', '-').replaceAll('/', '_')
    const [first, ...rest] = secret.match(new RegExp(`.{1,${pick(['60', '64', '76'])}}`, 'g'))!
    const text = `A=1\nSECRET_KEY=${[first, ...rest].join(pick(['\n', '\r\n', '\n  ']))}\nB=\n`
    const { env, said } = read(text)
    const server = parseEnvFile(Buffer.from(text))
    const names = Object.keys({ ...env, ...server.env }).join()
    const shown = said + JSON.stringify([server.errors, server.ambiguities])
    const pieces = rest.map((line) => line.replaceAll('=', ''))
    // Capitals or words, as in DEBUG= and db_pass=, cannot be told from a name.
    if (/^[A-Z]{4,}=$|^[A-Z\d]*_[A-Z\d_]*=$/.test(rest[0] ?? '')) continue
    if (
      /^(?:[a-z][a-z\d]*_[a-z\d_]+|(?=.{5})[A-Za-z][a-z]+(?:_*[A-Z][a-z]{2,})*)=$/.test(
        rest[0] ?? ''
      )
    )
      continue
    const isQuoted = pieces.some((piece) => piece.length > 4 && shown.includes(piece))
    const isNamed = rest.length === 0 || said.includes('SECRET_KEY')
    if (isQuoted || !isNamed || !['', 'A,SECRET_KEY,B'].includes(names)) leaks.push(text)
  }
  t.alike(leaks.slice(0, 3), [])
  const key = 'q3Zr8mK1'.repeat(8)
  t.alike(read(`KEY=${key}\nhT4kWq9ZrB2mXc7VnL0pYg==\n`).env, { KEY: key }, 'its first line stays')
  t.alike(read(`KEY=\n${key.slice(0, 42)}Q=\n`).env, { KEY: '' })
  const token = '0123456789abcdef'.repeat(2)
  for (const name of ['db_pass', 'dns', 'TLS', 'S3creds'])
    t.alike(parseEnvFile(Buffer.from(`token=${token}\n${name}=\n`)).env, { token, [name]: '' })
  const words = ['db_pass', 'options', 'ftpPass', 'databaseReplicaPass', 'Smtp__Hosts']
  for (const name of [...words, 'DEBUG', 'VERBOSE', 'API_KEY', 'S3_HOST', 'apiKey', 'http_proxy'])
    t.alike(read(`KEY=${key}\n${name}=\n`), {
      env: { KEY: key, [name]: '' },
      said: '',
      isRefused: false
    })
})

test('a file that a server accepts is imported with the same values', (t) => {
  const parts = ['\n', '\nB=', ': ', "'\\''", ...'an#=$;{\\"\' '.split('')]
  const different: string[] = []
  for (let run = 0; run < 5_000; run++) {
    const quote = pick(['', '"', "'"])
    const value = Array.from({ length: below(6) }, () => pick(parts)).join('')
    const text = `${pick(['', '# c\n', '; {\n', '# Created by Vercel CLI\n'])}A=${quote}${value}${quote}\n`
    const { env, errors, ambiguities } = parseEnvFile(Buffer.from(text))
    if (errors.length > 0 || ambiguities.some(({ isMisread }) => isMisread)) continue
    if (JSON.stringify(read(text).env) !== JSON.stringify(env)) different.push(text)
  }
  t.alike(different.slice(0, 3), [])
})
