/**
 * The binary tree of keys over an invite's slots, one slot per member. A member has the keys on its path, so
 * a secret can be encrypted to all unrevoked members with few keys (the complete subtree method). Node 1 is
 * the root, the children of node n are 2n and 2n + 1, and slot s is node 65,536 + s.
 */

import { concat, equal, fromText, type Bytes } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { decodeWhole, encodeWhole, struct, tagged, type Infer } from '../../records/codec/codec.ts'
import { inOrder, times } from '../../records/codec/collections.ts'
import { fixed, key, name, u16, u32 } from '../../records/codec/primitives.ts'
import type { InviteFile } from '../../records/signer-exchange.ts'
import { hash } from '../hash.ts'
import { wipe } from '../secretbox.ts'

export const rootNode = 1
export const channelSecretsMax = 16
const depth = 16
const leaves = 2 ** depth
const treeTag = fromText('upswell/key-tree/1')
const nodeTag = fromText('upswell/tree-node/1')

/** Yields every key of the tree, but not the invite's signing key. */
export function treeSeedOf(inviteSeed: Bytes): Bytes {
  return hash([treeTag], inviteSeed)
}

export function nodeSeed(treeSeed: Bytes, node: number): Bytes {
  return hash([nodeTag, encodeWhole(u32, node, 'node')], treeSeed)
}

/** The nodes from the root to a slot. */
export function pathTo(slot: number): readonly number[] {
  return Array.from({ length: depth + 1 }, (_, level) => (leaves + slot) >> (depth - level))
}

export function deriveSlotKeys({ invite, seed }: InviteFile, slot: number): SlotKeys {
  const treeSeed = treeSeedOf(seed)
  const seeds = pathTo(slot).map((node) => nodeSeed(treeSeed, node))
  wipe(treeSeed)
  return { invite: invite.invite, slot, seeds }
}

/** The roots of the largest subtrees that hold a slot and no revoked one, from left to right. */
export function cover(slots: number, revoked: readonly number[]): readonly number[] {
  const blocked = new Set(revoked.flatMap(pathTo))
  const below = (node: number, width: number): readonly number[] => {
    if (node * width - leaves >= slots) return []
    if (!blocked.has(node)) return [node]
    return width === 1 ? [] : [...below(2 * node, width / 2), ...below(2 * node + 1, width / 2)]
  }
  return below(rootNode, leaves)
}

/** The tree nodes to encrypt to: the cover, plus the root's children for members that have erased its key. */
export function boxedNodes(slots: number, revoked: readonly number[]): readonly number[] {
  if (revoked.length > 0) return cover(slots, revoked)
  return slots > leaves / 2 ? [rootNode, 2, 3] : [rootNode, 2]
}

/** The keys that a member stores. No seed can be derived from another. */
export type SlotKeys = Infer<typeof fullKeys> | ChannelSlotKeys
const fullKeys = tagged(
  'upswell/slot-keys/1',
  struct({
    invite: key,
    slot: u16,
    /** The seeds of the key pairs from the root to the slot. */
    seeds: times(depth + 1, fixed(32))
  })
)

/** The root's key opens the variables of every channel, so these have one channel's keys instead. */
export type ChannelSlotKeys = Infer<typeof channelSlotKeys>
const channelSlotKeys = tagged(
  'upswell/slot-keys/2',
  struct({
    invite: key,
    slot: u16,
    seeds: times(depth, fixed(32)),
    channel: name,
    channelSecrets: inOrder(channelSecretsMax, fixed(32))
  })
)

export function encodeSlotKeys(keys: SlotKeys): Bytes {
  const bytes =
    'channel' in keys
      ? encodeWhole(channelSlotKeys, keys, 'slot keys')
      : encodeWhole(fullKeys, keys, 'slot keys')
  return concat([bytes, hash([bytes])])
}

/** Null if the bytes are damaged. */
export function decodeSlotKeys(stored: Bytes): SlotKeys | null {
  const bytes = stored.subarray(0, -32)
  if (!equal(hash([bytes]), stored.subarray(-32))) return null
  const options = { what: 'slot keys', bytesMax: 2_048 }
  return (
    orNull(() => decodeWhole(fullKeys, bytes, options)) ??
    orNull(() => decodeWhole(channelSlotKeys, bytes, options))
  )
}
