/** A node's recent measurements of each version, from which a baseline is taken. */
import { MINUTE } from '../../base/units.ts'
import { quantileMs } from './histogram.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import { hasRoutes, isUserRoute } from './routes.ts'
import {
  addSamples,
  emptyRoute,
  emptySample,
  isEmpty,
  requestsOf,
  withBusiestRoutes,
  type Sample
} from './sample.ts'
import { upperBound } from './sequential-test.ts'

export interface HistoryBlock<T = Sample> {
  readonly release: string
  readonly fromMs: number
  readonly sample: T
}

/** Oldest first. */
export type History<T = Sample> = readonly HistoryBlock<T>[]

export const blockMs = 2 * MINUTE
export const blocksPerRelease = 30
const maxRoutesPerBlock = 128
/** Smaller shares of errors come and go in a healthy service. */
const grossErrorShare = 0.05

/** Idle time adds no blocks, so a quiet service keeps a longer history. */
export function recordSample(
  history: History,
  release: string,
  sample: Sample,
  nowMs: number
): History {
  if (isEmpty(sample)) return history
  const merge = (earlier: Sample | null): Sample =>
    withBusiestRoutes(addSamples(earlier ?? emptySample, sample), maxRoutesPerBlock)
  // An incident can be left out only if the time after it has a block of its own.
  const last = history.findLast((block) => block.release === release)?.sample ?? emptySample
  const lengthMs = last.errors > 4 * last.requests * highestErrorShare(sample) ? 0 : blockMs
  return recordBlock(history, { release, fromMs: nowMs }, merge, lengthMs)
}

/** An upper confidence bound, and never so low that a healthy service's errors exceed it fourfold. */
function highestErrorShare({ errors, requests }: Sample): number {
  if (requests < minRequests) return 1
  return Math.max(upperBound(errors / requests, requests), grossErrorShare / 4)
}

/** Adds to the release's newest block, or begins one. `merge` receives that block's sample. */
export function recordBlock<T>(
  history: History<T>,
  { release, fromMs }: Omit<HistoryBlock, 'sample'>,
  merge: (earlier: T | null) => T,
  lengthMs = blockMs
): History<T> {
  const own = history.filter((block) => block.release === release)
  const last = own.at(-1)
  if (last !== undefined && Math.abs(fromMs - last.fromMs) < lengthMs) {
    return history.with(history.indexOf(last), { ...last, sample: merge(last.sample) })
  }
  const others = history.filter((block) => block.release !== release)
  return [
    ...others.slice(-2 * blocksPerRelease),
    ...own.slice(1 - blocksPerRelease),
    { release, fromMs, sample: merge(null) }
  ]
}

export function samplesOf<T>(history: History<T>, release: string): readonly T[] {
  return history.filter((block) => block.release === release).map(({ sample }) => sample)
}

/**
 * A release's history without its worst incident, which would hide a regression. Further incidents
 * stay in, because they are normal for this service.
 */
export function baselineOf(history: History, release: string): Sample {
  const samples = samplesOf(history, release)
  const steady = withoutIncident(samples, errorShare, usualErrorShare(samples))
  return withoutIncident(steady, medianMs, median(steady.map(medianMs))).reduce(
    addSamples,
    emptySample
  )
}

/** The newest blocks, as many as have enough requests to judge. */
export function latestOf(samples: readonly Sample[]): Sample {
  return samples.reduceRight(
    (sum, block) => (sum.requests < minRequests ? addSamples(sum, block) : sum),
    emptySample
  )
}

/**
 * The baseline for a rollback. `earlier` is the history of the files that it returns to. A route that
 * they did not serve then counts as broken, so that no signal judges it.
 */
export function withoutLaterRoutes(rejected: Sample, earlier: readonly Sample[]): Sample {
  const old = earlier.reduce(addSamples, emptySample)
  if (old.requests < minRequests || !hasRoutes(old)) return rejected
  const routes = [...rejected.routes].map(([name, counts]) => {
    const isLater = isUserRoute(name) && (old.routes.get(name)?.successes ?? 0) === 0
    const failures = Math.max(minRequests, requestsOf(counts))
    return [name, isLater ? { ...emptyRoute, failures } : counts] as const
  })
  return { ...rejected, routes: new Map(routes) }
}

/** The added counts keep a few errors in a quiet block from looking like an incident. */
function errorShare({ errors, requests }: Sample): number {
  return (errors + 2) / (requests + 200)
}

/** Neither an outage nor an incident that has ended is usual, even if it fills most of the history. */
function usualErrorShare(samples: readonly Sample[]): number {
  const working = samples.filter(({ errors, requests }) => 2 * errors < requests)
  const isEnough = working.reduce((sum, { requests }) => sum + requests, 0) >= minRequests
  const usual = median((isEnough ? working : samples).map(errorShare))
  return Math.min(usual, highestErrorShare(latestOf(samples)))
}

function medianMs({ latency }: Sample): number {
  return quantileMs(latency, 0.5) ?? 0
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0
}

/** Removes the consecutive samples around the highest score that exceed four times the usual one. */
function withoutIncident(
  samples: readonly Sample[],
  score: (sample: Sample) => number,
  usual: number
): readonly Sample[] {
  const scores = samples.map(score)
  const limit = 4 * usual
  if (limit === 0) return samples
  let first = scores.indexOf(Math.max(...scores))
  let end = first
  while ((scores[first - 1] ?? 0) > limit) first--
  while ((scores[end] ?? 0) > limit) end++
  return samples.toSpliced(first, end - first)
}
