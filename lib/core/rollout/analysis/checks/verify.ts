/**
 * The canary check by a release's `verify` command. The caller runs the command when `isVerificationDue`, and
 * hands in the result. If the new version fails, the node rolls back and runs the command against the old
 * version, to tell a bad release from an outage.
 */
import { MINUTE, SECOND } from '../../../base/units.ts'
import type { AnalysisSettings } from '../../plan/analysis-settings.ts'
import { awaitsVerification, enter, regress, type Analysis } from '../analysis.ts'
import { sentences } from '../../../records/released-sentences.ts'
import * as json from '../../../records/json-format.ts'
import { countedAttempts } from '../../../blame/attempts.ts'
import {
  attribute,
  attributeWithoutRollback,
  awaitsOldVersion,
  judge,
  withFirstAnswer
} from '../attribution.ts'
import { compareWithBaseline } from './requests/measuring.ts'
import { withOldVersion } from '../replaced-version.ts'
import type { Conditions } from '../blame.ts'
import type { Check, CheckWindow } from './check.ts'
import type { AnalysisState } from '../types.ts'

const verificationFormat = json.struct({
  /** Of the new version in this attempt. */
  result: json.oneOf('pending', 'passed', 'failed'),
  /** How the command failed, such as `exited with code 22`. */
  failure: json.nullable(json.string),
  /** False while a regression in traffic is being confirmed, which only traffic can do. */
  replacesTraffic: json.boolean,
  /**
   * The old version has failed too, but has no command of its own. It may never have been able to
   * pass the new one, so its failure does not prove an outage.
   */
  isAmbiguous: json.boolean,
  /** After a failure: the time until the command runs again. */
  waitMs: json.number
})

/** What is known of the release's `verify` command. */
export type Verification = json.Infer<typeof verificationFormat>

/** Null if the release has no `verify` command, or this node runs none. */
const format = json.struct({ verification: json.orNull(verificationFormat) })

type VerifyState = json.Infer<typeof format>

declare module '../analysis.ts' {
  interface CheckStates extends VerifyState {}
}

export const verifyCheck: Check<VerifyState> = {
  format,
  begin: ({ verifies, retried }) => ({
    verification: verifies ? beginVerification(retried) : null
  }),
  notes: ({ verification }) => (verification ? [verifyNotes[verification.result]] : []),
  regressions: {
    isOwn: ({ finding }) => finding?.kind === 'verify',
    follow: awaitNextRun,
    describe: describeVerification,
    describeState: verifyText,
    kindOf: ({ verification }) => (verification?.isAmbiguous ? 'ambiguous-test' : 'test')
  }
}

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
function beginVerification(retried: Analysis | null): Verification {
  return {
    result: 'pending',
    failure: null,
    replacesTraffic: retried === null || retried.finding?.kind === 'verify',
    isAmbiguous: false,
    waitMs: 0
  }
}

/** Whether the command must run now, against the version that serves. */
export function isVerificationDue(analysis: Analysis): boolean {
  const { state, finding, verification } = analysis
  if (finding?.kind !== 'verify') return awaitsVerification(analysis)
  return verification?.waitMs === 0 && ['regressed', 'verifying', 'outage'].includes(state)
}

/** The time between two runs while the command fails. It grows, since a run can be a load test. */
function verifyIntervalMs({ elapsedMs }: Analysis, { windowMs }: AnalysisSettings): number {
  return Math.min(15 * MINUTE, Math.max(Math.min(30 * SECOND, 3 * windowMs), elapsedMs / 10))
}

/** It fits the 96 bytes that a node's status has for a finding. */
export function describeVerification({ verification }: VerifyState): string {
  const { failure, isAmbiguous } = verification ?? {}
  return sentences.failedTest + (failure ?? 'failed') + (isAmbiguous ? sentences.ambiguousTest : '')
}

/** After a failure of the `verify` command only its next run decides anything. */
function awaitNextRun(analysis: Analysis, { durationMs }: CheckWindow): Analysis {
  const { verification: before, elapsedMs } = analysis
  const verification = before && { ...before, waitMs: Math.max(0, before.waitMs - durationMs) }
  return { ...analysis, verification, elapsedMs: elapsedMs + durationMs }
}

/** Takes the result of the run that `isVerificationDue` asked for, against the version that serves. */
export function withVerifyResult(
  { analysis, previous }: { readonly analysis: Analysis; readonly previous: string },
  result: VerifyResult,
  conditions: Conditions
): Analysis {
  if (analysis.verification === null) return analysis
  const { settings } = conditions
  const waitMs = verifyIntervalMs(analysis, settings)
  const run = { ...result, ...conditions, last: { ...analysis.verification, waitMs } }
  if (awaitsOldVersion(analysis)) return verifyOldVersion(analysis, run)
  if (result.isSkipped) return compareWithBaseline({ ...analysis, verification: null }, settings)
  const context = withOldVersion(analysis, conditions)
  return verifyNewVersion(analysis, { ...run, context }, previous === '')
}

type VerifyRun = VerifyResult & Conditions & { readonly last: Verification }

function verifyNewVersion(before: Analysis, run: VerifyRun, isFirstInstall: boolean): Analysis {
  const { failure, last, context } = run
  const isPass = failure === null
  const verification = { ...last, failure, result: isPass ? 'passed' : 'failed' } as const
  const analysis = { ...before, verification }
  if (isFirstInstall && isPass) return { ...enter(analysis, 'passed'), finding: null }
  if (before.state === 'measuring')
    return isPass ? analysis : withFirstAnswer(regress(analysis, { kind: 'verify' }), context)
  // A first install is not part of a rollout, so it only waits for a pass.
  if (isFirstInstall) return analysis
  return attributeWithoutRollback(analysis, isPass ? 'recovered' : 'affected', run)
}

function verifyOldVersion(before: Analysis, run: VerifyRun): Analysis {
  const { failure, hasOwnCommand, last, settings, context } = run
  const isAmbiguous = failure !== null && !hasOwnCommand
  const analysis = { ...before, verification: { ...last, isAmbiguous } }
  if (failure === null) return attribute(analysis, 'recovered', run)
  if (before.state === 'verifying') return attribute(analysis, 'affected', run)
  const isLasting = before.elapsedMs >= verifyOutageMs(analysis, settings)
  const oldVersion = isAmbiguous ? 'unclear' : 'fails'
  return judge(analysis, { oldVersion, course: isLasting ? 'lasting' : 'present' }, context)
}

/**
 * How long the old version may fail the command too before the next attempt. If that may be no outage,
 * the waits begin short, and together outlast an outage of two periods.
 */
function verifyOutageMs(analysis: Analysis, settings: AnalysisSettings): number {
  if (analysis.verification?.isAmbiguous !== true) return settings.periodMs
  return Math.min(settings.periodMs, ambiguousWaitsMs[countedAttempts(analysis) - 1] ?? 0)
}

const ambiguousWaitsMs = [2 * MINUTE, 4 * MINUTE, 10 * MINUTE, 15 * MINUTE, 2 * MINUTE]

const verifyNotes = {
  pending: 'waiting for verify.run',
  passed: 'verify.run passed',
  failed: 'verify.run failed'
} as const

/** The state after a failure of the `verify` command. */
function verifyText(analysis: Analysis): string {
  const { state, attempt, confirmations, verification } = analysis
  const finding = describeVerification(analysis)
  const texts: Partial<Record<AnalysisState, string>> = {
    verifying: `rolled back after ${finding}, checking the old version`,
    outage: `both versions fail, waiting for recovery: ${finding}`,
    retrying: `rolled back, and will try again: ${finding}`,
    failed: `failed${confirmations > 0 || verification?.isAmbiguous ? ` in ${attempt} attempts` : ''}: ${finding}`,
    inconclusive: `inconclusive after ${attempt} attempts: ${finding}`
  }
  return texts[state] ?? `${finding}, not rolled back`
}
