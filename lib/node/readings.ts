import { fromText, toText } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import type { Disk, Log } from '../base/ports.ts'
import { HOUR } from '../base/units.ts'
import type { Measured } from '../rollout/decide/input.ts'
import type { RolloutMemory } from '../rollout/decide/memory.ts'
import { bucketOf, rateBucketOf, Sketch } from '../rollout/gate/sketch.ts'
import type { MetricSpec } from '../rollout/plan/extras.ts'
import * as json from '../records/json-format.ts'

/** One number that the app reported of itself. */
export interface Reading {
  /** z32 name of the release that said it. */
  readonly release: string
  readonly name: string
  readonly value: number
}

/** What one release said of one metric within a span. */
interface Tally {
  readonly sketch: Sketch
  /** Sum of the readings, in thousandths; for rates. */
  sum: number
}

interface Span {
  readonly fromMs: number
  readonly release: string
  readonly tallies: Map<string, Tally>
}

/** A day in hours, and what a rollout cuts between them. */
const spansMax = 64
/** Readings are counted in thousandths: an app says 12.5 ms, and a share of errors. */
const scale = 1_000
const mostReading = 2 ** 42

/**
 * What the app of this node reported before a release and since: sketches by span of time, in one
 * file, so that a daemon that starts anew still knows how the node fared before. Nothing of it
 * leaves the node but one small number for each metric that a policy lists (docs/gate.md §2).
 */
export class Readings {
  readonly #disk: Disk
  readonly #log: Log
  readonly #path: string
  #spans: Span[]

  private constructor(disk: Disk, log: Log, at: { path: string; spans: Span[] }) {
    this.#disk = disk
    this.#log = log
    this.#path = at.path
    this.#spans = at.spans
  }

  /** A file that cannot be read is as none: then this node has no data from before. */
  static async open(disk: Disk, log: Log, path: string): Promise<Readings> {
    try {
      const bytes = await disk.read(path)
      return new Readings(disk, log, { path, spans: bytes === null ? [] : spansIn(toText(bytes)) })
    } catch (error) {
      if (!isOtaError(error)) throw error
      log('readings-unread', { path })
      return new Readings(disk, log, { path, spans: [] })
    }
  }

  /** Takes a reading in; what is below nothing or beyond reason is none. */
  add({ release, name, value }: Reading, nowMs: number): void {
    const whole = Math.round(value * scale)
    if (!(whole >= 0 && whole <= mostReading)) return
    const last = this.#spans.at(-1)
    const isOpen = last?.release === release && nowMs < last.fromMs + HOUR
    const span = isOpen ? last : this.#begin(Math.max(nowMs, last?.fromMs ?? 0), release)
    const tally = span.tallies.get(name) ?? { sketch: new Sketch(), sum: 0 }
    tally.sketch.add(whole)
    tally.sum += whole
    span.tallies.set(name, tally)
  }

  /** This node has enrolled: what comes from now on is after, and what was before is kept. */
  async cut(atMs: number): Promise<void> {
    const last = this.#spans.at(-1)
    if (last === undefined) return
    this.#begin(atMs, last.release)
    try {
      await this.#disk.writeDurable(this.#path, fromText(textOf(this.#spans)))
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#log('readings-not-kept', { path: this.#path, code: error.code })
    }
  }

  /** The metrics of a policy here: since the enrolment at `sinceMs`, beside before; null: none. */
  measure(
    specs: readonly MetricSpec[],
    { running, sinceMs }: { readonly running: string; readonly sinceMs: number }
  ): Measured | null {
    if (specs.length === 0) return null
    const earlier = this.#spans.filter(({ fromMs }) => fromMs < sinceMs)
    const old = earlier.at(-1)?.release
    const was = earlier.filter(({ release }) => release === old)
    const is = this.#spans.filter((one) => one.fromMs >= sinceMs && one.release === running)
    const buckets = specs.map((spec) => bucket(spec, joined(was, spec.name), joined(is, spec.name)))
    const before = buckets.reduce<number>(
      (mask, one, i) => mask | (one === undefined ? 0 : 1 << i),
      0
    )
    return { before, buckets }
  }

  #begin(fromMs: number, release: string): Span {
    const span = { fromMs, release, tallies: new Map<string, Tally>() }
    this.#spans = [...this.#spans.slice(1 - spansMax), span]
    return span
  }
}

/** The oldest enrolment whose figures are not said yet; without one everything lies before. */
export function measuredSinceMs({ runs }: RolloutMemory): number {
  const open = Object.values(runs).flatMap(({ mine }) =>
    mine.filter(({ dataMask = 0, metrics, over }) => dataMask > 0 && !metrics && !over)
  )
  return Math.min(Infinity, ...open.map(({ enrolMs }) => enrolMs))
}

/** How often this node enrolled, said or not. */
export function enrolments({ runs }: RolloutMemory): number {
  return Object.values(runs).reduce((all, { mine }) => all + mine.length, 0)
}

function joined(spans: readonly Span[], name: string): Tally {
  const all: Tally = { sketch: new Sketch(), sum: 0 }
  for (const { tallies } of spans) {
    const tally = tallies.get(name)
    if (tally === undefined) continue
    all.sketch.merge(tally.sketch)
    all.sum += tally.sum
  }
  return all
}

/** Latency is judged where it hurts, other numbers in the middle, a rate by all of its readings. */
function bucket(
  { kind, bad, denMin }: MetricSpec,
  before: Tally,
  after: Tally
): number | null | undefined {
  const quantile = kind === 'latency' ? 950 : 500
  if (kind !== 'rate') return bucketOf(before.sketch, after.sketch, { quantile, bad, denMin })
  const rate = ({ sketch, sum }: Tally) => ({ sum, count: sketch.count })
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

function textOf(spans: readonly Span[]): string {
  return json.stringify(
    fileFormat,
    spans.map(({ fromMs, release, tallies }) => [
      fromMs,
      release,
      [...tallies].map(([name, { sketch, sum }]) => [name, sum, sketch.cells()])
    ])
  )
}

function spansIn(text: string): Span[] {
  return json.parse(fileFormat, text, 'the readings').map(([fromMs, release, all]) => ({
    fromMs,
    release,
    tallies: new Map(all.map(([name, sum, cells]) => [name, { sum, sketch: Sketch.of(cells) }]))
  }))
}
