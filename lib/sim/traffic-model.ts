/* oxlint-disable no-restricted-properties -- Draws are rounded to counts, so last-bit differences between engines practically never matter. */
import { DAY, MINUTE, SECOND } from '../base/units.ts'
import { latencyBucket } from '../records/measurement.ts'
import { emptySample, type Sample } from '../rollout/analysis/sample.ts'
import { randomFor, randomStreams, SeededRandom } from './random.ts'

/** The factors by which a version multiplies the error rate and the latency. */
export interface TrafficEffect {
  readonly errors: number
  readonly latency: number
}

export const noTrafficEffect: TrafficEffect = { errors: 1, latency: 1 }
/** Requests per second and node. */
export const defaultRequestRate = 10

const meanErrorRate = 0.01
const errorSigma = 0.5
const medianLatencyMs = 40
/** The spread of latency between requests, and of its median between nodes and between minutes. */
const requestSigma = 0.6
const medianSigma = 0.15
const outagesPerDay = 4
const outageMs = 3 * MINUTE
/** An outage fails between this share of the requests and all of them. */
const outageShareMin = 0.2

/**
 * One node's synthetic HTTP traffic. Its error rate and latency vary lognormally by node and by
 * minute, and outages hit all nodes of a seed at once. Counts are drawn per window, not per request.
 */
export class TrafficModel {
  readonly #seed: number
  readonly #node: number
  readonly #requestRate: number
  readonly #random: SeededRandom
  readonly #errorRate: number
  readonly #medianMs: number
  #current = { minute: NaN, errorRate: 0, medianMs: 0 }
  #outages = { day: NaN, list: [] as readonly Outage[] }

  constructor(seed: number, node: number, requestRate: number) {
    this.#seed = seed
    this.#node = node
    this.#requestRate = requestRate
    this.#random = new SeededRandom(2 ** 32 * randomFor(seed, node, randomStreams.traffic, -1))
    this.#errorRate =
      meanErrorRate * lognormal(errorSigma, this.#random.next(), this.#random.next())
    this.#medianMs =
      medianLatencyMs * lognormal(medianSigma, this.#random.next(), this.#random.next())
  }

  /** The requests that a version with `share` of the traffic serves in a window. */
  sample(fromMs: number, durationMs: number, effect: TrafficEffect, share = 1): Sample {
    const random = this.#random
    const requests = Math.floor((this.#requestRate * share * durationMs) / SECOND + random.next())
    if (requests === 0) return emptySample
    const { errorRate, medianMs } = this.#conditions(Math.floor(fromMs / MINUTE))
    const rate = errorRate * effect.errors + this.#outageShare(fromMs, durationMs)
    return {
      requests,
      errors: binomial(requests, rate, random),
      latency: histogram(requests, medianMs * effect.latency, random),
      metrics: emptySample.metrics
    }
  }

  #conditions(minute: number): { readonly errorRate: number; readonly medianMs: number } {
    if (minute === this.#current.minute) return this.#current
    const draw = (i: number) =>
      randomFor(this.#seed, this.#node, randomStreams.traffic, 4 * minute + i)
    const errorRate = this.#errorRate * lognormal(errorSigma, draw(0), draw(1))
    const medianMs = this.#medianMs * lognormal(medianSigma, draw(2), draw(3))
    this.#current = { minute, errorRate, medianMs }
    return this.#current
  }

  /** The share of a window's requests that fail because of an outage. */
  #outageShare(fromMs: number, durationMs: number): number {
    const day = Math.floor(fromMs / DAY)
    if (day !== this.#outages.day) this.#outages = { day, list: drawOutages(this.#seed, day) }
    let failed = 0
    for (const { startMs, share } of this.#outages.list) {
      const overlapMs =
        Math.min(fromMs + durationMs, startMs + outageMs) - Math.max(fromMs, startMs)
      if (overlapMs > 0) failed += (share * overlapMs) / durationMs
    }
    return failed
  }
}

interface Outage {
  readonly startMs: number
  readonly share: number
}

function drawOutages(seed: number, day: number): readonly Outage[] {
  const draw = (i: number) => randomFor(seed, day, randomStreams.outage, i)
  return Array.from({ length: outagesPerDay }, (_, i) => ({
    startMs: day * DAY + (DAY - outageMs) * draw(2 * i),
    share: outageShareMin + (1 - outageShareMin) * draw(2 * i + 1)
  }))
}

/** A standard normal value from two uniform ones. */
function normal(u: number, v: number): number {
  return Math.sqrt(-2 * Math.log1p(-u)) * Math.cos(2 * Math.PI * v)
}

/** A lognormal factor with mean 1. */
function lognormal(sigma: number, u: number, v: number): number {
  return Math.exp(sigma * normal(u, v) - sigma ** 2 / 2)
}

/** Samples a binomial from geometric gaps, using one random number per success. */
export function binomial(trials: number, rate: number, random: SeededRandom): number {
  if (rate <= 0) return 0
  if (rate >= 1) return trials
  const logMiss = Math.log1p(-rate)
  let count = -1
  for (let at = -1; at < trials; count++) at += 1 + Math.floor(Math.log1p(-random.next()) / logMiss)
  return count
}

const histograms = new Map<number, readonly number[]>()
const variants = 32
const stepsPerDoubling = 16

/** Picks one of a fixed set of random histograms, since drawing each request would be too slow. */
function histogram(requests: number, medianMs: number, random: SeededRandom): readonly number[] {
  const step = Math.max(0, Math.round(Math.log2(medianMs) * stepsPerDoubling))
  const key = (requests * 512 + step) * variants + Math.floor(random.next() * variants)
  const cached = histograms.get(key)
  if (cached !== undefined) return cached
  const source = new SeededRandom(key)
  const counts: number[] = []
  for (let i = 0; i < requests; i++) {
    const factor = Math.exp(requestSigma * normal(source.next(), source.next()))
    const bucket = latencyBucket(2 ** (step / stepsPerDoubling) * factor)
    while (counts.length <= bucket) counts.push(0)
    counts[bucket] = (counts[bucket] ?? 0) + 1
  }
  histograms.set(key, counts)
  return counts
}
