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
const shortHistoryBlocks = 8
const incidentFactor = 4
/** Clearly below a half, so that chance does not interrupt an outage of half of the requests. */
const outageShare = 0.4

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
  const own = history.filter((block) => block.release === release)
  // A block that follows an early end lasts only for the rest of the two minutes.
  const wholeFromMs = own.reduce(
    (startMs, { fromMs }) => (Math.abs(fromMs - startMs) < blockMs ? startMs : fromMs),
    Infinity
  )
  const hasEnded =
    Math.abs(nowMs - wholeFromMs) >= blockMs || endsEarly(samplesOf(own, release), sample)
  return recordBlock(history, { release, fromMs: nowMs }, merge, hasEnded ? 0 : blockMs)
}

/**
 * An outage can be left out of a short history only if it has blocks of its own. So has the window
 * after it, whose errors may be the last of the outage.
 */
function endsEarly(earlier: readonly Sample[], next: Sample): boolean {
  if (earlier.length >= shortHistoryBlocks || next.requests < minRequests) return false
  const [last = next, before = last] = earlier.toReversed()
  return isOutage(next) !== isOutage(last) || (isOutage(before) && !isOutage(last))
}

function isOutage({ errors, requests }: Sample): boolean {
  return errors > 0 && errors >= outageShare * requests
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
  const whole = withWholeBlocks(blocks)
  const usual = sumWithoutSlowBlocks(withoutIncident(samplesOf(whole, release), errorShare))
  if (!blocks.some(({ sample }) => isOutage(sample))) return usual
  // The median misses an outage that reaches into half of the blocks.
  const [working = usual] = [withWholeBlocks(withoutOutage(blocks)), withoutOutage(whole)]
    .map((rest) => sumWithoutSlowBlocks(samplesOf(rest, release).filter((one) => !isEmpty(one))))
    .filter(({ requests }) => requests >= minRequests)
    .toSorted((a, b) => errorShare(a) - errorShare(b))
  return 2 * errorShare(working) < errorShare(usual) ? working : usual
}

/** Empties the blocks of the worst outage, and a block next to it that holds its beginning or end. */
function withoutOutage(blocks: History): History {
  const samples = blocks.map(({ sample }) => sample)
  const { first, end } = worstOutage(samples)
  const apart = measuredShares(samples.filter((_, index) => index < first - 1 || index > end))
  const limit =
    incidentFactor * (apart.length > 0 ? median(apart) : Math.min(...measuredShares(samples)))
  return blocks.map((block, index) => {
    const isEdge = (index === first - 1 || index === end) && errorShare(block.sample) > limit
    return isEdge || (index >= first && index < end) ? { ...block, sample: emptySample } : block
  })
}

/** The consecutive outage samples with the most errors. */
function worstOutage(samples: readonly Sample[]): { readonly first: number; readonly end: number } {
  let worst = { first: 0, end: 0, errors: 0 }
  let run = worst
  for (const [index, sample] of samples.entries()) {
    const end = index + 1
    run = isOutage(sample)
      ? { first: run.first, end, errors: run.errors + sample.errors }
      : { first: end, end, errors: 0 }
    if (run.errors > worst.errors) worst = run
  }
  return worst
}

function measuredShares(samples: readonly Sample[]): readonly number[] {
  return samples.filter(({ requests }) => requests >= minRequests).map(errorShare)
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

function median(scores: readonly number[]): number {
  return scores.toSorted((a, b) => a - b)[scores.length >> 1] ?? 0
}

/** Removes the consecutive samples around the highest score that exceed four times the median. */
function withoutIncident(
  samples: readonly Sample[],
  score: (sample: Sample) => number
): readonly Sample[] {
  const scores = samples.map(score)
  const limit = incidentFactor * median(scores)
  if (limit === 0) return samples
  let first = scores.indexOf(Math.max(...scores))
  let end = first
  while ((scores[first - 1] ?? 0) > limit) first--
  while ((scores[end] ?? 0) > limit) end++
  return samples.toSpliced(first, end - first)
}
