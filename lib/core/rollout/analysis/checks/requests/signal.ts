/** A signal expresses one aspect of a version as a share of bad observations with a limit. */
import type { Sample } from '../../sample.ts'
import { isClearlyBeyond, type LimitedShare } from '../../sequential-test.ts'
import { findingName, isSameFinding, type Finding } from '../../finding.ts'

export interface Signal {
  /** What it finds. */
  readonly finding: Finding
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
  /** `control` is what the old version did at the same time, under a split. */
  readonly observe: (sample: Sample, control?: Sample) => LimitedShare
}

export interface Margins {
  readonly ratio: number
  readonly absolute: number
}

export type BadShare = Pick<LimitedShare, 'bad' | 'total'>

/** Fewer failed or slow requests than this are often chance. */
export const minBadRequests = 3
export const noObservation: LimitedShare = { bad: 0, total: 0, limit: 0.5 }

export function isClearlyWorse(observed: LimitedShare): boolean {
  return observed.bad >= minBadRequests && isClearlyBeyond(observed)
}

/** The highest value that is within either margin. */
export function tolerated(value: number, { ratio, absolute }: Margins): number {
  return value + Math.max(Math.abs(value) * (ratio - 1), absolute)
}

/** Multiplies the tolerated increase. */
export function widened({ ratio, absolute }: Margins, relative: number, times: number): Margins {
  return { ratio: 1 + relative * (ratio - 1), absolute: times * absolute }
}

/**
 * The limit while the old version serves too. If that has more bad observations than usual, the new
 * version is held to those instead, so what affects both is no regression. The limit never falls:
 * the few requests of one window cannot show that a rare event has become rarer.
 */
export function limitBeside(control: BadShare, limit: number, margins: Margins): number {
  const { bad, total } = control
  if (total === 0 || (bad < minBadRequests && !isClearlyBeyond({ bad, total, limit }))) return limit
  return Math.min(1, Math.max(limit, tolerated(bad / total, margins)))
}

export function overAllRoutes(finding: Finding): Pick<Signal, 'finding' | 'route' | 'key'> {
  return { finding, route: null, key: findingName(finding) }
}

/** A signal for one share of bad observations, which by itself passes no version. */
export function rateSignal(
  finding: Finding,
  count: (sample: Sample) => BadShare,
  limit: number,
  margins: Margins
): Signal {
  const observe: Signal['observe'] = (sample, control) => ({
    ...count(sample),
    limit: control === undefined ? limit : limitBeside(count(control), limit, margins)
  })
  return {
    ...overAllRoutes(finding),
    odds: 2,
    duringWarmUp: 'gross',
    hasData: () => false,
    observe
  }
}

export function signalFor(
  finding: Finding | null | undefined,
  signals: readonly Signal[]
): Signal | undefined {
  return finding ? signals.find((signal) => isSameFinding(finding, signal.finding)) : undefined
}
