/** Named metrics from a Prometheus endpoint: their declaration and their values. */
import test from 'brittle'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { hookCommands } from '../../../../lib/core/records/ota-json/hook-commands.ts'
import {
  parsePrintedNumber,
  readingOf,
  scrape
} from '../../../../lib/core/records/prometheus-text.ts'

function declare(metric: object, http = 'web:/metrics') {
  const listen = [{ name: 'web', default: '127.0.0.1:80' }]
  const ota = { ota: 1, name: 'a', start: ['a'], state: { class: 'none' }, listen }
  const text = JSON.stringify({ ...ota, metrics: { http, read: { m: metric } } })
  return decodeOtaJson(Buffer.from(text)).metrics!.read[0]!
}

/** The reading from two pages ten seconds apart. */
function read(declared: object, before: string, now = before): number | null {
  const metric = declare(declared)
  return readingOf(
    metric,
    scrape(now.split('\n'), metric, 10_000),
    scrape(before.split('\n'), metric, 0)
  )
}

test('a gauge sums the matching series', (t) => {
  const page = [
    '# TYPE q gauge',
    'q{code="500",path="a} \\"b\\", c"} 1 1700000000',
    ' q { code = "503", }\t2e1\r',
    'q{code="200"} 300 # {trace="x"} 1',
    'q_max 9',
    'q{code="501"} NaN',
    'q{code="502"} +Inf',
    'q{code="504"}',
    'q{code="505" 7'
  ].join('\n')
  const selectors = ['q', 'q{code="5*"}', 'q{code!="200",path=""}', 'absent']
  t.alike(
    selectors.map((gauge) => read({ gauge }, page)),
    [321, 21, 20, null]
  )
})

test('a counter that has only its type line is zero, unless a series shows a mistake', (t) => {
  const [typed, failed] = ['# TYPE n_total counter', { counter: 'n_total{code="500"}' }]
  t.is(read(failed, typed), 0)
  t.is(read(failed, '# TYPE n counter'), 0)
  t.is(read(failed, typed, `${typed}\nn_total{code="500"} 20`), 2)
  t.is(read(failed, `${typed}\nn_total{status="500"} 20`), null)
  t.is(read({ counter: 'n' }, '# TYPE n counter\nn_total 20'), null)
  t.is(read({ counter: 'm_total' }, typed), null)
})

test('so is one that has series only for other values of its labels', (t) => {
  const [page, failed] = ['n{code="200",verb="get"} 7', { counter: 'n{code="5*"}' }]
  t.is(read(failed, page), 0)
  t.is(read({ counter: 'n{code!="200",verb="get"}' }, page), 0)
  t.is(read(failed, page, `${page}\nn{code="503",verb="get"} 20`), 2)
  t.is(read({ counter: 'n{code="5*",method="get"}' }, page), null)
  t.is(read({ gauge: 'n{code="5*"}' }, page), null)
})

test('but a counter that must not fall is missing then, since the value may be misspelt', (t) => {
  const page = '# TYPE n counter\nn{status="done"} 7'
  t.is(read({ counter: 'n{status="dome"}', bad: 'down' }, page), null)
  t.is(read({ counter: 'n{status="failed"}', bad: 'up' }, page), 0)
  t.is(read({ counter: 'n{status="done"}', bad: 'down' }, '# TYPE n counter'), 0)
})

test('counters give rates and ratios, and nothing after a reset', (t) => {
  const ratio = { counter: 'n{ok="no"}', per: 'n' }
  t.is(read({ counter: 'n' }, 'n 10', 'n 60'), 5)
  t.is(read({ counter: 'n' }, 'n 60', 'n 10'), null)
  t.is(read(ratio, 'n{ok="yes"} 1', 'n{ok="yes"} 4'), 0)
  t.is(read(ratio, 'n{ok="yes"} 1', 'n{ok="yes"} 4\nn{ok="no"} 1'), 0.25)
  t.is(read(ratio, 'n{ok="yes"} 1'), null)
  t.is(read({ histogram: 'h' }, 'h_sum 1\nh_count 1', 'h_sum 7\nh_count 4'), 2)
  t.is(read({ histogram: 'h', scale: 1_000 }, 'h_sum 1\nh_count 1', 'h_sum 2\nh_count 5'), 250)
})

test('mistakes in the declaration are named', async (t) => {
  await t.exception(() => declare({ gauge: 'a' }, 'admin:/metrics'), /no listen entry "admin"/)
  await t.exception(() => declare({ gauge: 'a' }, '/metrics'), /LISTEN:\/path/)
  await t.exception(() => declare({ gauge: 'a' }, 'http://a.test/metrics'), /LISTEN:\/path/)
  await t.exception(() => declare({ gauge: 'a', counter: 'b' }), /exactly one/)
  await t.exception(() => declare({ gauge: 'a', per: 'b' }), /only valid for a counter/)
  for (const gauge of ['rate(a[5m])', 'a{b=~"c"}', 'a{b="c"', ''])
    await t.exception(() => declare({ gauge }), /read.m.gauge: expected NAME/)
})

function withMetrics(metrics: object, key = 'metrics') {
  const ota = { ota: 1, name: 'a', start: ['a'], state: { class: 'none' }, [key]: metrics }
  return decodeOtaJson(Buffer.from(JSON.stringify(ota)))
}

test('a reading from a command needs no page, and is reviewed', (t) => {
  const ota = withMetrics({ read: { m: { counter: ['a', 'b'], per: ['c'] } } })
  t.alike(hookCommands(ota), [
    { name: 'metric m', run: ['a', 'b'] },
    { name: 'metric m', run: ['c'] }
  ])
})

const declareOnly = (m: object, key?: string) => () => withMetrics({ read: { m } }, key)

test('mistakes in a reading from a command are named', async (t) => {
  await t.exception(declareOnly({ gauge: 'height' }), /metrics.http: is required to read a series/)
  await t.exception(declareOnly({ gauge: 'cli height' }), /expected NAME/)
  await t.exception(declareOnly({ gauge: [] }), /must start with a program name/)
  await t.exception(declareOnly({ gauge: ['a', '{stat}'] }), /unknown placeholder/)
  await t.exception(declareOnly({ histogram: ['a'] }), /expected a string/)
  await t.exception(declareOnly({ gauge: ['a'] }, 'x-upswell-metrics'), /cannot be used with/)
})

test('a command prints exactly one number', (t) => {
  const numbers = ['7\r\n', ' -1.5e2 ', '"12"', '0x1F', '"0x10"', '.5']
  t.alike(numbers.map(parsePrintedNumber), [7, -150, 12, 31, 16, 0.5])
  for (const text of ['', '\n', '1,234', '1 2', '"7', 'null', 'NaN', '1e999', '0b1', '7 blocks'])
    t.is(parsePrintedNumber(text), null, text)
})
