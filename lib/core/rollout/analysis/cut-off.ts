/** The check for a release that cuts its node off. The table of blame and `judge` decide what follows. */
import { MINUTE, SECOND } from '../../base/units.ts'
import { findRow } from '../../blame/blame.ts'
import { cutOffRows, type CutOffFacts } from '../../blame/cut-off-rows.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { cutOffSignal, regress, type Analysis, type CutOffCheck } from './analysis.ts'
import { awaitsOldVersion, judge } from './attribution.ts'
import type { AnalysisContext } from './finding.ts'
import { compareWithBaseline } from './measuring.ts'

/** What the node knows of its links. */
export interface Contact {
  /** It has a peer, or the DHT answers. */
  readonly isConnected: boolean
  /** The time without either; null unless the last peer has gone without a goodbye. */
  readonly lostForMs: number | null
}

export interface ContactWindow
  extends Contact, Pick<CutOffFacts, 'hasMirror' | 'isMember' | 'isServing'> {
  readonly durationMs: number
  /** The time since the handover to the release began. */
  readonly ageMs: number
}

const lastingMs = 3 * MINUTE
/** Enough for the longest pause between two dials, and for hole punching. */
const reconnectMs = 90 * SECOND
/** Before it risks its link again, the node must report, and must hear of an abort. */
const exchangeMs = 30 * SECOND
/** A dead connection is noticed within this time. */
const noticeMs = MINUTE

const untested: CutOffCheck = { oldVersion: 'untested', lostMs: null, ageMs: 0, proveMs: 0 }

/** Call it for each window, also after the other checks have ended. */
export function followCutOff(
  analysis: Analysis,
  window: ContactWindow,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  if (analysis.signal === null) return watchRelease(analysis, window, settings, context)
  if (analysis.signal !== cutOffSignal) return analysis
  if (awaitsOldVersion(analysis)) return watchOldVersion(analysis, window, context)
  const isMoot = analysis.state === 'regressed' && (window.isConnected || !context.canRollBack)
  return isMoot ? { ...compareWithBaseline(analysis, settings), cutOff: untested } : analysis
}

function watchRelease(
  analysis: Analysis,
  window: ContactWindow,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const { cutOff: before = untested, decidedBy } = analysis
  const { isConnected, durationMs } = window
  const proving = { ...before, lostMs: null, proveMs: Math.max(0, before.proveMs - durationMs) }
  // A daemon that has restarted knows nothing of the loss, so the stored time goes on.
  const goesOn = !isConnected && before.lostMs !== null
  const lostMs = goesOn ? before.lostMs + durationMs : newLossMs(analysis, window, settings)
  if (lostMs === null) {
    if (analysis.cutOff === undefined) return analysis
    const isOutdated = isConnected && cutOffRows.some(({ name }) => name === decidedBy)
    return { ...analysis, cutOff: proving, decidedBy: isOutdated ? undefined : decidedBy }
  }
  const { name, action } = findRow(cutOffRows, {
    ...window,
    isLasting: lostMs >= lastingMs,
    canRollBack: context.canRollBack,
    isRollback: context.isRollback,
    wasCutOffOnBoth: before.oldVersion === 'fails'
  })
  const decided = { ...analysis, decidedBy: name }
  if (action === 'continue') return { ...decided, cutOff: proving }
  if (action === 'wait') return { ...decided, cutOff: { ...before, lostMs } }
  const ageMs = Math.max(0, window.ageMs - lostMs)
  const cutOff = { ...before, lostMs: null, ageMs, proveMs: exchangeMs }
  return { ...regress(decided, cutOffSignal), cutOff }
}

/** The window's time without contact, if that was lost between the handover and the end of the watch. */
function newLossMs(
  { state, watchMs }: Analysis,
  { lostForMs, ageMs, durationMs }: ContactWindow,
  settings: AnalysisSettings
): number | null {
  if (lostForMs === null || lostForMs > ageMs) return null
  const lostMs = Math.min(lostForMs, durationMs)
  const isYoung = ageMs - lostMs <= settings.periodMs + settings.watchMs
  return state === 'measuring' || watchMs > 0 || isYoung ? lostMs : null
}

function watchOldVersion(
  before: Analysis,
  { isConnected, durationMs }: ContactWindow,
  context: AnalysisContext
): Analysis {
  const { cutOff: check = untested, confirmations } = before
  const elapsedMs = before.elapsedMs + durationMs
  const proveMs = isConnected ? check.proveMs - durationMs : exchangeMs
  if (isConnected ? proveMs > 0 : elapsedMs < reconnectMs)
    return { ...before, elapsedMs, cutOff: { ...check, proveMs } }
  const oldVersion = isConnected ? 'works' : 'fails'
  // Whoever controls the link can cause this, so it neither confirms nor refutes another finding.
  const counted = { ...before, confirmations: Number(check.oldVersion === 'works') }
  const cutOff = {
    ...check,
    oldVersion,
    proveMs: isConnected ? check.ageMs + noticeMs : 0
  } as const
  return { ...judge(counted, { oldVersion }, context), confirmations, cutOff }
}

/** Whether the node must report no success, because the release may be cutting it off. */
export function awaitsContact({ cutOff, signal }: Analysis): boolean {
  return signal === null && cutOff !== undefined && (cutOff.lostMs !== null || cutOff.proveMs > 0)
}

/** Whether a decision depends on peers, so that the node dials without its usual pauses. */
export function needsContact(analysis: Analysis): boolean {
  return awaitsContact(analysis) || (analysis.signal === cutOffSignal && awaitsOldVersion(analysis))
}

/** Why the node blocks the rollout: from the rollback until another attempt has kept its peers. */
export function cutOffHold(analysis: Analysis): string | null {
  const { signal, state, cutOff } = analysis
  if (signal === cutOffSignal && state === 'inconclusive')
    return 'the node lost all peers at two attempts, and reached them on the previous version'
  const isOpen =
    signal === cutOffSignal || (awaitsContact(analysis) && cutOff?.oldVersion === 'works')
  return isOpen && cutOff?.oldVersion !== 'fails'
    ? 'the node lost all peers after the upgrade'
    : null
}
