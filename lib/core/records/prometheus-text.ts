/** Reads selected series from the Prometheus and OpenMetrics text formats. */

/** Values by label set. */
type Samples = ReadonlyMap<string, number>

/** What one scrape found for a metric. */
export interface Scraped {
  readonly atMs: number
  readonly values: Samples
  readonly per: Samples | null
}

const labelPattern = /^\s*(\w+)\s*(!?=)\s*"((?:[^"\\]|\\.)*)"\s*(?:,|(?=\}))/
const lineMax = 16_384
const minSimilarity = 0.5
const similarSeriesMax = 3

/** Parses the `name{label="value"}` at the start of `text`. Values stay escaped. */
export function parseSeries(text: string): { series: Selector; rest: string } | null {
  const [start = '', name, brace] = /^([A-Za-z_:][\w:]*)(\s*\{)?/.exec(text) ?? []
  if (name === undefined) return null
  const labels: Selector['labels'][number][] = []
  let rest = text.slice(start.length)
  if (brace === undefined) return { series: { name, labels }, rest }
  for (let match = labelPattern.exec(rest); match !== null; match = labelPattern.exec(rest)) {
    labels.push({ name: match[1] ?? '', isNegated: match[2] === '!=', value: match[3] ?? '' })
    rest = rest.slice(match[0].length)
  }
  rest = rest.trimStart()
  return rest.startsWith('}') ? { series: { name, labels }, rest: rest.slice(1) } : null
}

/** Skips malformed lines and values that are not finite. `printed` has the numbers of commands. */
export function scrape(
  lines: readonly string[],
  metric: MetricQuery,
  atMs: number,
  printed: ReadonlyMap<MetricSource, number> = new Map()
): Scraped {
  const samplesOf = (source: MetricSource): Samples => {
    if ('name' in source) return select(lines, source)
    const value = printed.get(source)
    return new Map(value === undefined ? [] : [['', value]])
  }
  if ('gauge' in metric) return { atMs, values: samplesOf(metric.gauge), per: null }
  const values = samplesOf(metric.counter)
  if (metric.per !== null) return { atMs, values, per: samplesOf(metric.per) }
  const isZero = values.size === 0 && isUnused(lines, metric.counter, metric.bad)
  return { atMs, values: isZero ? new Map([['', 0]]) : values, per: null }
}

/**
 * A counter has no series for a set of labels until its first increase. It is known from a series with other
 * values of those labels, or from its type, which many clients print. The first sign does not count for a counter
 * that must not fall: with a misspelt value, it would read zero on every version and never find a fault.
 */
function isUnused(
  lines: readonly string[],
  source: MetricSource,
  bad: MetricQuery['bad']
): boolean {
  if (!('name' in source)) return false
  const { name, labels } = source
  const anyValues = labels.map((label) => ({ name: label.name, value: '', isNegated: true }))
  if (select(lines, { name, labels: anyValues }).size > 0) return bad !== 'down'
  // OpenMetrics leaves the suffix out of this line.
  const types = [name, name.replace(/_total$/, '')].map((family) => `# TYPE ${family} counter`)
  const hasType = lines.some((line) => types.includes(line.trim()))
  // Series under a similar name show that the name is wrong.
  const hasSeries = [name, `${name}_total`, name.replace(/_total$/, '')].some(
    (one) => select(lines, { name: one, labels: [] }).size > 0
  )
  return hasType && !hasSeries
}

/** The one number in a command's output, or null. JSON-RPC replies often quote it, or use hex. */
export function parsePrintedNumber(output: string): number | null {
  const [, , text] =
    /^("?)([+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|0x[\da-f]+)\1$/i.exec(output.trim()) ?? []
  return Number.isFinite(Number(text)) ? Number(text) : null
}

/** As it is written in `ota.json`. */
export function formatSelector({ name, labels }: Selector): string {
  const parts = labels.map((one) => `${one.name}${one.isNegated ? '!=' : '='}"${one.value}"`)
  return parts.length === 0 ? name : `${name}{${parts.join()}}`
}

function pairsOf(name: string): ReadonlySet<string> {
  return new Set(Array.from(name.slice(1), (_, at) => name.slice(at, at + 2).toLowerCase()))
}

/** The series of a page whose names share most pairs of letters with that of `wanted`. */
export function similarSeries(lines: readonly string[], wanted: Selector): readonly string[] {
  const own = pairsOf(wanted.name)
  return lines
    .flatMap((line) => (line.length <= lineMax && parseSeries(line.trimStart())?.series) || [])
    .map((series) => {
      const pairs = [...pairsOf(series.name)]
      const shared = pairs.filter((pair) => own.has(pair)).length
      return { series, similarity: (2 * shared) / (own.size + pairs.length) }
    })
    .filter(({ similarity }) => similarity >= minSimilarity)
    .toSorted((a, b) => b.similarity - a.similarity)
    .slice(0, similarSeriesMax)
    .map(({ series }) => formatSelector(series))
}

/** Many clients omit a counter until its first increase, so a ratio needs only its denominator. */
export function isPresent({ values, per }: Scraped): boolean {
  return (per ?? values).size > 0
}

/** The reading of a metric; null if it is absent, was reset, or its denominator did not change. */
export function readingOf(metric: MetricQuery, now: Scraped, before?: Scraped): number | null {
  if (!isPresent(now)) return null
  if ('gauge' in metric)
    return [...now.values.values()].reduce((sum, value) => sum + value * metric.scale, 0)
  if (before === undefined) return null
  const per = now.per === null ? (now.atMs - before.atMs) / 1_000 : increase(now.per, before.per)
  const value = (increase(now.values, before.values) / per) * metric.scale
  return Number.isFinite(value) ? value : null
}

/** NaN if a series went down. */
function increase(now: Samples, before: Samples | null): number {
  let sum = 0
  for (const [key, value] of now) {
    const change = value - (before?.get(key) ?? 0)
    sum += change < 0 ? Number.NaN : change
  }
  return sum
}

function select(lines: readonly string[], selector: Selector): Samples {
  const samples = new Map<string, number>()
  for (const line of lines) {
    const text = line.trimStart()
    const parsed =
      text.startsWith(selector.name) && text.length <= lineMax ? parseSeries(text) : null
    if (parsed === null || !matches(parsed.series, selector)) continue
    const value = Number(/\S+/.exec(parsed.rest)?.[0])
    const labels = parsed.series.labels.map((label) => `${label.name}="${label.value}"`)
    if (Number.isFinite(value)) samples.set(labels.toSorted().join(), value)
  }
  return samples
}

function matches(series: Selector, selector: Selector): boolean {
  if (series.name !== selector.name) return false
  return selector.labels.every(({ name, value, isNegated }) => {
    const actual = series.labels.find((label) => label.name === name)?.value ?? ''
    const isEqual = value.endsWith('*') ? actual.startsWith(value.slice(0, -1)) : actual === value
    return isEqual !== isNegated
  })
}

/** Selects the Prometheus series of one name that match all the labels. */
export interface Selector {
  readonly name: string
  readonly labels: readonly {
    readonly name: string
    /** A final `*` matches any text. */
    readonly value: string
    readonly isNegated: boolean
  }[]
}

/** Series of the metrics page, or a command that prints one number. */
export type MetricSource = Selector | { readonly run: readonly string[] }

/** A gauge, or the increase of a counter per second or per increase of another counter. */
export type MetricSources =
  | { readonly gauge: MetricSource }
  | { readonly counter: MetricSource; readonly per: MetricSource | null }

type MetricQuery = MetricSources & {
  readonly name: string
  readonly scale: number
  readonly bad?: 'down' | 'up' | null
}
