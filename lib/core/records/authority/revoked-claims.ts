/**
 * Each slot of an invite is meant for one node, but two nodes can hold certificates (claims) for the same
 * slot. This extension of a revoke statement cancels one node's claim, and leaves the slot to the other.
 */

import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { key, u16 } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'

/** Not critical: older nodes ignore it. */
export const revokedClaimsTag = 130
/** Follows from the size of an extension. */
export const revokedClaimsMax = 15

/** One node's certificate for a slot that another node keeps. */
export type SlotClaim = Infer<typeof slotClaim>
export const slotClaim = struct({ invite: key, slot: u16, node: key })
const claims = list(revokedClaimsMax, slotClaim)

export function revokedClaimsExtension(values: readonly SlotClaim[]): readonly Ext[] {
  if (values.length === 0) return []
  return [{ tag: revokedClaimsTag, bytes: encodeWhole(claims, values, 'claims') }]
}

export function revokedClaimsOf(body: { readonly ext: readonly Ext[] }): readonly SlotClaim[] {
  const found = readPolicyExtension(body.ext, revokedClaimsTag, claims)
  return typeof found === 'string' ? [] : found
}
