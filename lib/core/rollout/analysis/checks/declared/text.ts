/**
 * Describes the checks that `ota.json` declares for `status` and `why`, and estimates how long they take.
 * They cover the level of readings (app metrics), the progress of readings that only rise, and the test by
 * peers. A standstill is a lack of progress on most nodes. No measurement depends on this file.
 */
import { pluralize } from '../../../../base/format-text.ts'
import { formatDuration } from '../../../../base/quantities.ts'
import { MINUTE, SECOND } from '../../../../base/units.ts'
import type { RisePace } from '../../../../records/node-pace.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import type { Analysis } from '../../analysis.ts'
import { samplesOf, type History } from '../../baseline.ts'
import { isSameFinding, metricFinding, type Finding } from '../../finding.ts'
import { figure } from '../../usage.ts'
import { abstains, type DeclaredChecks } from './checks.ts'
import type { PeerCheck } from './peer-test.ts'
import { hasMoved, hasNeverRisen, wholePauseMs, type ProgressCheck } from './progress-facts.ts'
import { recentValue, spanOf, type DeclaredReading, type ReadingCheck } from './readings.ts'
import { briefSpanMs, usualProgress, type Movements } from './usual-progress.ts'

type Described = Pick<Analysis, 'declared' | 'state'>

export function describeReading(check: ReadingCheck): string {
  const value = recentValue(check)
  if (value === null) return 'the app no longer offers it'
  return `${figure(check.usual)} → ${figure(value)}`
}

/** A height needs all of its digits. */
function exactly(value: number): number {
  return Math.abs(value) >= 100 ? Math.floor(value) : figure(value)
}

function describePause(ms: number): string {
  const unitMs = ms < 2 * MINUTE ? SECOND : MINUTE
  return formatDuration(Math.round(ms / unitMs) * unitMs)
}

export function describeProgress(check: ProgressCheck): string {
  const { isGauge, value, othersValue, lag, pauseMs, graceMs, isBehind } = check
  if (value === null) return 'the app no longer offers it'
  const own = `it ${pauseMs < graceMs ? 'is' : 'has stopped'} at ${exactly(value)}`
  if (lag !== null && othersValue !== null) return `${own}, others are at ${exactly(othersValue)}`
  const pause = `${isGauge ? own : 'it has not risen'} for ${describePause(pauseMs)}`
  return isBehind ? `${pause}, while others advance` : pause
}

/** The rest of a sentence that begins with the reading's name. */
export function describeStandstill(check: ProgressCheck): string {
  return `has not risen for ${describePause(wholePauseMs(check))}, here or on most other nodes`
}

function standstillText(check: ProgressCheck): string {
  return `metric ${check.name} ${describeStandstill(check)}`
}

const progressHint = 'set "progress" to true or false for it in ota.json'

/** Why the node blocks the rollout, on either version, until the reading rises again. */
export function standstillBlock({ declared, state }: Described): string | null {
  if (declared === null || state === 'failed' || state === 'inconclusive') return null
  const check = declared.progress.find(({ name }) => name === declared.standstill)
  if (check) return `metric ${check.name} has stood still on most nodes since the upgrades began`
  const overdue = declared.progress.find(({ isOverdue }) => isOverdue)
  return overdue ? `metric ${overdue.name} has yet to rise on the new version` : null
}

/** Why the node suspends its pass, on either version. It has no figures, so that the status seldom changes. */
export function worseReadingText({ declared, state }: Described): string | null {
  if (!declared?.worse || state === 'failed' || state === 'inconclusive') return null
  return `metric ${declared.worse.name} is clearly worse than before the upgrade`
}

function overdueText(check: ProgressCheck): string {
  const rise = hasMoved(check) ? 'has not kept rising' : 'has not risen'
  return `metric ${check.name} ${rise} in the ${describePause(check.ageMs)} since the upgrade`
}

/** What the node lists as a problem, although it keeps the version. */
export function declaredProblem({ declared, finding }: Pick<Analysis, 'declared' | 'finding'>): {
  readonly state: 'unconfirmed' | 'standstill'
  readonly text: string
} | null {
  if (declared === null || finding !== null) return null
  if (declared.unconfirmed !== null) return { state: 'unconfirmed', text: declared.unconfirmed }
  const shared = declared.progress.find(({ state }) => state === 'shared')
  if (shared) return { state: 'standstill', text: standstillText(shared) }
  const overdue = declared.progress.find(({ isOverdue }) => isOverdue)
  return overdue ? { state: 'standstill', text: overdueText(overdue) } : null
}

function progressGap(check: ProgressCheck): readonly string[] {
  const { name, basis, state, lag, hasRisen, hadStopped } = check
  if (state === 'shared') return [standstillText(check)]
  if (state !== 'unknown' || hasRisen) return []
  if (hasNeverRisen(check) && lag === null) return [`metric ${name} has never risen on this node`]
  if (hadStopped) return [`metric ${name} had already stopped on the old version`]
  if (lag !== null) return [`metric ${name} is behind other nodes`]
  const guess = ` and may be a level, so the release is not measured by this metric (${progressHint})`
  return [`metric ${name} was not seen to rise${basis === 'guessed' ? guess : ''}`]
}

export function describePeerFailure({ last, testers }: PeerCheck): string {
  if (last.addressFailure !== null) return `verify.peer.address ${last.addressFailure}`
  return `verify.peer failed on ${last.failed.length} of ${pluralize(testers.length, 'tester')}`
}

/** The declared checks that have not judged the version. */
export function declaredGaps(declared: DeclaredChecks | null): readonly string[] {
  if (declared === null) return []
  const { peers, readings, progress, removed, uncompared, unconfirmed } = declared
  const stopped = progress.filter(({ state }) => state === 'shared').map(({ name }) => name)
  const causeOf = (check: Finding) =>
    declared.faults.find((fault) => isSameFinding(fault.check, check))?.cause
  const isDoubted = peers?.last.failed.length === 1
  const untested = isDoubted
    ? "one tester's failure does not count"
    : causeOf({ kind: 'peer-test' })
  const describeUncompared = (name: string): string => {
    const cause = causeOf(metricFinding({ name }))
    return `metric ${name} ${cause === undefined ? 'has no steady baseline' : `was not read (${cause})`}`
  }
  return [
    ...(peers?.state === 'untested'
      ? [`not tested by peers${untested ? ` (${untested})` : ''}`]
      : []),
    ...removed.map((name) => `metric ${name} is no longer declared`),
    ...(unconfirmed === null ? [] : [unconfirmed]),
    ...progress.filter(({ name }) => !uncompared.includes(name)).flatMap(progressGap),
    ...readings
      .filter(({ state, name }) => state === 'shared' && !stopped.includes(name))
      .map(({ name, bad }) => `metric ${name} is ${bad} on other nodes too`),
    ...uncompared.map(describeUncompared)
  ]
}

function describeWait(check: ProgressCheck): string {
  const { name, lag, usual, spanMs, ageMs, isOverdue } = check
  if (isOverdue) return `${overdueText(check)}, and the rollout waits for it`
  const waited = ageMs < 2 * MINUTE ? '' : ` (${describePause(ageMs)} so far)`
  if (lag !== null) return `waiting for metric ${name} to catch up${waited}`
  const isSlow = usual.kind === 'rising' && usual.gapMs >= spanMs
  const pace = isSlow ? `, as it does about every ${describePause(usual.gapMs)}` : ''
  return `waiting for metric ${name} to rise${pace}${waited}`
}

/** The checks that are under way or rest on a guess, and a pass of `verify.peer`. */
export function declaredNotes(declared: DeclaredChecks | null): readonly string[] {
  if (declared === null) return []
  const { peers, readings, progress, unconfirmed, standstill } = declared
  const worse = readings
    .filter(
      ({ name, state }) =>
        name === declared.worse?.name ||
        (unconfirmed === null && (state === 'worse' || state === 'failed'))
    )
    .map((check) => `metric ${check.name} looks worse (${describeReading(check)})`)
  const awaited = progress
    .filter(({ state, hasRisen }) => state === 'pending' && !hasRisen)
    .map(describeWait)
  const guessed = progress
    .filter(({ basis, usual }) => basis !== 'declared' && usual.kind !== 'constant')
    .filter((check) => !progressGap(check).length)
    .map(({ name }) => `metric ${name} is taken for progress (${progressHint})`)
  const blocked = standstill === null ? [] : ['the rollout waits until progress resumes']
  const alone = abstains({ declared }) ? ['this node vouches for no other'] : []
  const notes = [...worse, ...awaited, ...guessed, ...blocked, ...alone]
  if (peers?.state === 'pending') return ['waiting for verify.peer', ...notes]
  if (peers?.state !== 'passed') return notes
  return [`verify.peer passed on ${pluralize(peers.last.passed.length, 'tester')}`, ...notes]
}

/** What an app is assumed to need to find its peers. */
const findPeersMs = 15 * SECOND

interface RiseRecord {
  readonly movements?: Movements
  readonly history: History
  readonly attempt: { readonly release: string; readonly analysis: Analysis } | null
}

/** The pace of the running release's slowest reading that shows progress; null without one. */
export function slowestRises(
  readings: readonly DeclaredReading[],
  { movements, history, attempt }: RiseRecord,
  running: string
): RisePace | null {
  const isJudged = attempt?.release === running && attempt.analysis.state === 'measuring'
  const checks = (isJudged && attempt.analysis.declared?.progress) || []
  const paces = readings.flatMap((reading) => {
    const { name, progress, intervalMs } = reading
    const movement = movements?.get(name)
    if (movement === undefined || progress === false) return []
    const check = checks.find((one) => one.name === name)
    const usual = check?.usual ?? usualProgress(reading, movement, samplesOf(history, running))
    if (usual === null || usual.kind === 'constant') return []
    const gaps = usual.kind === 'rising' ? usual.gaps : 0
    return { name, gapMs: Math.round(usual.gapMs), gaps, intervalMs, ...awaitedRises(check) }
  })
  const slowest = paces.toSorted((a, b) => b.gapMs - a.gapMs)
  return slowest.find(({ awaited }) => awaited > 0) ?? slowest[0] ?? null
}

function awaitedRises(check: ProgressCheck | undefined): Pick<RisePace, 'awaited' | 'fromMs'> {
  if (check?.state !== 'pending') return { awaited: 0, fromMs: 0 }
  if (!hasMoved(check)) return { awaited: 2, fromMs: 0 }
  return { awaited: 1, fromMs: Math.round(check.catchUpMs ?? 0) }
}

/**
 * The mean time until a version that has run for `ageMs` has shown its progress. It needs one rise, the
 * time that counts as catching up, and a second rise. The time since the last rise says nothing about the next.
 */
export function riseWaitMs(
  rises: RisePace & { readonly isBrief: boolean },
  ageMs: number,
  settings: AnalysisSettings
): number {
  const { gapMs, awaited, fromMs } = rises
  const spanMs = spanOf(rises, settings)
  if (awaited === 0 || spanMs > settings.periodMs) return 0
  if (awaited === 1) return Math.max(0, fromMs - ageMs) + gapMs
  const firstMs = Math.max(ageMs, findPeersMs) + gapMs
  const catchUpMs = rises.isBrief ? briefSpanMs(spanMs, rises) : spanMs
  return firstMs - ageMs + Math.max(catchUpMs, Math.min(firstMs, settings.maxWarmUpMs)) + gapMs
}
