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
  /** `sample`, divided where an outage began or ended. Only the baseline reads them. */
  readonly parts?: readonly T[] | undefined
}

/** Oldest first. */
export type History<T = Sample> = readonly HistoryBlock<T>[]

export const blockMs = 2 * MINUTE
export const blocksPerRelease = 30
const maxRoutesPerBlock = 128
/** A longer history has a reliable median, so its blocks are not divided. */
const shortHistoryParts = 8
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
  const last = own.at(-1)
  const isNewPart = beginsPart(own.flatMap(partsOf), sample)
  const recorded = recordBlock(history, { release, fromMs: nowMs }, merge)
  if (last === undefined || (!isNewPart && last.parts === undefined)) return recorded
  const earlier = partsOf(last)
  const parts = isNewPart
    ? [...earlier, merge(null)]
    : [...earlier.slice(0, -1), merge(earlier.at(-1) ?? null)]
  const index = recorded.findLastIndex((block) => block.release === release)
  return recorded.map((block, at) =>
    at === index && block.fromMs === last.fromMs ? { ...block, parts } : block
  )
}

function partsOf({ sample, parts = [sample] }: HistoryBlock): readonly Sample[] {
  return parts
}

/**
 * An outage can be left out of a short history only if it has parts of its own. So has the window
 * after it, whose errors may be the last of the outage.
 */
function beginsPart(earlier: readonly Sample[], next: Sample): boolean {
  if (earlier.length >= shortHistoryParts || next.requests < minRequests) return false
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
  const samples = samplesOf(history, release)
  const usual = sumWithoutSlowBlocks(withoutIncident(samples, errorShare))
  const divided = history.filter((block) => block.release === release).map(partsOf)
  if (!divided.flat().some(isOutage)) return usual
  // The median misses an outage that reaches into half of the blocks. One that comes and goes shows
  // only in the whole blocks.
  const [working = usual] = [divided, samples.map((sample) => [sample])]
    .map((blocks) => sumWithoutSlowBlocks(withoutOutage(blocks)))
    .filter(({ requests }) => requests >= minRequests)
    .toSorted((a, b) => errorShare(a) - errorShare(b))
  return 2 * errorShare(working) < errorShare(usual) ? working : usual
}

/** Each block's sum without the worst outage, and without a part next to it that holds its beginning or end. */
function withoutOutage(blocks: readonly (readonly Sample[])[]): readonly Sample[] {
  const parts = blocks.flat()
  const { first, end } = worstOutage(parts)
  const apart = measuredShares(parts.filter((_, index) => index < first - 1 || index > end))
  const usual = apart.length > 0 ? median(apart) : Math.min(...measuredShares(parts))
  const isKept = (part: Sample, index: number): boolean =>
    index === first - 1 || index === end
      ? errorShare(part) <= incidentFactor * usual
      : index < first || index > end
  let offset = 0
  return blocks.flatMap((block) => {
    const kept = block.filter((part, index) => isKept(part, offset + index))
    offset += block.length
    return kept.length === 0 ? [] : [kept.reduce(addSamples)]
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
