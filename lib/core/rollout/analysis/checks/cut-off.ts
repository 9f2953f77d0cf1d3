/**
 * Detects a release that cuts its node off from all peers, so that no abort could reach it. After three
 * minutes without contact the node rolls back, unless an earlier rule of `cutOffRows` applies. If the old
 * version reconnects, the node tries the release again, and a second loss blocks the rollout.
 */
import { MINUTE, SECOND } from '../../../base/units.ts'
import { findRow, type FaultRow } from '../../../blame/blame.ts'
import { regress, type Analysis } from '../analysis.ts'
import { awaitsOldVersion, judge } from '../attribution.ts'
import type { Conditions } from '../blame.ts'
import { compareWithBaseline } from './requests/measuring.ts'
import type { Check } from './check.ts'
import * as json from '../../../records/json-format.ts'

const cutOffFormat = json.struct({
  /** Whether the node has reached anybody in the last test of the old version. */
  oldVersion: json.oneOf('untested', 'works', 'fails'),
  /** How long the release has been without any peer; null unless that can lead to a test. */
  lostMs: json.nullable(json.number),
  /** The release's age at the loss that led to the last test. */
  ageMs: json.number,
  /** How much longer the version that serves must stay connected. */
  proveMs: json.number
})

/** What is known about a loss of all peers. It lasts over the attempts of a release. */
type CutOffCheck = json.Infer<typeof cutOffFormat>

/** Absent unless the node has lost all peers. */
const format = json.struct({ cutOff: json.optional(cutOffFormat) })

declare module '../analysis.ts' {
  interface CheckStates extends json.Infer<typeof format> {}
}

/** Its windows are those of `followCutOff`, since it outlasts the other checks. */
export const cutOffCheck: Check<json.Infer<typeof format>> = {
  format,
  begin: ({ retried }) => (retried?.cutOff ? { cutOff: retried.cutOff } : {}),
  notes: ({ cutOff }) =>
    typeof cutOff?.lostMs === 'number'
      ? ['all peers are lost, and the node tests the previous version if none returns']
      : [],
  regressions: {
    isOwn: isCutOff,
    follow: (analysis) => analysis,
    describe: () => 'loss of all peers',
    describeState: ({ state, attempt }) =>
      state === 'inconclusive'
        ? `failed on this node after ${attempt} attempts: loss of all peers`
        : null
  }
}

function isCutOff({ finding }: Analysis): boolean {
  return finding?.kind === 'cut-off'
}

/** What the node knows of its links. */
export interface Contact {
  /** It has a peer, or the DHT answers. */
  readonly isConnected: boolean
  /** The time without either; null unless the last peer has gone without a goodbye. */
  readonly lostForMs: number | null
}

export interface ContactWindow
  extends Contact, Conditions, Pick<CutOffFacts, 'hasMirror' | 'member' | 'isServing'> {
  readonly durationMs: number
  /** The time since the handover to the release began. */
  readonly ageMs: number
}

const lastingMs = 3 * MINUTE
/** Enough for the longest pause between two dials, and for hole punching. */
const reconnectMs = 90 * SECOND
/** Time on the old version to send a report and to hear of an abort, before the release is tried again. */
const exchangeMs = 30 * SECOND
/** A dead connection is noticed within this time. */
const noticeMs = MINUTE

const untested: CutOffCheck = { oldVersion: 'untested', lostMs: null, ageMs: 0, proveMs: 0 }

/** Call it for each window, also after the other checks have ended. */
export function followCutOff(analysis: Analysis, window: ContactWindow): Analysis {
  const { settings, context } = window
  if (analysis.finding === null) return watchRelease(analysis, window)
  if (!isCutOff(analysis)) return analysis
  if (awaitsOldVersion(analysis)) return watchOldVersion(analysis, window)
  const isMoot = analysis.state === 'regressed' && (window.isConnected || !context.canRollBack)
  return isMoot ? { ...compareWithBaseline(analysis, settings), cutOff: untested } : analysis
}

function watchRelease(analysis: Analysis, window: ContactWindow): Analysis {
  const { cutOff: before = untested, decidedBy } = analysis
  const { isConnected, durationMs, context } = window
  const proving = { ...before, lostMs: null, proveMs: Math.max(0, before.proveMs - durationMs) }
  // A daemon that has restarted knows nothing of the loss, so the stored time goes on.
  const goesOn = !isConnected && before.lostMs !== null
  const lostMs = goesOn ? before.lostMs + durationMs : newLossMs(analysis, window)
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
  return { ...regress(decided, { kind: 'cut-off' }), cutOff }
}

/** The window's time without contact, if that was lost between the handover and the end of the watch. */
function newLossMs({ state, watchMs }: Analysis, window: ContactWindow): number | null {
  const { lostForMs, ageMs, durationMs, settings } = window
  if (lostForMs === null || lostForMs > ageMs) return null
  const lostMs = Math.min(lostForMs, durationMs)
  const isYoung = ageMs - lostMs <= settings.periodMs + settings.watchMs
  return state === 'measuring' || watchMs > 0 || isYoung ? lostMs : null
}

function watchOldVersion(before: Analysis, window: ContactWindow): Analysis {
  const { isConnected, durationMs, context } = window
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
export function awaitsContact({ cutOff, finding }: Analysis): boolean {
  return finding === null && cutOff !== undefined && (cutOff.lostMs !== null || cutOff.proveMs > 0)
}

/** Whether a decision depends on peers, so that the node dials without its usual pauses. */
export function needsContact(analysis: Analysis): boolean {
  return awaitsContact(analysis) || (isCutOff(analysis) && awaitsOldVersion(analysis))
}

/** Why the node blocks the rollout: from the rollback until another attempt has kept its peers. */
export function cutOffBlock(analysis: Analysis): string | null {
  const { state, cutOff } = analysis
  if (isCutOff(analysis) && state === 'inconclusive')
    return 'the node lost all peers at two attempts, and reached them on the previous version'
  const isOpen = isCutOff(analysis) || (awaitsContact(analysis) && cutOff?.oldVersion === 'works')
  return isOpen && cutOff?.oldVersion !== 'fails'
    ? 'the node lost all peers after the upgrade'
    : null
}

export interface CutOffFacts {
  /** The node has reached nobody for three minutes. */
  readonly isLasting: boolean
  /** The node has a mirror, from which it gets releases without any peer. */
  readonly hasMirror: boolean
  /** Under `maxUnavailable`: `canary` until the node has reported its pass, and else `settled`. */
  readonly member: 'no' | 'canary' | 'settled'
  /** The app has just answered a request from outside, other than a health check. */
  readonly isServing: boolean
  /** The node may start the previous version: no floor forbids that, and no data would be lost. */
  readonly canRollBack: boolean
  /** With this release, the signers return to earlier files. */
  readonly isRollback: boolean
  /** The previous version has been tested for this before, and has reached nobody either. */
  readonly wasCutOffOnBoth: boolean
}

/**
 * The released program may be the only link of a node, and then no abort can reach it. A cluster's canary goes back
 * even if it serves or has a mirror, because the other members can install nothing while it is silent.
 */
export const cutOffRows: readonly FaultRow<CutOffFacts, 'continue' | 'wait' | 'test-previous'>[] = [
  {
    name: 'cut-off-again',
    when: { wasCutOffOnBoth: true },
    action: 'continue',
    explanation:
      'The node has no peers, but it had none with the previous version either, so it keeps the release.'
  },
  {
    name: 'cut-off-with-mirror',
    when: { hasMirror: true, member: 'no' },
    action: 'continue',
    explanation: 'The node has no peers, but it has a mirror, so it keeps the release.'
  },
  {
    name: 'cut-off-member',
    when: { member: 'settled' },
    action: 'continue',
    explanation:
      'The node has no peers, and cannot ask its cluster for a turn to stop, so it keeps the release.'
  },
  {
    name: 'cut-off-but-serving',
    when: { isServing: true, member: 'no' },
    action: 'continue',
    explanation:
      'The node has no peers, but its app still serves requests, so it keeps the release.'
  },
  {
    name: 'cut-off-without-rollback',
    when: { canRollBack: false },
    action: 'continue',
    explanation: 'The node has no peers, but it cannot roll back, so it keeps the release.'
  },
  {
    name: 'cut-off-in-rollback',
    when: { isRollback: true },
    action: 'continue',
    explanation:
      'The node has no peers, but the signers have rejected the other version, so it keeps their rollback.'
  },
  {
    name: 'cut-off',
    when: { isLasting: true },
    action: 'test-previous',
    explanation:
      'The node has lost all peers since the upgrade, and has reached none for three minutes, so it tests the previous version.'
  },
  {
    name: 'peers-lost',
    when: {},
    action: 'wait',
    explanation:
      'The node has lost all peers since the upgrade, and tests the previous version if it reaches none for three minutes.'
  }
]
