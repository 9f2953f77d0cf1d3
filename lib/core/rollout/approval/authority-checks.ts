/** Checks of signed state that can block a release: trust, quorum, controls and attestations. */
import type { Code } from '../../base/error-codes.ts'
import { formatTimeSpan } from '../../base/quantities.ts'
import { HOUR } from '../../base/units.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import type { BrakeView, Endorsement } from '../../evidence/roles/types.ts'
import { endorserOf } from '../../records/authority/approval-extensions.ts'
import { artifactIndex } from '../../records/authority/platforms.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { ROLE } from '../../records/authority/roles.ts'
import { wireVersions } from '../../records/frames/connection.ts'
import { isTrustExpired } from '../../trust/state/derive-state.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import type { CheckOutcome } from '../state/decision.ts'
import type { ReleaseAuthorization } from '../state/release-facts.ts'
import { checkVotes } from './votes.ts'

export interface EndorsementContext {
  readonly pool: Pick<PoolView, 'endorsement'>
  readonly nowMs: number
}

const stateTexts: Readonly<Record<Endorsement['state'], string>> = {
  given: 'endorses it',
  missing: 'has not endorsed it',
  over: 'endorsed it, but the endorsement has expired',
  'taken-back': 'has withdrawn its endorsement',
  contradicts: 'signed conflicting endorsements'
}

/** In addition to the quorum, a release may require endorsement by one key outside the trust. */
export function checkEndorsement(
  { pool, nowMs }: EndorsementContext,
  hex: string,
  { ext }: Policy
): CheckOutcome {
  const endorser = endorserOf(ext)
  if (endorser === 'none') return { ok: true, text: 'no endorsement required' }
  if (endorser === 'unreadable') {
    return { ok: false, text: 'the endorser in the policy cannot be read', code: 'POLICY_INVALID' }
  }
  const { state } = pool.endorsement(hex, nowMs)
  const text = `${endorser.name} ${stateTexts[state]}`
  return state === 'given' ? { ok: true, text } : { ok: false, text, code: 'NOT_ENDORSED' }
}

/** When the current endorsement expires, or null. */
export function endorsementExpiryMs(
  { pool, nowMs }: EndorsementContext,
  hex: string
): number | null {
  const { state, untilMs } = pool.endorsement(hex, nowMs)
  return state === 'given' ? untilMs : null
}

/** The inputs of the checks at one point in time. */
export interface AuthorityCheckInput {
  readonly trustState: TrustState
  readonly pool: Pick<
    PoolView,
    | 'brakes'
    | 'attestations'
    | 'freshness'
    | 'claim'
    | 'votes'
    | 'verdicts'
    | 'isOpen'
    | 'endorsement'
    | 'shadows'
  >
  readonly nowMs: number
  /** Offset of the local clock from the peers' median. */
  readonly clockSkewMs: number | null
  readonly platform: string
  /** Minimum number of attesting organisations set by the operator. */
  readonly attest: number
}

/** The order in which `why` lists the checks. */
const checkOrder = [
  'trust',
  'signatures',
  'equal',
  'abort',
  'floor',
  'pause',
  'brake',
  'attestations',
  'votes',
  'endorsement'
] as const

export type AuthorityCheckId = (typeof checkOrder)[number]

export interface AuthorityCheckOptions {
  /** Nothing is installed yet. A stale network allows a first install; a frozen one does not. */
  readonly first: boolean
  /** The fleet is known to have halted the release. */
  readonly halted: boolean
}

/**
 * Runs all checks. They run at the decision, before unpacking and just before cutover. Using
 * the same checks each time means that an upgrade is never blocked for a reason the decision cannot
 * see.
 */
export function runAuthorityChecks(
  input: AuthorityCheckInput,
  release: ReleaseAuthorization,
  { first, halted }: AuthorityCheckOptions
): Readonly<Record<AuthorityCheckId, CheckOutcome>> {
  const { equals, aborted, floor, paused, hex, known } = release
  const { policy } = known.body
  return {
    trust: checkTrustState(input, first),
    signatures: checkSignatures(input, release),
    equal:
      equals === 0
        ? met('no other release has its number')
        : unmet('EQUIVOCATION', `conflicts with ${equals} more of the same sequence number`),
    abort: aborted
      ? unmet('HALTED', 'aborted by the signers')
      : halted
        ? unmet('HALTED', 'halted by the fleet')
        : met('not aborted, not halted'),
    floor:
      floor === null
        ? met('not below a floor')
        : unmet('ROLLBACK_REFUSED', `below the floor ${toShortZ32(floor)}`),
    pause: paused ? unmet('PAUSED', 'paused by the signers') : met('not paused'),
    brake: checkBrake(input, release),
    attestations: checkAttestations(input, release),
    votes: checkVotes(input, hex, policy),
    endorsement: checkEndorsement(input, hex, policy)
  }
}

export function firstFailedCheck(
  results: Readonly<Record<AuthorityCheckId, CheckOutcome>>
): CheckOutcome | null {
  const id = checkOrder.find((checkId) => !results[checkId].ok)
  return id === undefined ? null : results[id]
}

/** Whether all checks pass except `trust`, which affects every release alike. */
export function passesReleaseChecks(
  input: AuthorityCheckInput,
  release: ReleaseAuthorization
): boolean {
  const results = runAuthorityChecks(input, release, { first: true, halted: false })
  return checkOrder.every((id) => id === 'trust' || results[id].ok)
}

/**
 * Checks that the trust state is usable: no fork, not expired, clock close to the peers', a
 * supported protocol, and fresh if the trust lists beacons. Staleness blocks
 * upgrades. A freeze, or statements that most beacons show to be withheld, also blocks first
 * installs.
 */
export function checkTrustState(input: AuthorityCheckInput, first: boolean): CheckOutcome {
  const { trustState, nowMs, clockSkewMs, pool } = input
  const { trust, fork } = trustState
  if (trust === null) return unmet('TRUST_UNSETTLED', 'no trust received yet')
  if (fork.length > 0) return unmet('TRUST_FORK', 'two trust documents conflict')
  const { version, protoLow } = trust.body
  if (protoLow > wireVersions.high) {
    const required = `trust ${version} requires gossip protocol ${protoLow}`
    const supported = `this program supports up to ${wireVersions.high}`
    return unmet('PROTOCOL_RANGE', `${required}, ${supported}: update it`)
  }
  if (isTrustExpired(trustState, nowMs))
    return unmet('TRUST_EXPIRED', `trust ${version} has expired`)
  if (isClockOff(clockSkewMs)) {
    return unmet('CLOCK_SKEW', 'this clock is more than an hour off the median of its peers')
  }
  const claim = pool.claim(nowMs)
  if (claim?.majority === true) {
    const withheld =
      claim.code === 'TRUST_WITHHELD'
        ? `no peer provides trust ${claim.trustVersion}`
        : 'no peer provides the statements'
    return unmet(claim.code, `${withheld} announced by ${claim.by.join(', ')}`)
  }
  const fresh = pool.freshness(nowMs)
  if (fresh.state === 'frozen') return unmet('FROZEN', `frozen: ${ageText(fresh.ageMs)}`)
  if (fresh.state === 'stale' && !first) return unmet('STALE', `stale: ${ageText(fresh.ageMs)}`)
  return met(fresh.state === 'none' ? `trust ${version}` : `trust ${version}, ${fresh.state}`)
}

/** A clock more than an hour off the peers' median blocks all progress. */
export function isClockOff(skewMs: number | null): boolean {
  return skewMs !== null && Math.abs(skewMs) > HOUR
}

function checkSignatures(
  { trustState }: AuthorityCheckInput,
  { permission, admitted }: ReleaseAuthorization
): CheckOutcome {
  const { have, need, signers } = permission
  const under = trustState.trust === null ? '' : ` under trust ${trustState.trust.body.version}`
  const text = `${have} of ${need} signatures (${signers.join(', ')})${under}`
  // A release with enough signatures is still not admitted if it has the wrong epoch, lacks a draw
  // value or reuses a number.
  const isShort = have < need || !admitted
  const message = have >= need && !admitted ? `${text}, not admitted` : text
  return { ...(isShort ? unmet('THRESHOLD_NOT_MET', message) : met(message)), have, need }
}

/** The signer's own words, after the kind of reason unless that is `other`. */
function describeBrake({ reason, note }: BrakeView): string {
  const words = note === '' ? [] : [`"${note}"`]
  return [...(reason === 'other' && note !== '' ? [] : [reason]), ...words].join(': ')
}

/** A brake pauses a rollout for at most a day. */
export function checkBrake(
  { pool, nowMs }: AuthorityCheckInput,
  { hex }: ReleaseAuthorization
): CheckOutcome {
  const { live, acts, untilMs } = pool.brakes(hex, nowMs)
  if (live.length === 0) return met('no brake')
  const labels = [...new Set(live.map(({ label }) => label))].join(', ')
  if (!acts) return met(`braked by ${labels}, which is too few keys`)
  const reasons = [...new Set(live.map(describeBrake))].join(', ')
  const left = untilMs === null ? '' : `, ${formatTimeSpan(Math.max(0, untilMs - nowMs))} left`
  return unmet('PAUSED', `braked by ${labels} (${reasons})${left}`)
}

/**
 * Checks that enough organisations reproduced this platform's signed tree. The highest of the
 * trust, policy and operator requirements applies. A listed builder that got a different tree
 * blocks the release until a resume lifts the dispute.
 */
export function checkAttestations(
  input: AuthorityCheckInput,
  { known, hex }: ReleaseAuthorization
): CheckOutcome {
  const { artifacts, policy } = known.body
  const need = Math.max(
    input.trustState.trust?.body.roles.find(({ role }) => role === ROLE.build)?.threshold ?? 0,
    policy.approvals.attest,
    input.attest
  )
  const index = artifactIndex(artifacts, input.platform)
  // A missing platform is reported by a separate condition.
  if (index < 0) return met('nothing for this platform to attest')
  const { organisations, conflicts } = input.pool.attestations(hex, index, input.nowMs)
  const have = organisations.length
  const dispute = conflicts[0]
  if (dispute !== undefined) {
    const text = `${dispute.label} of ${dispute.organisation} attests another tree`
    return { ...unmet('ATTEST_CONFLICT', text), have, need }
  }
  if (need === 0) return met('no attestation required')
  const names = have === 0 ? '' : ` (${organisations.join(', ')})`
  const text = `${have} of ${need} organisations attest${names}`
  return { ...(have >= need ? met(text) : unmet('ATTEST_QUORUM_NOT_MET', text)), have, need }
}

function met(text: string): CheckOutcome {
  return { ok: true, text }
}

function unmet(code: Code, text: string): CheckOutcome {
  return { ok: false, text, code }
}

function ageText(ageMs: number | null): string {
  return ageMs === null ? 'no beacon received yet' : `no beacon for ${formatTimeSpan(ageMs)}`
}
