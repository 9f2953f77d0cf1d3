/** Gives each window to the declared checks, and their facts to the table of blame. */
import type { AnalysisSettings } from '../../plan/analysis-settings.ts'
import { isAccepted, regress, type Analysis } from '../analysis.ts'
import { applyBlame, attribute, attributeWithoutRollback, type Recovery } from '../attribution.ts'
import {
  type Observation,
  blameFor,
  defaultContext,
  isIgnored,
  type AnalysisContext
} from '../finding.ts'
import { peerSignal, type DeclaredChecks } from './checks.ts'
import { beginPeerCheck, isRoundDue, observeRound, type PeerRound } from './peer-test.ts'
import {
  needsTrends,
  observeReading,
  recentValue,
  standsStill,
  unmeasured,
  type ReadingCheck,
  type ReadingWindow
} from './readings.ts'
import { describePeerFailure, describeReading } from './text.ts'
import { sharedTrend } from './usual-readings.ts'

/** What other nodes have answered. */
export interface PeerAnswers extends Pick<ReadingWindow, 'trends' | 'areTrusted'> {
  /** A round of `verify.peer` that has ended since the last window. */
  readonly round: PeerRound | null
}

export const noAnswers: PeerAnswers = { round: null, trends: [], areTrusted: false }

/** Its sample is of the version that serves. */
type DeclaredWindow = PeerAnswers & ReadingWindow

const signalOf = ({ name }: ReadingCheck): string => `metric ${name}`

/** What the node must ask other nodes now. */
export function questionsOf(analysis: Analysis): {
  readonly testers: readonly string[]
  readonly trends: boolean
} {
  const { state, signal, declared, watchMs } = analysis
  const { peers = null, readings = [], finding = null, oldVersionMs = null } = declared ?? {}
  const isOld = (state === 'verifying' || state === 'outage') && oldVersionMs !== null
  const isKept = state === 'regressed' && finding !== null
  const isTested = state === 'measuring' || (signal === peerSignal && (isOld || isKept))
  return {
    testers:
      isTested && peers !== null && isRoundDue(peers)
        ? peers.testers.filter((key) => !peers.last.passed.includes(key))
        : [],
    trends: (state === 'measuring' || isKept || watchMs > 0) && readings.some(needsTrends)
  }
}

function observe(
  declared: DeclaredChecks,
  window: DeclaredWindow,
  settings: AnalysisSettings
): DeclaredChecks {
  const readings = declared.readings.map((check) => observeReading(check, window))
  const peers = declared.peers && observeRound(declared.peers, window, settings)
  return { ...declared, readings, peers }
}

/** Takes a window of the new version, while no regression is known. */
export function checkDeclared(
  before: Analysis,
  window: DeclaredWindow,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  if (before.declared === null || before.signal !== null) return before
  const observed = observe(before.declared, window, settings)
  const declared = {
    ...observed,
    ...(isIgnored('metric', context) && { readings: [] }),
    ...(isIgnored('peer-test', context) && { peers: null })
  }
  const analysis = { ...before, declared }
  const fail = (signal: string, finding: string): Analysis =>
    regress({ ...analysis, declared: { ...declared, finding } }, signal)
  if (declared.peers?.state === 'failed')
    return fail(peerSignal, describePeerFailure(declared.peers))
  const failed = declared.readings.find((check) => hasRegressed(check, analysis, window, settings))
  return failed === undefined ? analysis : fail(signalOf(failed), describeReading(failed))
}

function hasRegressed(
  check: ReadingCheck,
  analysis: Analysis,
  { trends, areTrusted }: PeerAnswers,
  { periodMs }: AnalysisSettings
): boolean {
  const { state, name, bad, unpassedMs, graceMs } = check
  // The whole fleet is watched at once, so only a difference from other nodes is a finding.
  if (isAccepted(analysis))
    return (
      state === 'failed' && !standsStill(check) && sharedTrend(trends ?? [], name, bad) !== null
    )
  if (state !== 'shared') return state === 'failed'
  const isBelieved = areTrusted || unpassedMs < (analysis.isFirstNode ? periodMs : graceMs)
  const seen: Observation = isBelieved
    ? { of: 'old-nodes-too' }
    : { of: 'new-version', symptom: 'present' }
  return blameFor('metric', seen, defaultContext).action === 'test-previous'
}

/** Takes a window after one of these checks has found a regression. */
export function attributeDeclared(
  before: Analysis & { readonly declared: DeclaredChecks },
  window: DeclaredWindow,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const elapsedMs = before.elapsedMs + window.durationMs
  if (before.state === 'regressed') {
    const declared = observe(before.declared, window, settings)
    const result = resultOf(declared, before.signal)
    const next = attributeWithoutRollback(
      { ...before, declared, elapsedMs },
      result === 'untested' ? 'recovered' : recoveryOf(result),
      settings,
      { ...context, failsOnOldNodes: result === 'shared' }
    )
    return next.signal === null ? { ...next, declared: { ...declared, finding: null } } : next
  }
  const { oldVersionMs } = before.declared
  const checks = oldVersionMs === null ? forOldVersion(before.declared) : before.declared
  const declared = {
    ...observe(checks, { ...window, trends: [] }, settings),
    oldVersionMs: (oldVersionMs ?? 0) + window.durationMs
  }
  const analysis = { ...before, declared, elapsedMs }
  const result = resultOf(declared, before.signal)
  if (
    result === 'untested' ||
    isIgnored(before.signal === peerSignal ? 'peer-test' : 'metric', context)
  )
    return applyBlame(analysis, 'unclear', 'lasting')
  if (result === 'passed' || elapsedMs < settings.periodMs || before.state !== 'outage')
    return attribute(analysis, recoveryOf(result), settings)
  const readings = declared.readings.flatMap((check) => withNewUsual(check) ?? [])
  return applyBlame({ ...analysis, declared: { ...declared, readings } }, 'fails', 'lasting')
}

function resultOf({ peers, readings }: DeclaredChecks, signal: string | null): string | undefined {
  return (signal === peerSignal ? peers : readings.find((one) => signalOf(one) === signal))?.state
}

function recoveryOf(result: string | undefined): Recovery {
  if (result === 'passed') return 'recovered'
  return result === 'failed' ? 'affected' : null
}

/** The old version must pass with the testers that failed, and do clearly better in a reading. */
function forOldVersion(declared: DeclaredChecks): DeclaredChecks {
  const { peers } = declared
  const readings = declared.readings.map((check) => {
    const hasFailed = (check.state === 'failed' || check.state === 'shared') && !standsStill(check)
    return { ...check, ...unmeasured, failedValue: hasFailed ? recentValue(check) : null }
  })
  if (peers?.state !== 'failed') return { ...declared, readings }
  const testers = peers.last.addressFailure === null ? peers.last.failed : peers.testers
  return { ...declared, readings, peers: beginPeerCheck(testers, peers.graceMs) }
}

/** What the old version still shows a period after its restart is the value to compare with. */
function withNewUsual(check: ReadingCheck): ReadingCheck | null {
  const usual = recentValue(check)
  if (check.state === 'passed') return check
  if (usual === null || (usual === 0 && check.bad === 'down')) return null
  return { ...check, usual, mustGrow: false }
}
