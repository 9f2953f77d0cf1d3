/** What the analysis knows of a release's `verify` command, and when that command must run. */
import { MINUTE, SECOND } from '../../base/units.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import type { Analysis, Verification } from './analysis.ts'
import { hasShownWork } from './declared/checks.ts'
import { sentences } from '../../records/released-sentences.ts'

export const verifySignal = 'verify'

/** The outcome of testing one running version. */
export interface VerifyResult {
  /** Null for a pass. */
  readonly failure: string | null
  /** Whether the tested version's own release has a `verify` command. */
  readonly hasOwnCommand: boolean
  /** The command is for a web process, which this node does not run. That is no pass. */
  readonly isSkipped?: true
}

export interface VerifyPort {
  /**
   * Tests the running release `target` on behalf of `release`. Null if there is no result: `target`
   * did not serve from start to end, or `signal` has aborted.
   */
  run(release: string, target: string, signal: AbortSignal): Promise<VerifyResult | null>
}

/** `retried` is the analysis whose regression this attempt repeats. */
export function beginVerification(retried: Analysis | null): Verification {
  return {
    result: 'pending',
    failure: null,
    replacesTraffic: retried === null || retried.signal === verifySignal,
    isAmbiguous: false,
    waitMs: 0
  }
}

/** Whether a pass of the release's own checks stands in for the requests that a result needs. */
export function isVerified(analysis: Pick<Analysis, 'verification' | 'declared'>): boolean {
  const { verification } = analysis
  return (
    (verification?.result === 'passed' && verification.replacesTraffic) || hasShownWork(analysis)
  )
}

/** Whether the new version has yet to finish the command. */
export function awaitsVerification({ state, verification }: Analysis): boolean {
  return state === 'measuring' && verification?.result === 'pending'
}

/** Whether the command must run now, against the version that serves. */
export function isVerificationDue(analysis: Analysis): boolean {
  const { state, signal, verification } = analysis
  if (signal !== verifySignal) return awaitsVerification(analysis)
  return verification?.waitMs === 0 && ['regressed', 'verifying', 'outage'].includes(state)
}

/** The time between two runs while the command fails. It grows, since a run can be a load test. */
export function verifyIntervalMs({ elapsedMs }: Analysis, { windowMs }: AnalysisSettings): number {
  return Math.min(15 * MINUTE, Math.max(Math.min(30 * SECOND, 3 * windowMs), elapsedMs / 10))
}

/** It fits the 96 bytes that a node's status has for a finding. */
export function describeVerification({ failure, isAmbiguous }: Verification): string {
  return sentences.failedTest + (failure ?? 'failed') + (isAmbiguous ? sentences.ambiguousTest : '')
}
