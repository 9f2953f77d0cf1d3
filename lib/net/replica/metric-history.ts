/**
 * Keeps histograms (sketches) of an app's metrics, to compare the time since an enrolment (when the node
 * joined a rollout's stage) with the baseline before it. Also converts request rates for the node's status.
 */

import { fromText, toText } from '../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { HOUR } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import type { StatusReport, VersionRates } from '../../core/records/status-report.ts'
import type { AnalysisView } from '../../core/rollout/analysis/types.ts'
import { bucketOf, rateBucketOf, Sketch } from '../../core/rollout/gate/quantile-test.ts'
import type { MetricSpec } from '../../core/rollout/plan/gate-extensions.ts'
import { readingScale as scale, scaleReading } from '../../core/rollout/plan/metric-reading.ts'
import type { MetricMeasurements } from '../../core/rollout/state/input.ts'
import type { RolloutMemory } from '../../core/rollout/state/memory.ts'
import { fromZ32 } from '../../core/trust/z32.ts'

/** One metric value reported by the app. */
export interface MetricValue {
  /** The z32 id of the reporting release. */
  readonly release: string
  readonly name: string
  readonly value: number
}

/** The aggregated readings of one metric within a span. */
interface MetricSpan {
  readonly sketch: Sketch
  /** Sum of the readings, in thousandths; for rates. */
  sum: number
}

interface Span {
  readonly fromMs: number
  readonly release: string
  readonly tallies: Map<string, MetricSpan>
}

/** Enough for a day of hourly spans plus those started by rollouts. */
const spansMax = 64
/**
 * The app's metrics before and after an upgrade, as sketches per time span. They are saved to a
 * file so that the baseline survives a daemon restart. Only one bucket number per metric listed in
 * the policy leaves the node.
 */
export class MetricHistory {
  readonly #disk: Disk
  readonly #log: Log
  readonly #path: string
  #spans: Span[]
  /** Spans that began before this time take no more readings. */
  #openFromMs: number

  private constructor(disk: Disk, log: Log, path: string, spans: Span[]) {
    this.#disk = disk
    this.#log = log
    this.#path = path
    this.#spans = spans
    this.#openFromMs = spans.at(-1)?.fromMs ?? 0
  }

  /** An unreadable file is logged and treated as empty. */
  static async open(disk: Disk, log: Log, path: string): Promise<MetricHistory> {
    const spans = await orNull(async () => {
      const bytes = await disk.read(path)
      return bytes === null ? [] : decodeSpans(toText(bytes))
    })
    if (spans === null) log('readings-unread', { path })
    return new MetricHistory(disk, log, path, spans ?? [])
  }

  /** Moves the spans along with the enrolments after a clock jump. */
  shiftTimes(shift: (ms: number) => number): void {
    this.#spans = this.#spans.map((span) => ({ ...span, fromMs: shift(span.fromMs) }))
  }

  /** Records a reading. Negative or excessively large values are ignored. */
  add({ release, name, value }: MetricValue, nowMs: number): void {
    const scaled = scaleReading(value)
    if (scaled === null) return
    const tally = this.#tally(release, name, nowMs)
    tally.sketch.add(scaled)
    tally.sum += scaled
  }

  /** Records many readings: a sketch of their scaled values, and their unscaled sum. */
  merge(
    { release, name, sketch, sum }: Omit<MetricValue, 'value'> & MetricSpan,
    nowMs: number
  ): void {
    const tally = this.#tally(release, name, nowMs)
    tally.sketch.merge(sketch)
    tally.sum += Math.round(sum * scale)
  }

  #tally(release: string, name: string, nowMs: number): MetricSpan {
    const span = this.#openSpan(release, nowMs)
    const tally = span.tallies.get(name) ?? { sketch: new Sketch(), sum: 0 }
    span.tallies.set(name, tally)
    return tally
  }

  /** Starts a new span at enrolment and saves the baseline. */
  async cut(atMs: number): Promise<void> {
    const last = this.#spans.at(-1)
    if (last === undefined) return
    this.#openFromMs = atMs
    this.#startSpan(atMs, last.release)
    await this.save()
  }

  /** A failed write is logged. */
  async save(): Promise<void> {
    const path = this.#path
    const error = await attempt(() =>
      this.#disk.writeDurable(path, fromText(encodeSpans(this.#spans)))
    )
    if (isOtaError(error)) this.#log('readings-not-kept', { path, code: error.code })
  }

  /**
   * Compares each metric since the enrolment at `sinceMs` with its baseline; null without specs.
   */
  measure(
    specs: readonly MetricSpec[],
    { running, sinceMs }: { readonly running: string; readonly sinceMs: number }
  ): MetricMeasurements | null {
    if (specs.length === 0) return null
    const earlier = this.#spans.filter(({ fromMs }) => fromMs < sinceMs)
    const baselineRelease = earlier.at(-1)?.release
    const baseline = earlier.filter(({ release }) => release === baselineRelease)
    const current = this.#spans.filter(
      (entry) => entry.fromMs >= sinceMs && entry.release === running
    )
    const buckets = specs.map((spec) =>
      bucket(spec, mergeTallies(baseline, spec.name), mergeTallies(current, spec.name))
    )
    const before = buckets.reduce<number>(
      (mask, entry, i) => mask | (entry === undefined ? 0 : 1 << i),
      0
    )
    return { before, buckets }
  }

  /** Overlapping versions report in turn. A new span for each turn would evict the baseline. */
  #openSpan(release: string, nowMs: number): Span {
    const isOpen = (span: Span): boolean =>
      span.release === release && span.fromMs >= this.#openFromMs && nowMs < span.fromMs + HOUR
    const [last, previous] = [this.#spans.at(-1), this.#spans.at(-2)]
    if (last === undefined) return this.#startSpan(nowMs, release)
    if (isOpen(last)) return last
    if (previous === undefined || !isOpen(previous))
      return this.#startSpan(Math.max(nowMs, last.fromMs), release)
    // The last span always belongs to the release that reported last.
    this.#spans.splice(-2, 2, last, previous)
    return previous
  }

  #startSpan(fromMs: number, release: string): Span {
    const span = { fromMs, release, tallies: new Map<string, MetricSpan>() }
    this.#spans = [...this.#spans.slice(1 - spansMax), span]
    return span
  }
}

/** Time of the oldest enrolment with unreported metrics; `Infinity` if there is none. */
export function measuredSinceMs({ runs }: RolloutMemory): number {
  const open = Object.values(runs).flatMap(({ enrolments }) =>
    enrolments.filter(
      ({ dataMask = 0, metrics, isFinished }) => dataMask > 0 && !metrics && !isFinished
    )
  )
  return Math.min(Infinity, ...open.map(({ enrolMs }) => enrolMs))
}

/** The number of this node's enrolments, published or not. */
export function countEnrolments({ runs }: RolloutMemory): number {
  return Object.values(runs).reduce((all, { enrolments }) => all + enrolments.length, 0)
}

function mergeTallies(spans: readonly Span[], name: string): MetricSpan {
  const all: MetricSpan = { sketch: new Sketch(), sum: 0 }
  for (const { tallies } of spans) {
    const tally = tallies.get(name)
    if (tally === undefined) continue
    all.sketch.merge(tally.sketch)
    all.sum += tally.sum
  }
  return all
}

/**
 * Compares latency at the 95th percentile, rates by their mean, and other metrics at the median.
 */
function bucket(
  { kind, bad, denMin }: MetricSpec,
  before: MetricSpan,
  after: MetricSpan
): number | null | undefined {
  const quantile = kind === 'latency' ? 950 : 500
  if (kind !== 'rate') return bucketOf(before.sketch, after.sketch, { quantile, bad, denMin })
  const rate = ({ sketch, sum }: MetricSpan) => ({ sum, count: sketch.count })
  return rateBucketOf(rate(before), rate(after), { scale, bad, denMin })
}

/** Metric name, sum, and the cells of its sketch. */
const storedTally = json.tuple(
  json.string,
  json.number,
  json.array(json.tuple(json.number, json.number))
)
/** For each span: start time, release and tallies. */
const fileFormat = json.array(json.tuple(json.number, json.string, json.array(storedTally)))

function encodeSpans(spans: readonly Span[]): string {
  return json.stringify(
    fileFormat,
    spans.map(({ fromMs, release, tallies }) => [
      fromMs,
      release,
      [...tallies].map(([name, { sketch, sum }]) => [name, sum, sketch.cells()])
    ])
  )
}

function decodeSpans(text: string): Span[] {
  return json.parse(fileFormat, text, 'the readings').map(([fromMs, release, all]) => ({
    fromMs,
    release,
    tallies: new Map(all.map(([name, sum, cells]) => [name, { sum, sketch: Sketch.of(cells) }]))
  }))
}

/** The rates that a node publishes for `target`, or null if it served no requests with it. */
export function reportedRates(
  analysis: AnalysisView | null,
  target: string | null
): StatusReport['rates'] {
  if (analysis === null || analysis.release !== target || analysis.new.requests === 0) return null
  return {
    release: fromZ32(analysis.release),
    old: toCounts(analysis.old),
    new: toCounts(analysis.new)
  }
}

export function toCounts({ requests, errorRate, p50Ms, p95Ms }: AnalysisView['old']): VersionRates {
  return {
    requests: Math.round(requests),
    errors: Math.round(requests * (errorRate ?? 0)),
    p50Us: toMicroseconds(p50Ms),
    p95Us: toMicroseconds(p95Ms)
  }
}

function toMicroseconds(ms: number | null): number | null {
  return ms === null || !Number.isFinite(ms) ? null : Math.round(ms * 1_000)
}
