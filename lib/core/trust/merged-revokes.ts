/**
 * A revoke is a signed statement that ends an invite, or some of its slots (one slot per node). A merged
 * revoke repeats the content of up to 1,024 others in a sorted list, so that nodes can drop those. Whether
 * one revoke replaces another follows from their content alone, so no revocation can be lost.
 */

import { compare, concat, equal, toHex, type Bytes } from '../base/bytes.ts'
import { memoize } from '../base/memoize.ts'
import { joinExtension, splitExtension, type Ext } from '../records/codec/collections.ts'
import type { Revoke } from '../records/authority/revoke.ts'
import { revokedClaimsOf } from '../records/authority/revoked-claims.ts'
import type { KnownRevoke } from './state/known-statement.ts'

/** The extensions that together hold one sorted list of entries. Older versions ignore them. */
export const mergedRevokeTags = Array.from({ length: 10 }, (_, index) => 144 + index)
export const mergedEntriesMax = 1_024

/** Entries hold this much of an invite's key. A collision needs a valid invite, and only revokes one more. */
const prefixBytes = 8
/** The start of an invite's key, and a slot as a big-endian u16. */
const entryBytes = prefixBytes + 2
/** The slot number that stands for the whole invite. No invite has a slot this high. */
const wholeInvite = 0xffff

type Revoked = Pick<Revoke, 'invite' | 'slots' | 'ext'>

const listOf = memoize((ext: readonly Ext[]): Bytes => {
  const list = joinExtension(mergedRevokeTags, ext)
  return list.subarray(0, list.byteLength - (list.byteLength % entryBytes))
})

export function isMerged({ ext }: Pick<Revoke, 'ext'>): boolean {
  return listOf(ext).byteLength > 0
}

/** `entries` come from `entriesOf`. */
export function mergedExtensions(entries: readonly Bytes[]): readonly Ext[] {
  return splitExtension(mergedRevokeTags, toList(entries))
}

/** Sorts and joins entries. Repeated ones, and the slots of whole invites, are left out. */
export function toList(entries: readonly Bytes[]): Bytes {
  const sorted = entries.toSorted(compare)
  const all = concat(sorted)
  const isNeeded = (entry: Bytes, index: number): boolean =>
    !equal(entry, sorted[index + 1] ?? all.subarray(0, 0)) &&
    (slotOf(entry) === wholeInvite || !has(all, toEntry(entry, wholeInvite)))
  return concat(sorted.filter(isNeeded))
}

export function splitList(list: Bytes): readonly Bytes[] {
  const length = Math.floor(list.byteLength / entryBytes)
  return Array.from({ length }, (_, index) => entryAt(list, index))
}

/** What an invite's key and its entries have in common, in hex. */
export function invitePrefixOf(keyOrEntry: Bytes): string {
  return toHex(keyOrEntry.subarray(0, prefixBytes))
}

/** The field `slots` of a revoke that has these entries of one invite. */
export function slotsOfEntries(entries: readonly Bytes[]): readonly number[] {
  const slots = entries.map(slotOf)
  return slots.includes(wholeInvite) ? [] : slots
}

/** Every invite and slot that a statement revokes. */
export function entriesOf({ invite, slots, ext }: Revoked): readonly Bytes[] {
  const list = listOf(ext)
  const own = slots.length === 0 ? [wholeInvite] : slots.filter((slot) => slot !== wholeInvite)
  return [
    ...own.map((slot) => toEntry(invite, slot)).filter((entry) => !has(list, entry)),
    ...splitList(list)
  ]
}

export function revokesSlot(body: Revoked, invite: Bytes, slot: number): boolean {
  if (equal(body.invite, invite) && (body.slots.length === 0 || body.slots.includes(slot)))
    return true
  return isMerged(body) && isListed(listOf(body.ext), toEntry(invite, slot))
}

/** The slots of an invite that a statement revokes; null for all. */
export function slotsRevokedBy(body: Revoked, invite: Bytes): readonly number[] | null {
  const isOwn = equal(body.invite, invite)
  if (isOwn && body.slots.length === 0) return null
  const listed = isMerged(body) ? slotsListed(listOf(body.ext), invite) : []
  return listed && [...(isOwn ? body.slots : []), ...listed]
}

/** The slots of an invite that a list has; null for all. */
export function slotsListed(list: Bytes, invite: Bytes): readonly number[] | null {
  const slots: number[] = []
  if (has(list, toEntry(invite, wholeInvite))) return null
  const end = indexOf(list, toEntry(invite, wholeInvite))
  for (let index = indexOf(list, toEntry(invite, 0)); index < end; index++)
    slots.push(slotOf(entryAt(list, index)))
  return slots
}

/**
 * Whether `merged` makes `other` redundant. Of two equal revokes, the one with the lower id stays.
 */
export function replaces(merged: KnownRevoke, other: KnownRevoke): boolean {
  if (!covers(merged, other)) return false
  return compare(merged.id, other.id) < 0 || !covers(other, merged)
}

/**
 * Whether the first revoke includes all of `other`. It needs the same signers, as a revoke lapses with
 * theirs.
 */
function covers({ body, signers }: KnownRevoke, other: KnownRevoke): boolean {
  if (!isMerged(body) || revokedClaimsOf(other.body).length > 0) return false
  if (!other.signers.every((key) => signers.some((own) => equal(own, key)))) return false
  const list = listOf(body.ext)
  return entriesOf(other.body).every((entry) => isListed(list, entry))
}

/** Whether the list has the entry, or its whole invite. */
export function isListed(list: Bytes, entry: Bytes): boolean {
  return has(list, entry) || has(list, toEntry(entry, wholeInvite))
}

function has(list: Bytes, entry: Bytes): boolean {
  const index = indexOf(list, entry)
  return index * entryBytes < list.byteLength && compareAt(list, index, entry) === 0
}

/** The first index whose entry is not below `entry`. */
function indexOf(list: Bytes, entry: Bytes): number {
  let [low, high] = [0, Math.floor(list.byteLength / entryBytes)]
  while (low < high) {
    const middle = (low + high) >> 1
    if (compareAt(list, middle, entry) < 0) low = middle + 1
    else high = middle
  }
  return low
}

/** Allocates nothing, since every known node and invite is looked up. */
function compareAt(list: Bytes, index: number, entry: Bytes): number {
  for (let offset = 0; offset < entryBytes; offset++) {
    const difference = (list[index * entryBytes + offset] ?? 0) - (entry[offset] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}

function entryAt(list: Bytes, index: number): Bytes {
  return list.subarray(index * entryBytes, (index + 1) * entryBytes)
}

export function toEntry(invite: Bytes, slot: number): Bytes {
  const entry = new Uint8Array(entryBytes)
  entry.set(invite.subarray(0, prefixBytes))
  entry.set([slot >> 8, slot & 0xff], prefixBytes)
  return entry
}

function slotOf(entry: Bytes): number {
  return ((entry[prefixBytes] ?? 0) << 8) | (entry[prefixBytes + 1] ?? 0)
}
