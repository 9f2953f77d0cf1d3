/* oxlint-disable no-restricted-properties -- Draws are rounded to counts, so last-bit differences between engines practically never matter. */
import { DAY, MINUTE, SECOND } from '../../core/base/units.ts'
import {
  latencyBucket,
  unansweredAfterMs,
  type RouteCounts
} from '../../core/records/measurement.ts'
import {
  addHistograms,
  countFrom,
  emptySample,
  type Histogram,
  type Sample
} from '../../core/rollout/analysis/sample.ts'
import { randomFor, randomStreams, SeededRandom } from './random.ts'
import type { RouteModel } from './workloads.ts'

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
/** Medians are rounded to this many steps per doubling, counted from 1 ms. */
const stepsPerDoubling = 16
const stepOf = (factor: number): number => stepsPerDoubling * Math.log2(factor)
const stallSteps = stepOf(40)
const unansweredBucket = latencyBucket(unansweredAfterMs) + 1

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
  #current = { minute: NaN, errorRate: 0, medianStep: 0 }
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
  sample(fromMs: number, durationMs: number, models: readonly RouteModel[], share = 1): Sample {
    const usualRequests = (this.#requestRate * share * durationMs) / SECOND
    if (usualRequests === 0) return emptySample
    const random = this.#random
    const minute = Math.floor(fromMs / MINUTE)
    const minutes = Math.max(1, Math.round(durationMs / MINUTE))
    let errorRate = 0
    for (let i = minutes - 1; i >= 0; i--)
      errorRate += this.#conditions(minute + i).errorRate / minutes
    const { medianStep } = this.#conditions(minute)
    const outage = this.#outageShare(fromMs, durationMs)
    const routes = new Map<string, RouteCounts>()
    let requests = 0
    let errors = 0
    for (const model of models) {
      const count = drawCount(usualRequests * model.share, random)
      if (count === 0) continue
      // A route without errors does not use the dependency that fails in an outage.
      const rate = errorRate * model.errors + (model.errors > 0 ? outage : 0) + (model.failing ?? 0)
      const counts = drawRoute(
        model,
        count,
        { rate, step: medianStep + stepOf(model.latency) },
        random
      )
      routes.set(model.name, counts)
      requests += count
      errors += counts.failures
    }
    if (requests === 0) return emptySample
    return {
      requests,
      errors,
      latency: noLatency,
      metrics: emptySample.metrics,
      routes,
      durationMs
    }
  }

  #conditions(minute: number): { readonly errorRate: number; readonly medianStep: number } {
    if (minute === this.#current.minute) return this.#current
    const draw = (i: number) =>
      randomFor(this.#seed, this.#node, randomStreams.traffic, 4 * minute + i)
    const errorRate = this.#errorRate * lognormal(errorSigma, draw(0), draw(1))
    const medianStep = stepOf(this.#medianMs * lognormal(medianSigma, draw(2), draw(3)))
    this.#current = { minute, errorRate, medianStep }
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

/** The total of all routes serves only older baselines, which the model does not have. */
const noLatency: Histogram = []

/** Rare routes vary by chance. For busy ones, rounding is cheaper and changes no rate. */
function drawCount(expected: number, random: SeededRandom): number {
  if (expected >= 8) return Math.floor(expected + random.next())
  let count = 0
  for (let left = Math.exp(expected) * random.next(); left > 1; left *= random.next()) count++
  return count
}

function drawRoute(
  { refused = 0, hanging = 0, stalling = 0 }: RouteModel,
  count: number,
  { rate, step }: { readonly rate: number; readonly step: number },
  random: SeededRandom
): RouteCounts {
  const hung = binomial(count, hanging, random)
  const refusals = binomial(count - hung, refused, random)
  const failures = binomial(count - hung - refusals, rate, random)
  const successes = count - hung - refusals - failures
  const stalled = binomial(successes, stalling, random)
  const latency = addHistograms(
    histogram(successes - stalled, step, random),
    histogram(stalled, step + stallSteps, random)
  )
  const late = Math.min(successes, countFrom(latency, unansweredBucket))
  return { successes, failures, refusals, unanswered: hung + late, late, latency }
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
  if (rate <= 0 || trials === 0) return 0
  if (rate >= 1) return trials
  const logMiss = Math.log1p(-rate)
  let count = -1
  for (let at = -1; at < trials; count++) at += 1 + Math.floor(Math.log1p(-random.next()) / logMiss)
  return count
}

const histograms = new Map<number, readonly number[]>()
const variants = 32

/**
 * Picks one of a fixed set of random histograms, since drawing each request would be too slow. Its
 * size is rounded to four significant bits, which keeps that set small.
 */
function histogram(count: number, medianStep: number, random: SeededRandom): Histogram {
  if (count === 0) return noLatency
  const unit = 1 << Math.max(0, 28 - Math.clz32(count))
  const requests = Math.round(count / unit) * unit
  const step = Math.max(0, Math.round(medianStep))
  const variant = Math.floor(random.next() * (requests > 64 ? variants / 4 : variants))
  const key = (requests * 512 + step) * variants + variant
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
