/** Says what an analysis is waiting for, and whether the version looks worse meanwhile. No decision depends on it. */
import { MINUTE, SECOND } from '../../base/units.ts'
import type { AwaitedEvidence, AwaitedKind } from '../../records/node-pace.ts'
import {
  isMeasuredAt,
  minRequests,
  nextResult,
  type AnalysisSettings
} from '../plan/analysis-settings.ts'
import { awaitsVerification, isVerified, type Analysis } from './analysis.ts'
import type { History } from './baseline.ts'
import { awaitsPeers, awaitsReadings } from './checks/declared/checks.ts'
import {
  earlyResultsOf,
  isCheckingWorkers,
  isRising,
  leftToOutlastMs,
  mayEndUnmeasured
} from './checks/requests/measuring.ts'
import { isFailingGrossly } from './checks/requests/gross-failure.ts'
import { userOutcomes } from './routes.ts'
import type { Diagnosis } from '../../records/diagnosis.ts'
import { worstRoute } from './checks/requests/words.ts'
import { isClearlyWorse, type Signal } from './checks/requests/signal.ts'
import { overall, signalsOf } from './checks/requests/signals.ts'
import { isSameFinding } from './finding.ts'

const recentMs = 10 * MINUTE
/** Half the time between two readings. A block is dated at its first, which counts earlier requests. */
const lagMs = 15 * SECOND

/** The successful requests of users a second, on any version, during the last few minutes. */
export function recentRequestRate(history: History, nowMs: number): number {
  const blocks = history.filter(({ fromMs }) => fromMs > nowMs - recentMs)
  const good = blocks.reduce((sum, { sample }) => sum + userOutcomes(sample).good, 0)
  const sinceMs = Math.min(nowMs - lagMs, ...blocks.map(({ fromMs }) => fromMs)) - lagMs
  // A few requests, such as someone's check of a new server, do not show that more will follow.
  return (SECOND * good) / (good < minRequests ? recentMs : nowMs - sinceMs)
}

/** Null if the analysis has measured the version, or has found a regression. */
export function awaitedEvidence(
  analysis: Analysis,
  settings: AnalysisSettings,
  rate: number
): AwaitedEvidence | null {
  const { state, elapsedMs, warmedUpMs, canary } = analysis
  const awaitsWorkers = isCheckingWorkers(analysis, settings)
  if (state !== 'measuring' && state !== 'not-measured' && !awaitsWorkers) return null
  const requests = Math.round(userOutcomes(canary).good)
  const untimed = (kind: AwaitedKind): AwaitedEvidence => ({
    kind,
    requests,
    needed: 0,
    leftMs: null
  })
  if (awaitsVerification(analysis)) return untimed('verify')
  if (awaitsPeers(analysis)) return untimed('peers')
  if (awaitsReadings(analysis, settings)) return untimed('metrics')
  const looksWorse = suspectedSignal(analysis, settings) !== null
  // A first attempt prolongs its warm-up only because the version looks worse.
  const isProlonged = state === 'measuring' && warmedUpMs === null && analysis.attempt === 1
  const isPastWarmUp = analysis.ageMs > settings.minWarmUpMs
  const isInDoubt = isPastUsualWarmUp(analysis, settings) && (looksWorse || isProlonged)
  const isFailing = isFailingGrossly(analysis, settings) && isPastWarmUp
  if (isInDoubt || isFailing || isRising(analysis)) return untimed('doubt')
  if (awaitsWorkers) return untimed('workers')
  const hasPass = isVerified(analysis)
  if (state === 'not-measured' || !(hasPass || isMeasuredAt(rate, settings))) return untimed('idle')
  // A node that relies on earlier ones does not wait for the requests that a measurement needs.
  const counted = Math.max(requests, mayEndUnmeasured(analysis, settings) ? minRequests : 0)
  const progress = { rate: hasPass ? Infinity : rate, requests: counted, elapsedMs, warmedUpMs }
  const next = nextResult(settings, earlyResultsOf(analysis, settings), progress)
  const outlastMs = leftToOutlastMs(analysis)
  if (!looksWorse && outlastMs > Math.max(0, next.leftMs))
    return { kind: 'time', requests, needed: 0, leftMs: Math.round(outlastMs) }
  // It would have passed by now if nothing looked worse.
  if (next.leftMs <= 0) return untimed('doubt')
  const needed = hasPass || (requests < counted && next.needed <= counted) ? 0 : next.needed
  // The requests of a warm-up that looks worse are dropped at its end, so they are no progress.
  const isCounting = requests < needed && !(looksWorse && warmedUpMs === null)
  const kind: AwaitedKind = isCounting ? 'requests' : looksWorse ? 'warm-up' : 'time'
  return { kind, requests, needed, leftMs: Math.round(next.leftMs) }
}

/** Within so many windows after the usual warm-up, the analysis has checked the old version again. */
const recheckWindows = 3.5

/** The first signal that is clearly beyond its limit in this attempt so far, warm-up included. */
function suspectedSignal(analysis: Analysis, settings: AnalysisSettings): Signal | null {
  if (analysis.state !== 'measuring') return null
  return signalsOf(analysis, settings).find((one) => isClearlyWorse(overall(one, analysis))) ?? null
}

/** Whether the time in which any version may be slow has passed. Timers are not exact. */
function isPastUsualWarmUp(
  { elapsedMs }: Analysis,
  { minWarmUpMs, windowMs }: AnalysisSettings
): boolean {
  return elapsedMs > minWarmUpMs + 1.5 * windowMs
}

/**
 * Whether the old version has been as slow as the release since the rollback. The analysis waits for
 * minutes before it concludes that, since the old version may be warming up.
 */
export function looksWorseAfterRollback(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { state, elapsedMs, control, finding, route } = analysis
  if (
    state !== 'verifying' ||
    elapsedMs <= settings.minWarmUpMs + recheckWindows * settings.windowMs
  )
    return false
  const signal = signalsOf(analysis, settings).find(
    (one) => isSameFinding(one.finding, finding) && one.route === route
  )
  return signal !== undefined && isClearlyWorse(signal.observe(control))
}

/** The route behind the attempt's finding or doubt. Without `settings`, nothing is doubted. */
export function describeComparison(
  { release, analysis }: { readonly release: string; readonly analysis: Analysis },
  settings: AnalysisSettings | null
): Diagnosis['compared'] {
  const suspected =
    settings && isPastUsualWarmUp(analysis, settings) ? suspectedSignal(analysis, settings) : null
  const route = worstRoute(analysis, suspected ?? analysis)
  if (route === null && suspected === null) return null
  return { release: release.slice(0, 8), isInDoubt: suspected !== null, route }
}
