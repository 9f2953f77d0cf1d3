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
/** Only the first blocks can end early, since short ones would displace the older history. */
const shortHistoryBlocks = 3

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
  const lengthMs = endsEarly(samplesOf(history, release), sample) ? 0 : blockMs
  return recordBlock(history, { release, fromMs: nowMs }, merge, lengthMs)
}

/**
 * An outage can be left out of a short history only if it has a block of its own. So has the window
 * after it, whose errors may be the last of the outage.
 */
function endsEarly(earlier: readonly Sample[], next: Sample): boolean {
  const [last, before] = earlier.toReversed()
  if (last === undefined || next.requests < minRequests) return false
  if (before !== undefined && isOutage(before) && !isOutage(last))
    return earlier.length <= shortHistoryBlocks
  return earlier.length < shortHistoryBlocks && isOutage(next) !== isOutage(last)
}

function isOutage({ errors, requests }: Sample): boolean {
  return errors > 0 && 2 * errors >= requests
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
  const blocks = history.filter((block) => block.release === release)
  const joined = withWholeBlocks(blocks)
  const whole = usualOf(samplesOf(joined, release))
  if (joined.length === blocks.length) return whole
  const samples = samplesOf(blocks, release)
  const split = sumWithoutSlowBlocks(withoutIncident(samples, errorShare, clearOfOutage(samples)))
  return 2 * errorShare(split) < errorShare(whole) ? split : whole
}

/** A block next to an outage may hold its beginning or end. If all do, the best is the closest to usual. */
function clearOfOutage(samples: readonly Sample[]): readonly Sample[] {
  const clear = samples.filter(
    ({ requests }, index) =>
      requests >= minRequests && !samples.slice(Math.max(0, index - 1), index + 2).some(isOutage)
  )
  if (clear.length > 0) return clear
  const [best] = samples
    .filter(({ requests }) => requests >= minRequests)
    .toSorted((a, b) => errorShare(a) - errorShare(b))
  return best === undefined ? samples : [best]
}

function usualOf(samples: readonly Sample[]): Sample {
  // An outage is not the usual state, even if it has lasted for most of the history.
  const working = samples.filter((sample) => sample.requests > 0 && !isOutage(sample))
  const isEnough = working.reduce((sum, { requests }) => sum + requests, 0) >= minRequests
  return sumWithoutSlowBlocks(withoutIncident(samples, errorShare, isEnough ? working : samples))
}

function sumWithoutSlowBlocks(samples: readonly Sample[]): Sample {
  return withoutIncident(samples, ({ latency }) => quantileMs(latency, 0.5) ?? 0).reduce(
    addSamples,
    emptySample
  )
}

/** Joins the blocks that ended early, so that an outage that comes and goes is one incident. */
function withWholeBlocks(history: History): History {
  return history.reduce<History>(
    (whole, block) =>
      recordBlock(whole, block, (earlier) =>
        earlier === null ? block.sample : addSamples(earlier, block.sample)
      ),
    []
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

/** Removes the consecutive samples around the highest score that exceed four times the median of `usual`. */
function withoutIncident(
  samples: readonly Sample[],
  score: (sample: Sample) => number,
  usual = samples
): readonly Sample[] {
  const scores = samples.map(score)
  const limit = 4 * (usual.map(score).toSorted((a, b) => a - b)[usual.length >> 1] ?? 0)
  if (limit === 0) return samples
  let first = scores.indexOf(Math.max(...scores))
  let end = first
  while ((scores[first - 1] ?? 0) > limit) first--
  while ((scores[end] ?? 0) > limit) end++
  return samples.toSpliced(first, end - first)
}
