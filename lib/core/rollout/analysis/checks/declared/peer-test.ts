/**
 * Combines the results of `verify.peer`, a test that up to three other nodes (the testers) run against this
 * one, in repeated rounds. A majority passes the version. Two failures fail it once its grace time is over.
 */
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import * as json from '../../../../records/json-format.ts'

export const testersMax = 3
/** One tester alone may be faulty, cut off or lying. */
const failuresNeeded = 2
const windowsBetweenRounds = 3

const roundFormat = json.struct({
  passed: json.array(json.string),
  failed: json.array(json.string),
  /** How this node's own `address` command failed. */
  addressFailure: json.nullable(json.string)
})

/** The testers' keys, by their result. One that declined or did not answer is in neither list. */
export type PeerRound = json.Infer<typeof roundFormat>

export const emptyRound: PeerRound = { passed: [], failed: [], addressFailure: null }

export const peerFormat = json.struct({
  /** The members whose test of this node passed before the upgrade. */
  testers: json.array(json.string),
  state: json.oneOf('pending', 'passed', 'failed', 'untested'),
  /** The time that a version gets to pass, for example by finding peers. */
  graceMs: json.number,
  ageMs: json.number,
  /** The time until the next round. */
  waitMs: json.number,
  hasFailedRound: json.boolean,
  last: roundFormat
})

export type PeerCheck = json.Infer<typeof peerFormat>

export function beginPeerCheck(testers: readonly string[], graceMs: number): PeerCheck {
  const state = testers.length === 0 ? 'untested' : 'pending'
  return { testers, state, graceMs, ageMs: 0, waitMs: 0, hasFailedRound: false, last: emptyRound }
}

export function isRoundDue({ state, waitMs }: PeerCheck): boolean {
  return (state === 'pending' || state === 'failed') && waitMs === 0
}

/** `round` is one that has ended during the window. */
export function observeRound(
  before: PeerCheck,
  { durationMs, round }: { readonly durationMs: number; readonly round: PeerRound | null },
  { windowMs }: AnalysisSettings
): PeerCheck {
  const { testers, graceMs } = before
  const ageMs = before.ageMs + durationMs
  if (round === null || !isRoundDue(before))
    return { ...before, ageMs, waitMs: Math.max(0, before.waitMs - durationMs) }
  // A tester's pass is kept. Otherwise one lying tester and one brief failure would fail the version.
  const passed = testers.filter(
    (key) => round.passed.includes(key) || before.last.passed.includes(key)
  )
  const failed = testers.filter((key) => round.failed.includes(key) && !passed.includes(key))
  const isFailure = round.addressFailure !== null || failed.length >= failuresNeeded
  const check = {
    ...before,
    ageMs,
    waitMs: Math.max(windowsBetweenRounds * windowMs, ageMs / 10),
    hasFailedRound: before.hasFailedRound || isFailure,
    last: { ...round, passed, failed }
  }
  if (2 * passed.length > testers.length) return { ...check, state: 'passed' }
  if (ageMs < graceMs) return check
  if (isFailure) return { ...check, state: 'failed' }
  // A lost answer must not end a test that was failing.
  if (check.hasFailedRound && passed.length + failed.length < testers.length && ageMs < 3 * graceMs)
    return check
  return { ...check, state: passed.length > failed.length ? 'passed' : 'untested' }
}
