/** Reads the section of `ota.json` that declares the app's readings. Errors are `BAD_TREE`. */
import { showHidden } from '../../base/user-text.ts'
import { parseSeries } from '../prometheus-text.ts'
import { readStart, type CommandScope } from './commands.ts'
import { publishedProgressKey } from './editor-forms.ts'
import type { Field } from './field.ts'
import { readHeaders } from './probe-headers.ts'
import type {
  Argv,
  Listen,
  MetricSource,
  MetricsEndpoint,
  OtaJson,
  ScrapedMetric,
  Selector
} from './types.ts'

/** Older nodes reject unknown keys unless they start with `x-`. */
const formerKey = 'x-upswell-metrics'
export const metricsKeys = ['metrics', formerKey] as const
export const readingsMax = 16

export function readMetrics(
  get: (key: (typeof metricsKeys)[number]) => Field,
  entries: readonly Listen[],
  scope: CommandScope
): Pick<OtaJson, 'metrics'> {
  const [current, former] = metricsKeys.map((key) =>
    get(key).or(null, (field) => readEndpoint(field, entries, scope))
  )
  if (current && former)
    get(formerKey).fail('cannot be combined with "metrics"', 'move its readings to "metrics"')
  if (former?.read.some(({ bad }) => bad !== undefined))
    get(formerKey).fail('does not support "bad"', 'rename this key to "metrics"')
  if (former && metricCommands(former).length > 0)
    get(formerKey).fail('cannot be used with commands', 'rename this key to "metrics"')
  if (current) return { metrics: { key: 'metrics', ...current } }
  return former ? { metrics: former } : {}
}

function readEndpoint(
  field: Field,
  entries: readonly Listen[],
  scope: CommandScope
): MetricsEndpoint {
  const get = field.object('http', 'headers', 'interval', 'read')
  const page = get('http').or(null, (value) => readPage(value, entries))
  const read = get('read')
    .entries(readingsMax)
    .map(([name, value]) => readMetric(name, value, scope))
  if (read.length === 0) get('read').fail('expected at least one metric')
  const intervalMs = get('interval').or(5_000, (value) => value.seconds(0.1, 3_600))
  const headers = get('headers').or({}, (value) => ({ headers: readHeaders(value) }))
  if (page === null && read.flatMap(sourcesOf).some((source) => 'name' in source))
    get('http').fail(
      'is required to read a series',
      'set it to LISTEN:/path, or write a command as a list, such as ["./cli", "height"]'
    )
  if (page === null) get('headers').or(null, (value) => value.fail('needs "http" beside it'))
  return { ...page, ...headers, intervalMs, read }
}

function readPage(field: Field, entries: readonly Listen[]): { listen: string; path: string } {
  const [, listen = '', path = ''] = /^([^:]*):(\/(?!\/)[!-~]*)$/.exec(field.text(512)) ?? []
  if (path === '') field.fail('expected LISTEN:/path, in ASCII without spaces')
  if (!entries.some(({ name }) => name === listen)) field.fail(`no listen entry "${listen}"`)
  return { listen, path }
}

export function sourcesOf(metric: ScrapedMetric): readonly MetricSource[] {
  if ('gauge' in metric) return [metric.gauge]
  return metric.per === null ? [metric.counter] : [metric.counter, metric.per]
}

/** The commands from which readings come, with the name of each reading. */
export function metricCommands(
  metrics: MetricsEndpoint | undefined
): readonly { readonly name: string; readonly run: Argv }[] {
  return (metrics?.read ?? []).flatMap((metric) =>
    sourcesOf(metric).flatMap((source) => ('run' in source ? { name: metric.name, ...source } : []))
  )
}

function readMetric(name: string, field: Field, scope: CommandScope): ScrapedMetric {
  if (!/^[A-Za-z0-9][\w.-]{0,63}$/.test(name)) {
    field.fail('a metric name has 1 to 64 letters, digits, ".", "_" or "-"')
  }
  const get = field.object(
    'gauge',
    'counter',
    'per',
    'histogram',
    'scale',
    'bad',
    'progress',
    publishedProgressKey
  )
  const [kind, second] = (['gauge', 'counter', 'histogram'] as const).filter((key) =>
    get(key).or(false, () => true)
  )
  if (kind === undefined || second !== undefined) {
    return field.fail('expected exactly one of gauge, counter, histogram')
  }
  const scale = get('scale').or(1, (value) => value.number(1e-9, 1e9))
  const bad = get('bad').or({}, (value) => ({ bad: value.oneOf('down', 'up') }))
  const canRise =
    'bad' in bad && bad.bad === 'down' && kind !== 'histogram' && get('per').or(true, () => false)
  const common = { name, scale, ...bad, ...readProgress(get, canRise) }
  const readSource = (value: Field): MetricSource =>
    value.isList ? { run: readStart(value, scope) } : readSelector(value)
  if (kind === 'counter')
    return { ...common, counter: readSource(get(kind)), per: get('per').or(null, readSource) }
  get('per').or(null, (value) => value.fail('is only valid for a counter'))
  if (kind === 'gauge') return { ...common, gauge: readSource(get(kind)) }
  const selector = readSelector(get(kind))
  const part = (suffix: string): Selector => ({ ...selector, name: selector.name + suffix })
  return { ...common, counter: part('_sum'), per: part('_count') }
}

function readProgress(
  get: (key: 'progress' | typeof publishedProgressKey) => Field,
  canRise: boolean
): Pick<ScrapedMetric, 'progress'> {
  const field = get('progress').orPublished(get(publishedProgressKey))
  if (field.or(true, () => false)) return {}
  if (field.bool() && !canRise)
    field.fail(
      'needs "bad": "down", and a gauge or a counter without "per"',
      'only a reading that must keep rising is progress'
    )
  return { progress: field.bool() }
}

function readSelector(field: Field): Selector {
  const text = field.text(512).trim()
  const parsed = parseSeries(text)
  if (parsed?.rest === '') return parsed.series
  return field.fail(
    `expected NAME or NAME{LABEL="VALUE",…}, got "${showHidden(text)}"`,
    text.includes('{')
      ? 'compare labels with = or !=; a value can end in * to match a prefix'
      : 'name a series of the page, or write a command as a list, such as ["./cli", "height"]'
  )
}
