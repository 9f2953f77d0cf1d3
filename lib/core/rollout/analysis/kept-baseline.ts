/**
 * A release can break its predecessor on every node, for example by migrating a shared database. So a node
 * keeps the old version's measurements from the moment at which the release begins anywhere. It also chooses
 * between that copy and recent measurements as the baseline. A version is proven once it has passed here or
 * its rollout has completed.
 */
import { MINUTE } from '../../base/units.ts'
import { minRequests, type AnalysisSettings } from '../plan/analysis-settings.ts'
import type { Activities } from './checks/processes/idle-workers.ts'
import { hasPassed, type Analysis, type Precedent } from './analysis.ts'
import {
  baselineOf,
  blockMs,
  latestOf,
  partsOf,
  samplesOf,
  surveyOf,
  type History
} from './baseline.ts'
import { printsMore } from './checks/processes/error-output.ts'
import { isMeasurable } from './checks/requests/measuring.ts'
import type { Sample } from './sample.ts'
import { isBeyondLimit } from './sequential-test.ts'
import { isClearlyWorse, type Signal } from './checks/requests/request-signals.ts'
import { signalsFor } from './checks/requests/signals.ts'
import { blockReasonOf } from './checks/list.ts'
import { hasEnoughUsage, type Usage } from './usage.ts'
import { findingName, type Finding } from './finding.ts'

export interface Histories {
  readonly history: History
  readonly usage: History<Usage>
  readonly activities: History<Activities>
}

export interface Versions {
  readonly release: string
  /** Empty for a first install, which is only verified. */
  readonly previous: string
}

/** The histories of `previous` when `release` began. */
export type KeptBaseline = Histories & Versions

/** An upgrade, with the settings of its analysis. */
export type PlannedUpgrade = Versions & { readonly settings: AnalysisSettings }

export interface Measurements extends Histories {
  /** Absent until a later release than the running one has begun. */
  readonly kept?: KeptBaseline
  /** While later versions are unproven: the copy of the last proven one. */
  readonly proven?: KeptBaseline | undefined
  readonly attempt: (Versions & { readonly analysis: Analysis }) | null
}

/** Load and dependencies drift during a long rollout, so only twice the margins show a broken version. */
const driftFactor = 2
/** Failures that begin so soon after a release has begun are taken to be its effect. */
const effectMs = 10 * MINUTE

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
  const { kept: last } = record
  if (last?.previous === versions.previous && hasFailedSince(last, record.history))
    return { ...record, kept: { ...last, ...versions } }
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
  const proven = record.proven ?? (last?.release === versions.previous ? last : undefined)
  return withProof({ ...record, kept, proven }, versions.previous, () => false)
}

/** Whether an incident goes on that began with the release for which `kept` was made. */
function hasFailedSince(kept: KeptBaseline, history: History): boolean {
  const untilMs = (kept.history.at(-1)?.fromMs ?? -Infinity) + blockMs + effectMs
  const soon = history.filter(({ fromMs }) => fromMs < untilMs)
  const risenIn = (blocks: History) => surveyOf(blocks, kept.previous).risen
  const [before, then] = [risenIn(kept.history), risenIn(soon)]
  return [...risenIn(history)].some((route) => then.has(route) && !before.has(route))
}

/**
 * Forgets the copy of the last proven version once the node has returned to it, or a later one is
 * proven: that has passed here, or its rollout has completed.
 */
export function withProof<T extends Measurements>(
  record: T,
  running: string,
  isCompleted: (release: string) => boolean
): T {
  const { proven, kept, attempt } = record
  if (proven === undefined) return record
  const analysis = attempt?.release === running ? attempt.analysis : null
  const isProven =
    running === proven.previous ||
    (analysis !== null && hasPassed(analysis) && blockReasonOf(analysis) === null) ||
    isCompleted(running) ||
    (kept?.release === running && isCompleted(kept.previous))
  return isProven ? { ...record, proven: undefined } : record
}

/** The copy that takes the place of an unproven predecessor, unless only that has been measured. */
export function provenBaseline(
  { proven, history }: Measurements,
  { previous, settings }: PlannedUpgrade
): KeptBaseline | null {
  if (proven === undefined || proven.previous === previous) return null
  const isShort =
    !isMeasurable(baselineOf(proven.history, proven.previous), settings) &&
    isMeasurable(baselineOf(history, previous), settings)
  return isShort ? null : proven
}

/**
 * The histories that an attempt is compared with. Until a node has passed the release, they are the
 * kept ones. Later nodes use their recent ones, unless the old version has begun to fail since.
 * A slower old version counts as failing until a node has measured the release.
 */
export function comparedHistories(
  record: Measurements,
  upgrade: PlannedUpgrade,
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
  const { usage, activities } = hasEnoughUsage(samplesOf(kept.usage, previous), settings)
    ? kept
    : record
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

/** The respects in which the old version was already worse than usual when the release began. */
export function earlierFaultsOf(
  { history, usage }: Histories,
  previous: string,
  settings: AnalysisSettings
): readonly Finding[] {
  const parts = history.filter(({ release }) => release === previous).flatMap(partsOf)
  const last = latestOf(parts, minRequests)
  const worse = signalsFor(surveyOf(history, previous).usual, settings)
    .filter((signal) => isWorse(signal, last))
    .map(({ finding }) => [findingName(finding), finding] as const)
  const blocks = samplesOf(usage, previous)
  const isPrinting = printsMore(blocks.slice(0, -1), blocks.slice(-1))
  return [...new Map(worse).values(), ...(isPrinting ? [{ kind: 'output' } as const] : [])]
}

function isWorse(signal: Signal, sample: Sample): boolean {
  const observed = signal.observe(sample)
  return signal.duringWarmUp === 'all' ? isBeyondLimit(observed) : isClearlyWorse(observed)
}
