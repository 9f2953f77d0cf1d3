/** Keeps revocations and changes of variables in force when a new trust removes the keys that signed them. */
import { alloc, concat, equal, fromHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { cached } from '../../core/base/memoize.ts'
import {
  inServiceExtension,
  type NamedOutcomes
} from '../../core/records/authority/release-extensions.ts'
import type { Revoke } from '../../core/records/authority/revoke.ts'
import {
  revokedClaimsExtension,
  revokedClaimsMax,
  revokedClaimsOf,
  type SlotClaim
} from '../../core/records/authority/revoked-claims.ts'
import {
  keptChangesOf,
  keptRevocationsOf,
  repeatTag,
  withKeptChanges,
  withKeptRevocations
} from '../../core/records/authority/trust-extensions.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import {
  entriesOf,
  invitePrefixOf,
  isListed,
  mergedEntriesMax,
  mergedExtensions,
  slotsOfEntries,
  splitList,
  toEntry,
  toList
} from '../../core/trust/merged-revokes.ts'
import { isAmong, keptInvitesOf } from '../../core/trust/revocations.ts'
import type { KnownChange, KnownRevoke } from '../../core/trust/state/known-statement.ts'
import { countSigners, hasKey, hasQuorum, roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { allChanges, changeRef } from '../../core/trust/state/variable-changes.ts'
import { currentTrust, statementHead } from './control.ts'
import { createDraft, type Draft } from './request.ts'
import { singleRevokesMax, slotsMax } from './revoke.ts'

// Lets revocations outlast the enrol keys that signed them. A revoke counts only while its signer
// has that role, since a removed key could otherwise backdate new ones. So the trust that removes
// the key lists what the key has revoked, and a remaining key repeats what does not fit.

/** Revocations by their content. `entries` are invites and slots, as in a merged revoke. */
export interface Revoked {
  readonly entries: readonly Bytes[]
  readonly claims: readonly SlotClaim[]
}

export function contentOf(bodies: readonly Revoke[]): Revoked {
  return { entries: bodies.flatMap(entriesOf), claims: bodies.flatMap(revokedClaimsOf) }
}

export function listedIn(trust: Trust): Revoked {
  const { entries, claims } = keptRevocationsOf(trust)
  return { entries: splitList(entries), claims }
}

export function countOf({ entries, claims }: Revoked): number {
  return entries.length + claims.length
}

/** Each revocation once, unless one of `covering` has it or its whole invite. */
export function without(all: Revoked, ...covering: readonly Revoked[]): Revoked {
  const covered = union(...covering)
  const list = toList(covered.entries)
  return {
    entries: splitList(toList(all.entries)).filter((entry) => !isListed(list, entry)),
    claims: all.claims.filter(
      (claim, index) => !isAmong([...covered.claims, ...all.claims.slice(0, index)], claim)
    )
  }
}

function union(...sets: readonly Revoked[]): Revoked {
  return {
    entries: sets.flatMap(({ entries }) => entries),
    claims: sets.flatMap(({ claims }) => claims)
  }
}

export function removedEnrolKeys(before: Trust, next: Trust): readonly Bytes[] {
  const keys = roleMembers(before, 'enrol').map(({ key }) => key)
  return keys.filter((key) => !hasKey(next, 'enrol', key))
}

/** The state without the revokes that only these keys have signed. */
export function withoutRevokesOf(trustState: TrustState, keys: readonly Bytes[]): TrustState {
  const isDropped = (signer: Bytes): boolean => keys.some((key) => equal(key, signer))
  const { body } = currentTrust(trustState)
  const revokes = trustState.revokes.filter((revoke) =>
    countSigners(body, 'enrol', revoke).signers.some(({ key }) => !isDropped(key))
  )
  return { ...trustState, revokes }
}

/** The revokes whose signers `next` removes, unless it drops their revocations. */
export function lapsingRevokes(trustState: TrustState, next: Trust): readonly KnownRevoke[] {
  const { revokes } = withoutRevokesOf(trustState, keptRevocationsOf(next).dropped)
  return revokes.filter((revoke) => !lasts(revoke, next))
}

function lasts(revoke: KnownRevoke, next: Trust): boolean {
  return hasQuorum(countSigners(next, 'enrol', revoke))
}

/** What former keys have revoked, once `next` is in force. */
function byFormerKeys(trustState: TrustState, next: Trust): Revoked {
  const lapsing = lapsingRevokes(trustState, next).map(({ body }) => body)
  return union(contentOf(lapsing), listedIn(currentTrust(trustState).body))
}

/** What stays revoked under `next` even if its list has no room. */
function revokedWithoutList({ revokes }: TrustState, next: Trust): Revoked {
  const kept = keptInvitesOf(next).map(({ invite, revoked, claims }) => ({
    entries: revoked.map((slot) => toEntry(invite, slot)),
    claims
  }))
  const lasting = revokes.filter((revoke) => lasts(revoke, next)).map(({ body }) => body)
  return union(contentOf(lasting), ...kept)
}

/** What an enrol key of `next` has yet to repeat. */
export function unrepeated(trustState: TrustState, next: Trust): Revoked {
  return without(byFormerKeys(trustState, next), revokedWithoutList(trustState, next))
}

/** The part of `unrepeated` whose invites may still be valid under `next`. */
export function atRisk(trustState: TrustState, next: Trust): Revoked {
  const all = unrepeated(trustState, next)
  const keepsEnroller = trustState.trusts.some(({ body }) =>
    roleMembers(body, 'enrol').some(({ key }) => hasKey(next, 'enrol', key))
  )
  if (keepsEnroller) return all
  // No key remains that could have signed an invite, so only those that the trust keeps are valid.
  const kept = new Set(keptInvitesOf(next).map(({ invite }) => invitePrefixOf(invite)))
  return {
    entries: all.entries.filter((entry) => kept.has(invitePrefixOf(entry))),
    claims: all.claims.filter(({ invite }) => kept.has(invitePrefixOf(invite)))
  }
}

/**
 * Lists the revocations of former keys in `next`. Those that are not at risk are listed too if there
 * is room, since a removed key may return, and a key that has repeated them may be stolen.
 */
export function keepRevocations(
  trustState: TrustState,
  next: Trust,
  dropped: readonly Bytes[]
): Trust {
  const including = ({ entries, claims }: Revoked): Trust | null =>
    withKeptRevocations(next, { dropped, entries: toList(entries), claims })
  const empty = including(union()) ?? next
  const all = including(without(byFormerKeys(trustState, empty)))
  if (all !== null) return all
  // What does not fit needs a key that repeats it before the commit.
  const { entries, claims } = atRisk(trustState, empty)
  for (let count = entries.length; count > 0; count = Math.floor(0.95 * count)) {
    const trust = including({ entries: entries.slice(0, count), claims })
    if (trust !== null) return trust
  }
  return including({ entries: [], claims }) ?? empty
}

/** Drafts the revokes with which a key repeats `revoked`. */
export function draftRepeats(
  trustState: TrustState,
  { entries, claims }: Revoked,
  { nowMs, inService }: { readonly nowMs: number; readonly inService: NamedOutcomes }
): readonly Draft[] {
  const head = statementHead(currentTrust(trustState), nowMs)
  const common = [...inServiceExtension(inService), { tag: repeatTag, bytes: alloc(0) }]
  const ofClaims = inChunks(claims, revokedClaimsMax).map((some) => ({
    // A revoke always ends an invite or a slot too, and no invite has this key.
    invite: alloc(32),
    slots: [],
    ext: revokedClaimsExtension(some)
  }))
  return [...revokesOf(trustState, entries), ...ofClaims].map(({ invite, slots, ext }) => {
    const revoke = { head, invite, slots, ext: [...common, ...ext] }
    return createDraft(trustState.network, { tag: 'revoke', revoke })
  })
}

/** Single revokes reach the oldest nodes too, but need the invite's whole key. */
function revokesOf({ held }: TrustState, entries: readonly Bytes[]): Omit<Revoke, 'head'>[] {
  const keys = new Map<string, Bytes>()
  for (const { parsed } of held.values()) {
    if (parsed.tag !== 'revoke') continue
    const { invite } = parsed.known.body
    if (!equal(invite, paddedKey(invite))) keys.set(invitePrefixOf(invite), invite)
  }
  const byInvite = new Map<string, Bytes[]>()
  for (const entry of entries) cached(byInvite, invitePrefixOf(entry), () => []).push(entry)
  const singles = [...byInvite].flatMap(([prefix, own]) => {
    const invite = keys.get(prefix)
    if (invite === undefined) return []
    return inChunks(own, slotsMax).map((some) => ({ invite, slots: slotsOfEntries(some), ext: [] }))
  })
  const isFew = singles.length <= singleRevokesMax
  const rest = entries.filter((entry) => !isFew || !keys.has(invitePrefixOf(entry)))
  const merged = inChunks(rest, mergedEntriesMax).map((some) => ({
    invite: paddedKey(concat(some)),
    slots: slotsOfEntries(some.slice(0, 1)),
    ext: mergedExtensions(some)
  }))
  return [...(isFew ? singles : []), ...merged]
}

/** Stands for the invite whose key, or entry, begins like `bytes`. */
function paddedKey(bytes: Bytes): Bytes {
  return fromHex(invitePrefixOf(bytes).padEnd(64, '0'))
}

function inChunks<T>(values: readonly T[], size: number): readonly (readonly T[])[] {
  const length = Math.ceil(values.length / size)
  return Array.from({ length }, (_, index) => values.slice(index * size, (index + 1) * size))
}

function withoutQuorum(trustState: TrustState, next: Trust): readonly KnownChange[] {
  return allChanges(trustState).filter((known) => !hasQuorum(countSigners(next, 'release', known)))
}

/** A raised epoch keeps none, since its purpose is to end what stolen keys have signed. */
export function keepChanges(trustState: TrustState, next: Trust): Trust {
  const isNewEpoch = next.epoch !== trustState.trust?.body.epoch
  const kept = withKeptChanges(
    next,
    isNewEpoch ? [] : withoutQuorum(trustState, next).map(({ id }) => id)
  )
  if (kept !== null) return kept
  throw new OtaError('OVER_LIMIT', 'the trust cannot keep so many changes of variables', {
    hint: 'set them again in fewer changes, with: ota-publish env import FILE'
  })
}

/** The changes that are in force now, and would not be under `next`. */
export function lapsingChanges(trustState: TrustState, next: Trust): readonly KnownChange[] {
  return withoutQuorum(trustState, next).filter(
    (known) => !keptChangesOf(next).has(changeRef(known))
  )
}
