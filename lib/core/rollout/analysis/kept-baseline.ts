/**
 * A release can break its predecessor on every node, for example by migrating a shared database. So a
 * node keeps the old version's measurements from the moment at which the release begins anywhere.
 */
import { minRequests, type AnalysisSettings } from '../plan/analysis-settings.ts'
import type { Activities } from './activity.ts'
import type { Precedent } from './analysis.ts'
import { baselineOf, blockMs, samplesOf, type History } from './baseline.ts'
import { beginOutputChecks, exceedsLimit, outputSignal } from './error-output.ts'
import { isMeasurable } from './measuring.ts'
import { beginResourceCheck, type Usage } from './resources.ts'
import { addSamples, emptySample, type Sample } from './sample.ts'
import { isBeyondLimit, isClearlyBeyond } from './sequential-test.ts'
import { minBadRequests, type Signal } from './signal.ts'
import { signalsFor } from './signals.ts'

export interface Histories {
  readonly history: History
  readonly usage: History<Usage>
  readonly activities: History<Activities>
}

export interface Versions {
  readonly release: string
  readonly previous: string
}

/** The histories of `previous` when `release` began. */
export type KeptBaseline = Histories & Versions

interface Measurements extends Histories {
  readonly kept?: KeptBaseline
}

/** Load and dependencies drift during a long rollout, so only twice the margins show a broken version. */
const driftFactor = 2

export function hasKeptBaseline({ kept }: Measurements, { release, previous }: Versions): boolean {
  return kept?.release === release && kept.previous === previous
}

/**
 * Call it once the release may have changed something, here or on another node. A node that learns of
 * that late passes the time as `beganMs`, and keeps only its earlier blocks if it has any.
 */
export function keepBaseline<T extends Measurements>(
  record: T,
  versions: Versions,
  beganMs = Infinity
): T {
  if (hasKeptBaseline(record, versions)) return record
  const ofPrevious = <U>(blocks: History<U>): History<U> => {
    const all = blocks.filter(({ release }) => release === versions.previous)
    const earlier = all.filter(({ fromMs }) => fromMs + blockMs <= beganMs)
    return earlier.length > 0 ? earlier : all
  }
  const { history, usage, activities } = record
  const kept = {
    ...versions,
    history: ofPrevious(history),
    usage: ofPrevious(usage),
    activities: ofPrevious(activities)
  }
  return { ...record, kept }
}

/**
 * The histories that an attempt is compared with. Until a node has passed the release, they are the
 * kept ones. Later nodes use their recent ones, unless the old version has begun to fail since.
 * A slower old version counts as failing until a node has measured the release.
 */
export function comparedHistories(
  record: Measurements,
  upgrade: Versions & { readonly settings: AnalysisSettings },
  { isFirstNode, isFirstStage }: Precedent
): Histories {
  const { kept } = record
  const { previous, settings } = upgrade
  if (kept === undefined || !hasKeptBaseline(record, upgrade)) return record
  if (!isFirstNode && !hasBegunToFail(kept, record, settings, isFirstStage)) return record
  // A node that had only just started has nothing better than its recent measurements.
  const hasRequests = ({ history }: Histories): boolean =>
    isMeasurable(baselineOf(history, previous), settings)
  const isTooShort = kept.history.length === 0 || (hasRequests(record) && !hasRequests(kept))
  const { usage, activities } = beginResourceCheck(kept.usage, previous, settings) ? kept : record
  return { history: (isTooShort ? record : kept).history, usage, activities }
}

function hasBegunToFail(
  kept: KeptBaseline,
  now: Histories,
  settings: AnalysisSettings,
  includesLatency: boolean
): boolean {
  const { previous } = kept
  const recent = baselineOf(now.history, previous)
  const failsRequests = signalsFor(baselineOf(kept.history, previous), settings, driftFactor)
    .filter(({ duringWarmUp: kind }) => kind === 'gross' || (kind === 'nothing' && includesLatency))
    .some((signal) => isWorse(signal, recent))
  const blocks = samplesOf(now.usage, previous)
  return failsRequests || printsMore(samplesOf(kept.usage, previous), blocks, driftFactor)
}

/** The signals in which the old version was already worse than usual when the release began. */
export function earlierFaultsOf(
  record: Measurements,
  upgrade: Versions & { readonly settings: AnalysisSettings }
): readonly string[] {
  const { previous, settings } = upgrade
  const { history, usage } = (hasKeptBaseline(record, upgrade) && record.kept) || record
  const last = samplesOf(history, previous).reduceRight(
    (sum, block) => (sum.requests < minRequests ? addSamples(sum, block) : sum),
    emptySample
  )
  const names = signalsFor(baselineOf(history, previous), settings)
    .filter((signal) => isWorse(signal, last))
    .map(({ name }) => name)
  const blocks = samplesOf(usage, previous)
  const isPrinting = printsMore(blocks.slice(0, -1), blocks.slice(-1))
  return [...new Set(names), ...(isPrinting ? [outputSignal] : [])]
}

function isWorse(signal: Signal, sample: Sample): boolean {
  const observed = signal.observe(sample)
  if (signal.duringWarmUp === 'all') return isBeyondLimit(observed)
  return observed.bad >= minBadRequests && isClearlyBeyond(observed)
}

function printsMore(usual: readonly Usage[], blocks: readonly Usage[], factor = 1): boolean {
  return [true, false]
    .flatMap((includesMain) => beginOutputChecks(usual, includesMain))
    .some((check) => blocks.some((block) => exceedsLimit(check, block, factor)))
}
