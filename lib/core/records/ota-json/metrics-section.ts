/** Declares the section of `ota.json` that has the app's readings. */
import { showHidden } from '../../base/user-text.ts'
import {
  parseSeries,
  type MetricSource,
  type MetricSources,
  type Selector
} from '../prometheus-text.ts'
import { publishedProgressKey } from './editor-forms.ts'
import type { Field } from './field.ts'
import { requestHeaders } from './probes.ts'
import {
  boolean,
  command,
  exactlyOne,
  keysMatching,
  listOr,
  number,
  oneOf,
  seconds,
  section,
  table,
  text,
  withNames,
  type Scope,
  type ValueOf
} from './shape.ts'

export type ScrapedMetric = { readonly name: string } & ValueOf<typeof reading>

export const readingsMax = 16
const readingNamePattern = /^[A-Za-z0-9][\w.-]{0,63}$/
const kinds = ['gauge', 'counter', 'histogram']

const series = text(512)
  .with({ pattern: String.raw`^\s*[A-Za-z_:][\w:]*\s*(\{.*\})?\s*$` })
  .map(parseSelector)
const source = listOr(
  command.map((run) => ({ run })),
  series
)

const readingKeys = section('readingKeys', {
  gauge: source.optional(), // Reads the current value.
  counter: source.optional(), // Reads the increase per second.
  per: source.orNull(), // Divides the increase of `counter` by that of this counter instead.
  histogram: series.optional(), // Reads the mean of the new observations of a histogram or summary.
  // Multiplies the metric. Use it for small values, because the gate keeps three decimal places.
  scale: number(1e-9, 1e9).default(1),
  // The direction of a regression: `down` to under half of the worst normal value, or `up` to over
  // twice that.
  bad: oneOf('down', 'up').optional(),
  // Whether a metric with `"bad": "down"` must keep rising, as a block height must. `false` says
  // that it may pause. Without the key, nodes go by how it has moved.
  progress: boolean.optional().publishedAs(publishedProgressKey)
}).with({ ...exactlyOne(kinds), dependencies: { per: ['counter'] } })

const reading = readingKeys.map(({ gauge, counter, per, histogram, ...common }, field) => {
  const [value, second] = [gauge, counter, histogram].filter((one) => one !== undefined)
  if (value === undefined || second !== undefined)
    return field.fail(`expected exactly one of ${kinds.join(', ')}`)
  if (common.progress === true && (common.bad !== 'down' || histogram || per)) {
    const reason = 'needs "bad": "down", and a gauge or a counter without "per"'
    for (const key of ['progress', publishedProgressKey])
      field.refuse(key, reason, 'only a metric that must keep rising is progress')
  }
  if (counter === undefined) field.refuse('per', 'is only valid for a counter')
  const sources: MetricSources = histogram
    ? { counter: withSuffix(histogram, '_sum'), per: withSuffix(histogram, '_count') }
    : counter
      ? { counter, per }
      : { gauge: value }
  return { ...common, ...sources }
})

const readings = table(readingsMax, reading, (name, field) => {
  if (!readingNamePattern.test(name))
    field.fail('a metric name has 1 to 64 letters, digits, ".", "_" or "-"')
})
  .with({ minProperties: 1, ...keysMatching(readingNamePattern) })
  .map((all, field) => (all.size > 0 ? withNames(all) : field.fail('expected at least one metric')))

export const metrics = section('metrics', {
  // The Prometheus page, as `LISTEN:/path`. Required unless every metric comes from a command.
  http: text(512).with({ pattern: '^[^:]+:/[!-~]*$' }).map(parsePage).optional(),
  headers: requestHeaders.optional(), // Request headers, such as `Host`.
  interval: seconds(0.1, 3_600).default(5), // Time between samples.
  // Up to 16 metrics by name, each with one of `gauge`, `counter` and `histogram`. These select
  // series, as in `jobs_total{code="5*"}`, which are summed. Instead of series, `gauge`, `counter`
  // and `per` can be a command that prints one number within 10 seconds; it runs like `verify.run`,
  // and needs newer nodes.
  read: readings
}).map(({ http, ...rest }, field) => {
  const hint = 'set it to LISTEN:/path, or write a command as a list, such as ["./cli", "height"]'
  if (http === undefined && rest.read.flatMap(sourcesOf).some((one) => 'name' in one))
    field.at('http').fail('is required to read a series', hint)
  if (http === undefined) field.refuse('headers', 'needs "http" beside it')
  // `listen` and `path` are absent if every reading comes from a command.
  return { ...http, ...rest }
})

/** The section under its first name, which nodes that did not know it ignored. */
export const formerMetrics = metrics.map((former, field) => {
  const hint = 'rename this key to "metrics"'
  if (former.read.some(({ bad }) => bad !== undefined)) field.fail('does not support "bad"', hint)
  return metricCommands(former).length > 0
    ? field.fail('cannot be used with commands', hint)
    : former
})

function withSuffix(selector: Selector, suffix: string): Selector {
  return { ...selector, name: selector.name + suffix }
}

function parsePage(page: string, field: Field, scope: Scope): { listen: string; path: string } {
  const [, listen = '', path = ''] = /^([^:]*):(\/(?!\/)[!-~]*)$/.exec(page) ?? []
  if (path === '') field.fail('expected LISTEN:/path, in ASCII without spaces')
  if (!scope.listen.some(({ name }) => name === listen)) field.fail(`no listen entry "${listen}"`)
  return { listen, path }
}

export function sourcesOf(metric: ScrapedMetric): readonly MetricSource[] {
  if ('gauge' in metric) return [metric.gauge]
  return metric.per === null ? [metric.counter] : [metric.counter, metric.per]
}

/** The commands from which readings come, with the name of each reading. */
export function metricCommands(
  endpoint: { readonly read: readonly ScrapedMetric[] } | undefined
): readonly { readonly name: string; readonly run: readonly string[] }[] {
  return (endpoint?.read ?? []).flatMap((metric) =>
    sourcesOf(metric).flatMap((one) => ('run' in one ? { name: metric.name, ...one } : []))
  )
}

function parseSelector(written: string, field: Field): Selector {
  const parsed = parseSeries(written.trim())
  if (parsed?.rest === '') return parsed.series
  return field.fail(
    `expected NAME or NAME{LABEL="VALUE",…}, got "${showHidden(written.trim())}"`,
    written.includes('{')
      ? 'compare labels with = or !=; a value can end in * to match a prefix'
      : 'name a series of the page, or write a command as a list, such as ["./cli", "height"]'
  )
}
