/** Arithmetic on latency histograms, which count by `latencyBucket` and may omit trailing zeros. */
import { latencyBoundMs, latencyBucket, latencyBuckets } from '../../records/measurement.ts'

export type Histogram = readonly number[]

/** A latency, as its bucket and the share of that bucket that lies above it. */
export interface Cutoff {
  readonly bucket: number
  readonly shareAbove: number
}

export function addHistograms(a: Histogram, b: Histogram): Histogram {
  if (a.length < b.length) return addHistograms(b, a)
  if (b.length === 0) return a
  const sum = a.slice()
  for (let i = 0; i < b.length; i++) {
    const count = b[i] ?? 0
    if (count > 0) sum[i] = (sum[i] ?? 0) + count
  }
  return sum
}

export function histogramBetween(before: Histogram, after: Histogram): Histogram {
  const counts = after.map((count, i) => Math.max(0, count - (before[i] ?? 0)))
  return counts.slice(0, counts.findLastIndex((count) => count > 0) + 1)
}

/** The number of requests in bucket `first` and above. */
export function countFrom(latency: Histogram, first: number): number {
  let count = 0
  for (let i = first; i < latency.length; i++) count += latency[i] ?? 0
  return count
}

export function cutoffAt(ms: number): Cutoff {
  const bucket = latencyBucket(ms)
  const [lowMs, highMs] = boundsOf(bucket)
  return { bucket, shareAbove: highMs === Infinity ? 0 : (highMs - ms) / (highMs - lowMs) }
}

/** Assumes that requests are spread evenly within the cutoff's bucket. */
export function countAbove(latency: Histogram, { bucket, shareAbove }: Cutoff): number {
  if (bucket >= latency.length) return 0
  return countFrom(latency, bucket + 1) + shareAbove * (latency[bucket] ?? 0)
}

/** A quantile of a histogram that is not empty, interpolated within its bucket. */
export function interpolatedMs(latency: Histogram, quantile: number): number {
  const { bucket, shareAbove } = quantileCutoff(latency, quantile)
  const [lowMs, highMs] = boundsOf(bucket)
  return highMs - shareAbove * (highMs - lowMs)
}

/** A quantile, rounded up to its bucket's bound; null without requests. */
export function quantileMs(latency: Histogram, quantile: number): number | null {
  if (countFrom(latency, 0) === 0) return null
  return latencyBoundMs(quantileCutoff(latency, quantile).bucket)
}

function quantileCutoff(latency: Histogram, quantile: number): Cutoff {
  let remaining = quantile * countFrom(latency, 0)
  for (let bucket = 0; bucket < Math.min(latency.length, latencyBuckets - 1); bucket++) {
    const count = latency[bucket] ?? 0
    remaining -= count
    if (count > 0 && remaining <= 0) return { bucket, shareAbove: -remaining / count }
  }
  return { bucket: latencyBuckets - 2, shareAbove: 0 }
}

function boundsOf(bucket: number): readonly [number, number] {
  return [bucket === 0 ? 0 : latencyBoundMs(bucket - 1), latencyBoundMs(bucket)]
}
