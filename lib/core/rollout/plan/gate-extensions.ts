import { alloc, concat, fromText, toText, type Bytes } from '../../base/bytes.ts'
import { policyTags } from '../../records/authority/statement-body.ts'
import type { Policy } from '../../records/authority/policy.ts'
import type { Ext } from '../../records/codec/collections.ts'
import { isMetricName } from './metric-reading.ts'

/**
 * Encodes metrics (tag 1) and fixed thresholds (tag 2) as policy extensions, with big-endian
 * numbers. Both are critical: a node that cannot read one holds the release.
 */
const { metrics: metricsTag, stops: stopsTag } = policyTags

/** A metric compared between the arms, reported as one small number per node. */
export interface MetricSpec {
  readonly name: string
  readonly kind: 'rate' | 'latency' | 'number'
  /** How much worse is tolerated, in thousandths. */
  readonly margin: number
  /** Which direction is worse. */
  readonly bad: 'up' | 'down'
  /** The minimum number of baseline readings a node needs to report this metric. */
  readonly denMin: number
}

/** The share of a program's operations that fail. */
export const errorsMetric: MetricSpec = {
  name: 'errors',
  kind: 'rate',
  margin: 100,
  bad: 'up',
  denMin: 1
}

/** A fixed threshold, as in hawkBit or Argo. It can block a rollout but never halt it. */
export interface ExtraStop {
  readonly what: 'failed' | 'silent'
  /** The limit as a share of canaries. Either this or `count` is set. */
  readonly sharePpm: number | null
  readonly count: number | null
  /** The threshold applies once this many canaries have enrolled. */
  readonly minSample: number
}

export const metricsMax = 5
export const stopsMax = 8
const kinds = ['rate', 'latency', 'number'] as const

/** The policy's metrics, or null if they cannot be decoded. */
export function metricsOf({ ext }: Policy): readonly MetricSpec[] | null {
  return readExtension(ext, metricsTag, readMetric, metricsMax)
}

/** The policy's fixed thresholds, or null if they cannot be decoded. */
export function stopsOf({ ext }: Policy): readonly ExtraStop[] | null {
  return readExtension(ext, stopsTag, readStop, stopsMax)
}

/** Returns the policy with its metrics and thresholds replaced. */
export function withGateExtensions(
  policy: Policy,
  extras: { readonly metrics: readonly MetricSpec[]; readonly stops: readonly ExtraStop[] }
): Policy {
  const others = policy.ext.filter(({ tag }) => tag !== metricsTag && tag !== stopsTag)
  const parts = [
    { tag: metricsTag, list: extras.metrics.map(writeMetric) },
    { tag: stopsTag, list: extras.stops.map(writeStop) }
  ]
  const encoded = parts
    .filter(({ list }) => list.length > 0)
    .map(({ tag, list }) => ({ tag, bytes: concat([Uint8Array.of(list.length), ...list]) }))
  return { ...policy, ext: [...encoded, ...others].toSorted((a, b) => a.tag - b.tag) }
}

type ReadEntry<T> = (
  view: DataView,
  offset: number
) => { readonly value: T; readonly end: number } | null

function readExtension<T>(
  ext: readonly Ext[],
  tag: number,
  readEntry: ReadEntry<T>,
  max: number
): readonly T[] | null {
  const found = ext.find((entry) => entry.tag === tag)
  if (found === undefined) return []
  const { bytes } = found
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const count = bytes[0] ?? 0
  if (count < 1 || count > max) return null
  const values: T[] = []
  let offset = 1
  for (let i = 0; i < count; i++) {
    const entry = offset < bytes.byteLength ? readEntry(view, offset) : null
    if (entry === null) return null
    values.push(entry.value)
    offset = entry.end
  }
  return offset === bytes.byteLength ? values : null
}

function writeMetric({ name, kind, margin, bad, denMin }: MetricSpec): Bytes {
  const text = fromText(name)
  const fixed = alloc(8)
  const view = new DataView(fixed.buffer, fixed.byteOffset, 8)
  view.setUint8(0, kinds.indexOf(kind))
  view.setUint8(1, bad === 'up' ? 0 : 1)
  view.setUint16(2, margin)
  view.setUint32(4, denMin)
  return concat([Uint8Array.of(text.byteLength), text, fixed])
}

const readMetric: ReadEntry<MetricSpec> = (view, from) => {
  const size = view.getUint8(from)
  const end = from + 1 + size + 8
  if (size < 1 || size > 32 || end > view.byteLength) return null
  const name = toText(new Uint8Array(view.buffer, view.byteOffset + from + 1, size))
  const offset = from + 1 + size
  const kind = kinds[view.getUint8(offset)]
  const bad = view.getUint8(offset + 1)
  if (kind === undefined || bad > 1 || !isMetricName(name)) return null
  const value = {
    name,
    kind,
    margin: view.getUint16(offset + 2),
    bad: bad === 0 ? ('up' as const) : ('down' as const),
    denMin: view.getUint32(offset + 4)
  }
  return value.margin <= 1_000 && value.denMin >= 1 ? { value, end } : null
}

function writeStop({ what, sharePpm, count, minSample }: ExtraStop): Bytes {
  const bytes = alloc(10)
  const view = new DataView(bytes.buffer, bytes.byteOffset, 10)
  view.setUint8(0, what === 'failed' ? 0 : 1)
  view.setUint8(1, sharePpm === null ? 1 : 0)
  view.setUint32(2, sharePpm ?? count ?? 0)
  view.setUint32(6, minSample)
  return bytes
}

const readStop: ReadEntry<ExtraStop> = (view, offset) => {
  const end = offset + 10
  if (end > view.byteLength || view.getUint8(offset) > 1 || view.getUint8(offset + 1) > 1)
    return null
  const value = view.getUint32(offset + 2)
  const isShare = view.getUint8(offset + 1) === 0
  const minSample = view.getUint32(offset + 6)
  if (minSample < 1 || (isShare && value > 1_000_000)) return null
  const what = view.getUint8(offset) === 0 ? ('failed' as const) : ('silent' as const)
  const limit = isShare ? { sharePpm: value, count: null } : { sharePpm: null, count: value }
  return { value: { what, ...limit, minSample }, end }
}

/** Whether a threshold is strictly exceeded. Always false below the minimum sample. */
export function exceedsStop(
  { sharePpm, count, minSample }: ExtraStop,
  counts: { readonly bad: number; readonly of: number }
): boolean {
  if (counts.of < minSample) return false
  if (sharePpm !== null) return counts.bad * 1_000_000 > sharePpm * counts.of
  return counts.bad > (count ?? 0)
}
