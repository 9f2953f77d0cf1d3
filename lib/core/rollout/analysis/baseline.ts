/** A node's recent measurements of each version, from which a baseline is taken. */
import { MINUTE } from '../../base/units.ts'
import { unmatchedRoute } from '../../records/measurement.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import { isUserRoute, tallyOf, userTally } from './routes.ts'
import {
  addSamples,
  emptyRoute,
  emptySample,
  isEmpty,
  requestsOf,
  withBusiestRoutes,
  type Sample
} from './sample.ts'
import { survey, type Survey } from './survey.ts'
import { evidenceOfChange, isAbove, type FailureCount } from './usual.ts'

export interface HistoryBlock<T = Sample> {
  readonly release: string
  readonly fromMs: number
  readonly sample: T
  /** `sample`, divided where the share of failures changed. Only the baseline reads them. */
  readonly parts?: readonly T[] | undefined
  /** On a version's oldest block: a block from before an incident that has outlasted the history. */
  readonly calm?: T | undefined
}

/** Oldest first. */
export type History<T = Sample> = readonly HistoryBlock<T>[]

export const blockMs = 2 * MINUTE
export const blocksPerRelease = 30
const maxRoutesPerBlock = 128
const maxPartsPerBlock = 8
/** A needless part only takes room, so this is far less than an incident needs. */
const partEvidence = 4

/** Idle time adds no blocks, so a quiet service keeps a longer history. */
export function recordSample(
  history: History,
  release: string,
  sample: Sample,
  nowMs: number
): History {
  if (isEmpty(sample)) return history
  const join = (earlier: Sample | null | undefined, later = sample): Sample =>
    withBusiestRoutes(addSamples(earlier ?? emptySample, later), maxRoutesPerBlock)
  const own = history.filter((block) => block.release === release)
  const [oldest, last] = [own[0], own.at(-1)]
  const recorded = recordBlock(history, { release, fromMs: nowMs }, join)
  if (oldest === undefined || last === undefined) return recorded
  const change = (index: number, fields: Partial<HistoryBlock>): History =>
    recorded.map((block, at) => (at === index ? { ...block, ...fields } : block))
  if (recorded.includes(last)) {
    if (recorded.includes(oldest)) return recorded
    const calm = [oldest.calm, oldest.sample].find(
      (one) => one && differs(last.sample, one, isAbove)
    )
    const index = recorded.findIndex((block) => block.release === release)
    return calm === undefined ? recorded : change(index, { calm })
  }
  const earlier = partsOf(last)
  const isNew = differs(sample, earlier.at(-1) ?? sample, hasChanged)
  if (!isNew && last.parts === undefined) return recorded
  const parts = isNew ? [...earlier, join(null)] : [...earlier.slice(0, -1), join(earlier.at(-1))]
  if (parts.length > maxPartsPerBlock) parts.splice(0, 2, join(parts[0], parts[1]))
  return change(history.indexOf(last), { parts })
}

export function partsOf({ sample, parts = [sample] }: HistoryBlock): readonly Sample[] {
  return parts
}

/** The sum of the last parts that have so many requests. */
export function latestOf(parts: readonly Sample[], requests: number): Sample {
  return parts.reduceRight(
    (sum, part) => (sum.requests < requests ? addSamples(sum, part) : sum),
    emptySample
  )
}

function hasChanged(a: FailureCount, b: FailureCount): boolean {
  return evidenceOfChange(a, b) >= partEvidence
}

/** Whether the test holds for all routes together, or for one of them. */
function differs(
  a: Sample,
  b: Sample,
  test: (a: FailureCount, b: FailureCount) => boolean
): boolean {
  const names = [...a.routes.keys(), unmatchedRoute]
  return (
    test(userTally(a), userTally(b)) ||
    names.some((name) => test(tallyOf(a, name), tallyOf(b, name)))
  )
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

export function surveyOf(history: History, release: string): Survey {
  return survey(history.filter((block) => block.release === release).flatMap(partsOf))
}

/** What the version can be expected to do now: the usual, except where an incident goes on. */
export function baselineOf(history: History, release: string): Sample {
  return surveyOf(history, release).present
}

/** For a rollback, the routes that its files did not serve when they last ran, as `earlier` shows. */
function isLaterRoute(earlier: readonly Sample[]): (name: string) => boolean {
  const old = earlier.reduce(addSamples, emptySample)
  const isKnown = old.requests >= minRequests
  return (name) => isKnown && isUserRoute(name) && (old.routes.get(name)?.successes ?? 0) === 0
}

/** The baseline for a rollback. A later route counts as broken, so that no signal judges it. */
export function withLaterRoutesBroken(rejected: Sample, earlier: readonly Sample[]): Sample {
  const isLater = isLaterRoute(earlier)
  const routes = [...rejected.routes].map(([name, counts]) => {
    const failures = Math.max(minRequests, requestsOf(counts))
    return [name, isLater(name) ? { ...emptyRoute, failures } : counts] as const
  })
  return { ...rejected, routes: new Map(routes) }
}

export function withoutLaterRoutes(rejected: Sample, earlier: readonly Sample[]): Sample {
  const isLater = isLaterRoute(earlier)
  return { ...rejected, routes: new Map([...rejected.routes].filter(([name]) => !isLater(name))) }
}
