/** A node's recent measurements of each version, from which a baseline is taken. */
import { MINUTE } from '../../base/units.ts'
import { addSamples, emptySample, isEmpty, quantileMs, type Sample } from './sample.ts'

export interface HistoryBlock {
  readonly release: string
  readonly fromMs: number
  readonly sample: Sample
}

/** Oldest first. Idle time adds no blocks, so a quiet service keeps a longer history. */
export type History = readonly HistoryBlock[]

export const blockMs = 2 * MINUTE
export const blocksPerRelease = 30

/** Adds a sample to its release's newest block. */
export function recordSample(
  history: History,
  release: string,
  sample: Sample,
  nowMs: number
): History {
  if (isEmpty(sample)) return history
  const own = history.filter((block) => block.release === release)
  const last = own.at(-1)
  if (last !== undefined && Math.abs(nowMs - last.fromMs) < blockMs) {
    return history.with(history.indexOf(last), { ...last, sample: addSamples(last.sample, sample) })
  }
  const others = history.filter((block) => block.release !== release)
  return [
    ...others.slice(-2 * blocksPerRelease),
    ...own.slice(1 - blocksPerRelease),
    { release, fromMs: nowMs, sample }
  ]
}

/**
 * A release's history without its worst incident, which would hide a regression. Further incidents
 * stay in, because they are normal for this service.
 */
export function baselineOf(history: History, release: string): Sample {
  const samples = history.filter((block) => block.release === release).map(({ sample }) => sample)
  // The added counts keep a few errors in a quiet block from looking like an incident.
  const steady = withoutIncident(samples, ({ errors, requests }) => (errors + 2) / (requests + 200))
  return withoutIncident(steady, (sample) => quantileMs(sample, 0.5) ?? 0).reduce(
    addSamples,
    emptySample
  )
}

/** Removes the consecutive samples around the highest score that exceed four times the median. */
function withoutIncident(
  samples: readonly Sample[],
  score: (sample: Sample) => number
): readonly Sample[] {
  const scores = samples.map(score)
  const limit = 4 * (scores.toSorted((a, b) => a - b)[scores.length >> 1] ?? 0)
  if (limit === 0) return samples
  let first = scores.indexOf(Math.max(...scores))
  let end = first
  while ((scores[first - 1] ?? 0) > limit) first--
  while ((scores[end] ?? 0) > limit) end++
  return samples.toSpliced(first, end - first)
}
