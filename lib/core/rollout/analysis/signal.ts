/** A signal expresses one aspect of a version as a share of bad observations with a limit. */
import type { Sample } from './sample.ts'
import type { Observation } from './sequential-test.ts'

export interface Signal {
  readonly name: string
  /** Null if it covers all routes or a named metric. */
  readonly route: string | null
  /** Identifies its evidence. */
  readonly key: string
  /** The alternative hypothesis of its test, as an odds ratio. */
  readonly odds: number
  /** What counts while the process warms up. */
  readonly duringWarmUp: 'all' | 'gross' | 'nothing'
  /** Whether a sample is large enough to pass a version. */
  readonly hasData: (sample: Sample) => boolean
  /** Compares with the baseline, or with `control` if the old version served at the same time. */
  readonly observe: (sample: Sample, control?: Sample) => Observation
}

export interface Margins {
  readonly ratio: number
  readonly absolute: number
}

export type Counts = Pick<Observation, 'bad' | 'total'>

export const minRequests = 50
export const noObservation: Observation = { bad: 0, total: 0, limit: 0.5 }

/** The highest value that is within either margin. */
export function tolerated(value: number, { ratio, absolute }: Margins): number {
  return value + Math.max(Math.abs(value) * (ratio - 1), absolute)
}

/** Multiplies the tolerated increase. */
export function widened({ ratio, absolute }: Margins, relative: number, times: number): Margins {
  return { ratio: 1 + relative * (ratio - 1), absolute: times * absolute }
}

/** Under a random split, bad requests fall on each version in proportion to its traffic. */
export function conditional(canary: Counts, control: Counts, ratio: number): Observation {
  if (canary.total === 0 || control.total === 0) return noObservation
  const limit = (ratio * canary.total) / (ratio * canary.total + control.total)
  return { bad: canary.bad, total: canary.bad + control.bad, limit }
}
