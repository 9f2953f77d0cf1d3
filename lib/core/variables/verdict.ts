/** Derives the fleet's verdict on a change of variables from the reports of its servers. */
import { MINUTE } from '../base/units.ts'
import type { TrialReport } from '../evidence/change-trials.ts'

/**
 * Servers that have yet to try a change can overturn its verdict for this long, unless a signer has
 * stated it. A later return to the old values would bring back a password that has been rotated.
 */
const votingMs = 10 * MINUTE

export type Verdict = 'passed' | 'failed'
export type Report = Pick<TrialReport, 'result' | 'cause' | 'signedMs'>

export interface RememberedVerdict {
  readonly verdict: Verdict
  /** When this node came to it, or 0 if a signer has stated it. */
  readonly sinceMs: number
}

export function countResults(reports: readonly Report[], result: Report['result']): number {
  return reports.filter((report) => report.result === result).length
}

/** The majority of the servers that have a result. A tie fails. Null without a result. */
export function majorityOf(reports: readonly Report[]): Verdict | null {
  const [passed, failed] = [countResults(reports, 'passed'), countResults(reports, 'failed')]
  if (passed + failed === 0) return null
  return passed > failed ? 'passed' : 'failed'
}

export function isVotingOver(reports: readonly Report[], nowMs: number): boolean {
  return reports.some(
    ({ result, cause, signedMs }) =>
      (result === 'passed' || result === 'failed') &&
      (cause === 'fleet' || nowMs >= signedMs + votingMs)
  )
}

export function isFinal(remembered: RememberedVerdict | undefined, nowMs: number): boolean {
  return remembered !== undefined && nowMs >= remembered.sinceMs + votingMs
}

/**
 * Follows the majority. Reports disappear when their servers are revoked, so a verdict that has
 * become final yields only to two reports, as after a split of the network.
 */
export function nextVerdict(
  remembered: RememberedVerdict | undefined,
  reports: readonly Report[],
  nowMs: number
): Verdict | null {
  const majority = majorityOf(reports)
  const isOutweighed =
    majority !== null && (!isFinal(remembered, nowMs) || countResults(reports, majority) >= 2)
  return isOutweighed ? majority : (remembered?.verdict ?? null)
}
