/** The rules of a request that collects signatures: who may see it, what counts, and when it ends. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Member } from '../../core/records/authority/roles.ts'
import { decodeEntry } from '../../core/records/authority/signature-entries.ts'
import {
  decodeStatement,
  encodeStatement,
  type Entry
} from '../../core/records/authority/statement.ts'
import { decodeOffer, encodeOffer } from '../../core/records/frames/signing.ts'
import type { Answer } from '../../core/records/signer-exchange.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { currentTrust } from '../drafts/control.ts'
import { referencedTrustId } from '../drafts/draft-trust.ts'
import { findOrphans, type TrustCarryover } from '../drafts/orphaned-releases.ts'
import { outdatedError, refuseTakenNumber, whyOutdated } from '../drafts/outdated-draft.ts'
import { draftFromStatement, isValidEntry, withEntries, type Draft } from '../drafts/request.ts'
import { isNamedDrawSigner } from '../drafts/sign.ts'
import { eligibleSigners, neededSigners, tally, type SignatureCount } from '../drafts/tally.ts'
import { refuseStaleKey } from '../private/usable-record.ts'

export interface OpenRequest {
  /** With the signatures so far. */
  readonly draft: Draft
  /** For a trust: new signatures on the releases that would lose their quorum under it. */
  readonly renewals: readonly Answer[]
  /** For a trust: the releases that may lose it. */
  readonly dropped: readonly Bytes[]
}

/** A release in use that needs more signatures under a requested trust. */
interface Renewal {
  readonly release: KnownRelease
  readonly have: number
  readonly need: number
  readonly missing: readonly Member[]
}

export interface RequestProgress {
  readonly count: SignatureCount
  readonly renewals: readonly Renewal[]
  /** Those whose signature would bring the request closer to being complete. */
  readonly needed: readonly Member[]
  readonly isComplete: boolean
}

export function requestFor(draft: Draft): OpenRequest {
  return { draft, renewals: [], dropped: [] }
}

export function encodeOpenRequest({ draft, ...rest }: OpenRequest): Bytes {
  return encodeOffer({ ...rest, statement: encodeStatement(draft.statement) })
}

export function decodeOpenRequest(bytes: Bytes): OpenRequest {
  const { statement, ...rest } = decodeOffer(bytes)
  return { ...rest, draft: draftFromStatement(decodeStatement(statement)) }
}

/** Leaves out the renewals that do not verify. */
export function carryoverOf(trustState: TrustState, request: OpenRequest): TrustCarryover {
  const answers = request.renewals.flatMap(({ statement, entry }) => {
    const release = findStoredRelease(trustState, statement)
    return release !== null && isValidEntry(release.statement, entry) ? [{ release, entry }] : []
  })
  return { dropped: request.dropped, answers }
}

export function progressOf(trustState: TrustState, request: OpenRequest): RequestProgress {
  const count = tallyOf(trustState, request.draft, request.draft.statement.entries)
  const renewals = missingRenewals(trustState, request)
  const needed = [...neededSigners(count), ...renewals.flatMap(({ missing }) => missing)]
  return { count, renewals, needed, isComplete: needed.length === 0 }
}

/** The keys that may see a request. One that a trust drops is among them only if the trust needs it. */
export function audienceOf(trustState: TrustState, request: OpenRequest): readonly Member[] {
  const { draft } = request
  if (draft.body.tag !== 'trust') return eligibleSigners(draft, currentTrust(trustState).body)
  return progressOf(trustState, { ...request, draft: withEntries(draft, []), renewals: [] }).needed
}

/** Adds the signatures that verify and are needed. If there are none, returns `request` itself. */
export function withAnswers(
  trustState: TrustState,
  request: OpenRequest,
  answers: readonly Answer[]
): OpenRequest {
  return answers.reduce((sum, answer) => withAnswer(trustState, sum, answer), request)
}

function withAnswer(trustState: TrustState, request: OpenRequest, answer: Answer): OpenRequest {
  const { draft } = request
  const { statement, entry } = answer
  const signature = decodeEntry(entry)
  if (signature === null) return request
  const isSigner = ({ key }: { readonly key: Bytes }): boolean => equal(key, signature.key)
  const { count, renewals } = progressOf(trustState, request)
  if (!equal(statement, draft.id)) {
    const renewal = renewals.find(({ release }) => equal(release.id, statement))
    const counts = renewal?.missing.some(isSigner) && isValidEntry(renewal.release.statement, entry)
    return counts ? { ...request, renewals: [...request.renewals, answer] } : request
  }
  const lacking = [...count.drawSigners, ...count.quorums.flatMap(({ missing }) => missing)]
  if (!lacking.some(isSigner) || !isValidEntry(draft.statement, entry)) return request
  // No signature covers a draw value, so a wrong one must not displace or precede the right one.
  if (signature.proof !== null && !isNamedDrawSigner(draft, signature.key)) return request
  const others = count.entries.filter((other) => !isEntryOf(other, signature.key))
  const next = tallyOf(trustState, draft, [...others, entry])
  if (next.drawSigners.some(isSigner)) return request
  return { ...request, draft: withEntries(draft, next.entries) }
}

export function isSignedBy({ statement }: Draft, key: Bytes): boolean {
  return statement.entries.some((entry) => isEntryOf(entry, key) && isValidEntry(statement, entry))
}

function isEntryOf(entry: Entry, key: Bytes): boolean {
  const signature = decodeEntry(entry)
  return signature !== null && equal(signature.key, key)
}

export function isPublished(trustState: TrustState, { id }: Pick<Draft, 'id'>): boolean {
  return trustState.held.get(toHex(id))?.settled === true
}

/** Throws if what was published since the trust `askedUnder` has ended the request. */
export function requireOpen(trustState: TrustState, draft: Draft, askedUnder: Bytes): void {
  if (isPublished(trustState, draft)) return
  refuseTakenNumber(trustState, draft)
  const { id, body } = currentTrust(trustState)
  const isOlder = draft.body.tag === 'trust' && draft.body.trust.version <= body.version
  const reason =
    isOlder || !equal(id, askedUnder)
      ? `trust ${body.version} has been published since`
      : whyOutdated(trustState, draft)
  if (reason !== null) throw outdatedError(draft, reason)
  refuseStaleKey(trustState, draft)
}

function tallyOf(trustState: TrustState, draft: Draft, entries: readonly Entry[]): SignatureCount {
  const trustId = referencedTrustId(draft)
  const named = trustState.trusts.find(({ id }) => trustId !== null && equal(id, trustId))
  return tally(draft, entries, { trust: currentTrust(trustState).body, named: named?.body ?? null })
}

function missingRenewals(trustState: TrustState, request: OpenRequest): readonly Renewal[] {
  const { body } = request.draft
  if (body.tag !== 'trust') return []
  const members = roleMembers(body.trust, 'release')
  const orphans = findOrphans(trustState, body.trust, carryoverOf(trustState, request))
  return orphans.map(({ release, count: { have, need, signers } }) => {
    return { release, have, need, missing: members.filter((member) => !signers.includes(member)) }
  })
}
