/**
 * Why a node waits or has failed, as data. The browser code shares these types, so it has no imports. A
 * finding is a symptom that the node has noticed in a new version. The audience is who should act.
 */

/**
 * What a reason says beyond its code:
 *
 * - `general`: nothing.
 * - `host-fault`: the machine has caused the failure.
 * - `operator-rollback`: the previous version does not start after the operator's rollback.
 * - `excused`: the app fails its probes, and other members of its group may be the cause.
 * - `rolled-back`: the node has left the release after a regression, and will try it again.
 * - `download`: the download has yet to begin.
 * - `follower-turn`: a follower waits for its time.
 * - `egress`: the shadow run has tried an unexpected destination, and the node asks about that.
 */
export const reasonKinds = [
  'general',
  'host-fault',
  'operator-rollback',
  'excused',
  'rolled-back',
  'download',
  'follower-turn',
  'egress'
] as const
export type ReasonKind = (typeof reasonKinds)[number]

/**
 * What the analysis has found against a release:
 *
 * - `measurement`: requests, a metric or a declared check are worse.
 * - `output`: error output or worker activity is worse, which the signers can accept.
 * - `test`: `verify.run` fails.
 * - `ambiguous-test`: `verify.run` fails on both versions, as it would in an outage.
 */
export const findingKinds = ['measurement', 'output', 'test', 'ambiguous-test'] as const
export type FindingKind = (typeof findingKinds)[number]

/**
 * The stored failures that a node acts on later:
 *
 * - `start-timeout`: the app was not healthy in time, and may still become so.
 * - `old-launcher`: a newer launcher would not have had the failure.
 */
export const failureKinds = ['start-timeout', 'old-launcher'] as const
export type FailureKind = (typeof failureKinds)[number]

/** Who should look into a reason first. It is `nobody` if waiting may be enough. */
export const reasonAudiences = ['operator', 'signers', 'nobody'] as const
export type ReasonAudience = (typeof reasonAudiences)[number]

export type StatusReason = {
  readonly kind: ReasonKind
  readonly audience: ReasonAudience
  /** An error code, or the id of an unmet condition. */
  readonly code: string
  /** Present if the reason is a finding of the analysis, or quotes one. */
  readonly findingKind?: FindingKind
  readonly exitCode: number | null
  readonly signal: string | null
  /** For people only. Written by Upswell, never by the app or the operator. */
  readonly text: string
}

export interface ReasonFacts extends Partial<Pick<StatusReason, 'exitCode' | 'signal'>> {
  readonly kind?: ReasonKind | undefined
  readonly findingKind?: FindingKind | undefined
}

const operatorCodes = new Set([
  'level',
  'hold',
  'pin',
  'age',
  'window',
  'consent',
  'operator',
  'requirements',
  'space',
  'busy',
  'NO_SPACE',
  'NO_PERMISSION'
])
const signersCodes = new Set([
  'signatures',
  'equal',
  'abort',
  'floor',
  'pause',
  'brake',
  'attestations',
  'votes',
  'endorsement',
  'platform',
  'selector',
  'dead-end',
  'policy',
  'release',
  'revoked',
  'resources',
  'unchecked'
])

export function statusReason(code: string, text: string, facts: ReasonFacts = {}): StatusReason {
  const { kind = 'general', findingKind, exitCode = null, signal = null } = facts
  const audience = audienceOf(kind, code)
  return { code, text, exitCode, signal, kind, audience, ...(findingKind && { findingKind }) }
}

function audienceOf(kind: ReasonKind, code: string): ReasonAudience {
  if (kind === 'host-fault' || kind === 'operator-rollback') return 'operator'
  if (kind === 'egress') return 'signers'
  if (kind !== 'general') return 'nobody'
  if (operatorCodes.has(code)) return 'operator'
  return signersCodes.has(code) || isErrorCode(code) ? 'signers' : 'nobody'
}

/** Tells an error code (upper case) from the id of an unmet condition for upgrading (lower case). */
export function isErrorCode(code: string): boolean {
  return code === code.toUpperCase()
}

export function isFailedTest(findingKind: FindingKind | undefined): boolean {
  return findingKind === 'test' || findingKind === 'ambiguous-test'
}
