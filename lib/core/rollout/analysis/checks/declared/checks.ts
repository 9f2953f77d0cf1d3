/**
 * Sets up the checks that a release declares in `ota.json`, and tells whether the analysis must wait for
 * them. A reading is a metric with a `bad` direction. Its level is compared with the old version's, and if it
 * only rises, as a block height does, its progress is checked too. `verify.peer` is a test that other nodes
 * (the testers) run against this one. The grace time is how long a version gets to pass.
 */
import { DAY, MINUTE } from '../../../../base/units.ts'
import * as json from '../../../../records/json-format.ts'
import type { OtaJson } from '../../../../records/ota-json/types.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { findingFormat } from '../../finding.ts'
import type { Sample } from '../../sample.ts'
import { beginPeerCheck, peerFormat, type PeerRound } from './peer-test.ts'
import {
  beginFacts,
  hasNeverRisen,
  mayBeStoppedByUpgrades,
  progressFormat,
  unobserved,
  wholePauseMs,
  type Enrolments,
  type FactsWindow,
  type ProgressCheck
} from './progress-facts.ts'
import {
  beginReading,
  boundedGraceMs,
  readingFormat,
  unmeasured,
  type DeclaredReading,
  type Direction,
  type ReadingCheck,
  type ReadingWindow,
  type Trends
} from './readings.ts'
import type { Movements } from './usual-progress.ts'

const faultFormat = json.struct({
  /** What the check would find: a metric, or a failed test by peers. */
  check: json.storedAs('signal', findingFormat),
  cause: json.string
})

/** Why a check cannot run. */
export type CheckFault = json.Infer<typeof faultFormat>

/** A reading that could not be taken. */
export interface UnreadMetric {
  readonly name: string
  readonly cause: string
  /** The app offers it, but on a page that is too large for the node. */
  readonly exceedsLimit?: true
}

/** What an attempt is to check. */
export interface Declaration extends Enrolments {
  readonly readings: readonly DeclaredReading[]
  /** The readings with `bad` that only the old release has. */
  readonly removed: readonly string[]
  /** Those that only the new release has, and that no node can have recorded. */
  readonly added?: readonly string[]
  /** Those whose test passed before the upgrade. Null without `verify.peer`. */
  readonly testers: readonly string[] | null
  readonly faults?: readonly CheckFault[]
}

type Keys = Pick<OtaJson, 'metrics' | 'peerTest'>

export function declaredReadings(ota: Keys | null): readonly DeclaredReading[] {
  const { read = [], intervalMs = 0 } = ota?.metrics ?? {}
  return read.flatMap(({ name, bad, progress, ...metric }) => {
    const source = 'gauge' in metric ? 'gauge' : metric.per === null ? 'counter' : 'ratio'
    return bad === undefined ? [] : { name, bad, source, intervalMs, progress }
  })
}

/** Null if neither release declares anything. */
export function declarationOf(
  ota: Keys,
  old: Keys | null,
  testers: readonly string[]
): Declaration | null {
  const readings = declaredReadings(ota)
  const names = readings.map(({ name }) => name)
  const oldNames = declaredReadings(old).map(({ name }) => name)
  const removed = oldNames.filter((name) => !names.includes(name))
  const added = names.filter((name) => !oldNames.includes(name))
  if (readings.length + removed.length === 0 && ota.peerTest === undefined) return null
  return { readings, removed, added, testers: ota.peerTest === undefined ? null : testers }
}

/**
 * A version gets this multiple of the time that an earlier start needed: that of the old version after a
 * rollback, or that of another node.
 */
export const startSlack = 3
/** The multiple of the time that the old version needed when it was new itself. */
const earlierStartSlack = 2
/** A counter that rises less often than this has minutes without a rise, and so no steady rate. */
const steadyGapMs = 1.25 * MINUTE

export const unjudged = { state: 'pending', isOverdue: false, abstains: false } as const

/** What the node knows of the old version. */
export interface OldVersion {
  readonly blocks: readonly Sample[]
  /** If it is unproven, those of the last proven version, which give the usual levels. */
  readonly provenBlocks?: readonly Sample[] | undefined
  readonly movements: Movements
  /** The checks with which it was accepted. */
  readonly checks: DeclaredChecks | null
}

/** `retried` are the checks of an attempt that this one repeats. */
export function beginDeclared(
  { readings: wanted, removed, added = [], testers, faults = [], ...enrolments }: Declaration,
  old: OldVersion,
  retried: DeclaredChecks | null,
  settings: AnalysisSettings
): DeclaredChecks {
  const { minWarmUpMs } = settings
  const graceFor = (slowStartMs: number): number =>
    Math.max((retried === null ? 1 : 2) * minWarmUpMs, boundedGraceMs(slowStartMs, settings))
  const graceMs = graceFor(startSlack * (retried?.oldVersionMs ?? 0))
  const rising = wanted.flatMap((one): ProgressCheck | [] => {
    const before = retried?.progress.find(({ name }) => name === one.name)
    const earlier = old.checks?.progress.find(({ name }) => name === one.name)
    const record = {
      ...enrolments,
      movement: old.movements.get(one.name),
      blocks: old.blocks,
      earlier,
      isAdded: added.includes(one.name)
    }
    const facts = beginFacts(one, record, settings)
    if (before === undefined) {
      const earlierMs = graceFor(earlierStartSlack * (earlier?.startMs ?? 0))
      return facts ? { ...facts, ...unjudged, graceMs: Math.max(facts.graceMs, earlierMs) } : []
    }
    return {
      ...repeatedProgress(before, retried?.standstill === one.name),
      graceMs: Math.max(before.graceMs, graceFor(startSlack * before.slowestMs)),
      isTotal: before.isTotal || facts?.isTotal === true
    }
  })
  const isProgress = ({ name }: ProgressCheck): boolean =>
    wanted.some((one) => one.name === name && one.progress !== false)
  const progress = rising.filter(isProgress)
  // A counter that rises seldom has no steady level, whatever `ota.json` calls it.
  const levelless = rising.filter((one) => isProgress(one) || !one.isGauge)
  // The old version's history now includes a restart, and perhaps an outage.
  const levels =
    retried?.readings ??
    wanted.flatMap((one) => beginReading(one, old.provenBlocks ?? old.blocks, settings) ?? [])
  const readings = withoutMeaninglessLevels(levels, levelless).map((check) => {
    const earlier = old.checks?.readings.find(({ name }) => name === check.name)
    const earlierMs = graceFor(earlierStartSlack * (earlier?.startMs ?? 0))
    return { ...check, ...unmeasured, graceMs: Math.max(check.graceMs, graceMs, earlierMs) }
  })
  const offered = progress.filter(({ name }) => old.blocks.some(({ metrics }) => metrics.has(name)))
  const compared = new Set([...readings, ...offered].map(({ name }) => name))
  return {
    readings,
    progress,
    removed,
    uncompared: wanted.map(({ name }) => name).filter((name) => !compared.has(name)),
    faults,
    peers: testers && beginPeerCheck(testers, graceMs),
    finding: null,
    unconfirmed: null,
    worse: retried?.worse ?? null,
    isAwaited: false,
    standstill: null,
    oldVersionMs: null,
    replacesTraffic: retried === null || retried.finding !== null
  }
}

/** `before` has last observed the old version, after its restart. */
function repeatedProgress(before: ProgressCheck, wasStandstill: boolean): ProgressCheck {
  const { earlierPauseMs, longestPauseMs: oldVersionMs, state } = before
  const stop = {
    pauseMs: earlierPauseMs + oldVersionMs,
    oldVersionMs,
    hasEnded: before.hasRisen,
    isRepeat: before.lastStop?.hasEnded === true
  }
  return {
    ...before,
    ...unobserved,
    ...unjudged,
    lastStop: wasStandstill || state === 'shared' ? stop : before.lastStop,
    earlierPauseMs: wholePauseMs(before),
    hadStopped: before.state === 'failed' || before.state === 'shared'
  }
}

function hasNoLevel(check: ProgressCheck): boolean {
  const { isGauge, isTotal, usual, spanMs, standing } = check
  if (hasNeverRisen(check) || (isGauge && standing?.wasTrailing === true)) return true
  return isGauge
    ? isTotal && usual.kind === 'rising'
    : usual.gapMs > Math.max(steadyGapMs, spanMs / 2)
}

/**
 * Drops the level checks of running totals, of a node's own duties (such as signing) and of rare counters.
 */
export function withoutMeaninglessLevels(
  readings: readonly ReadingCheck[],
  progress: readonly ProgressCheck[]
): readonly ReadingCheck[] {
  return readings.filter(
    ({ name }) => !progress.some((one) => one.name === name && hasNoLevel(one))
  )
}

/** The longest time that a reading needed after the start, among those that have passed. */
export function slowestStartMs(declared: DeclaredChecks | null): number {
  const { readings = [], progress = [] } = declared ?? {}
  const passed = [...readings, ...progress.filter(({ hasRisen }) => hasRisen)]
  return Math.max(0, ...passed.map(({ startMs }) => startMs ?? 0))
}

interface CheckedVersion {
  readonly state: string
  readonly isFirstNode: boolean
  readonly declared: DeclaredChecks | null
}

export function hasDeclaredChecks({ declared }: CheckedVersion): boolean {
  if (declared === null) return false
  const { readings, progress, peers } = declared
  return readings.length + progress.length > 0 || (peers?.testers.length ?? 0) > 0
}

export function comparesReadings(declared: DeclaredChecks | null): boolean {
  const { readings = [], progress = [], uncompared = [] } = declared ?? {}
  return [...readings, ...progress].some(({ name }) => !uncompared.includes(name))
}

/** Whether a reading that rises on other members can show nothing on this one. */
export function abstains({ declared }: Pick<CheckedVersion, 'declared'>): boolean {
  return declared?.progress.some((check) => check.abstains) === true
}

function isInOpenPause({ usual, state, pauseMs, graceMs }: ProgressCheck): boolean {
  return usual.kind === 'rising' && pauseMs >= graceMs && (pauseMs < DAY || state === 'shared')
}

/** A pause that may be a stall is followed until it ends, even after the watch. */
export function hasOpenPause({ declared }: CheckedVersion): boolean {
  return declared?.progress.some(isInOpenPause) === true
}

/** Readings are followed closely while the rollout is open or one is worse, even after the watch. */
export function followsReadings({ declared }: Pick<CheckedVersion, 'declared'>): boolean {
  if (declared === null || declared.readings.length === 0) return false
  return declared.isAwaited || declared.worse !== null
}

export function awaitsPeers({ state, declared }: CheckedVersion): boolean {
  return state === 'measuring' && declared?.peers?.state === 'pending'
}

/** The first node waits a whole period for a lull to end, since the others rely on its result. */
export function awaitsReadings(
  { state, declared, isFirstNode }: CheckedVersion,
  { periodMs }: AnalysisSettings
): boolean {
  if (state !== 'measuring' || declared === null || declared.unconfirmed !== null) return false
  if (declared.standstill !== null) return true
  const isOpen = (check: ReadingCheck | ProgressCheck): boolean => {
    if (check.state !== 'shared') return check.state !== 'passed' && check.state !== 'unknown'
    const sharedMs = 'pauseMs' in check ? check.pauseMs : check.unpassedMs
    return sharedMs < (isFirstNode ? periodMs : check.graceMs)
  }
  return declared.readings.some(isOpen) || declared.progress.some(isOpen)
}

function awaitsRise(check: ProgressCheck): boolean {
  const { ageMs, graceMs, lag, hadStopped } = check
  return !hadStopped && (ageMs < graceMs || lag !== null || mayBeStoppedByUpgrades(check))
}

/**
 * A hotfix still waits for peer tests. Its first node also waits while a reading is worse only on that
 * node, for a rise until the grace time is over, and during a standstill that it may have caused.
 */
export function delaysHotfix(analysis: CheckedVersion): boolean {
  const { state, declared, isFirstNode } = analysis
  if (awaitsPeers(analysis)) return true
  if (state !== 'measuring' || !isFirstNode || declared?.unconfirmed !== null) return false
  // The level of a height adds nothing to its rise, and takes longer to measure.
  const isSettled = ({ name, state: level }: ReadingCheck): boolean =>
    level === 'pending'
      ? declared.progress.some((one) => one.name === name && one.isGauge && one.hasRisen)
      : level === 'passed' || level === 'shared'
  return (
    declared.standstill !== null ||
    !declared.readings.every(isSettled) ||
    declared.progress.some((one) => one.state === 'pending' && awaitsRise(one))
  )
}

/** A rare counter or an unused gauge is ignored, so that the other readings can still give a pass. */
function isLeftOut(check: ProgressCheck): boolean {
  const { isGauge, usual, state, oldValue } = check
  const isUnused = !isGauge || (hasNeverRisen(check) && oldValue === 0)
  return isUnused && usual.kind === 'unproven' && state === 'unknown'
}

/**
 * The directions of the readings that have passed, if all have. A reading that is always zero shows no
 * work, and nor do those that are left after a removal.
 */
function passedReadings({ readings, progress, removed }: DeclaredChecks): readonly Direction[] {
  const counted = progress.filter((check) => !isLeftOut(check))
  if (removed.length > 0 || [...readings, ...counted].some(({ state }) => state !== 'passed'))
    return []
  return [
    ...readings.filter(({ usual }) => usual !== 0).map(({ bad }) => bad),
    ...counted.filter(({ hasRisen }) => hasRisen).map(() => 'down' as const)
  ]
}

/** Whether the version counts as measured. */
export function hasDeclaredPass({ declared }: CheckedVersion): boolean {
  if (declared === null) return false
  return declared.peers?.state === 'passed' || passedReadings(declared).length > 0
}

/** Whether the app was seen to do its work, which stands in for the requests that a result needs. */
export function hasShownWork({ declared }: Pick<CheckedVersion, 'declared'>): boolean {
  if (declared?.replacesTraffic !== true) return false
  const isWorking = passedReadings(declared).includes('down')
  return isWorking || declared.peers?.state === 'passed'
}

const strings = json.array(json.string)

export const declaredFormat = json.struct({
  /** A reading can be in both lists: one compares its level, and the other its progress. */
  readings: json.array(readingFormat),
  progress: json.withDefault(json.array(progressFormat), []),
  removed: strings,
  /** The readings of which the old version has no steady value. */
  uncompared: strings,
  /** They explain entries of `uncompared`, and a lack of testers. */
  faults: json.withDefault(json.array(faultFormat), []),
  peers: json.nullable(peerFormat),
  /** The regression in words, while it is one of these checks that has found it. */
  finding: json.nullable(json.string),
  /** A regression in words, while the table of blame leaves the version running despite it. */
  unconfirmed: json.orNull(json.string),
  /** It stays set during a test of the old version and the next attempt, until the reading passes. */
  worse: json.orNull(json.struct({ name: json.string, forMs: json.number })),
  /** Whether a worse reading would keep the rollout from completing. */
  isAwaited: json.withDefault(json.boolean, false),
  /** The reading whose standstill blocks the rollout. With a `finding`, the node tests the old version for it. */
  standstill: json.orNull(json.string),
  /** How long the failed check has been repeated on the old version; null before the rollback. */
  oldVersionMs: json.nullable(json.number),
  /** False while a regression in traffic is being confirmed, which only traffic can do. */
  replacesTraffic: json.boolean
})

export type DeclaredChecks = json.Infer<typeof declaredFormat>

/** A reading that suspends the node's pass. */
export type WorseReading = NonNullable<DeclaredChecks['worse']>

export interface PeerAnswers
  extends Pick<ReadingWindow, 'trends' | 'areTrusted'>, Pick<FactsWindow, 'progress' | 'record'> {
  /** The trends of nodes that have passed the same release. `trends` has those of the others. */
  readonly upgradedTrends?: readonly Trends[] | undefined
  /** A round of `verify.peer` that has ended since the last window. */
  readonly round: PeerRound | null
  /** The readings that the new version does not give at present. */
  readonly unread?: readonly UnreadMetric[]
  /** A follower cannot ask the members. */
  readonly isFollower: boolean
}

export const noAnswers: PeerAnswers = {
  round: null,
  trends: [],
  progress: [],
  areTrusted: false,
  isFollower: false
}
