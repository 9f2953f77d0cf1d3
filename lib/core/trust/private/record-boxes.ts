/**
 * Builds and opens a key record, which distributes the secret of the group key that decrypts private
 * releases. The secret is encrypted (boxed) for each signer, and for a cover of each invite: the subtrees of
 * its key tree that hold exactly the unrevoked slots (one per node). Enrollers, who issue invites, get the
 * trees' seeds.
 */

import { concat, equal, type Bytes } from '../../base/bytes.ts'
import type { InviteEntry, KeyRecord, ReaderBox } from '../../records/authority/key-record.ts'
import { wipe } from '../secretbox.ts'
import { box, boxPairFromSeed, openBox, type BoxPair } from './box.ts'
import { boxedNodes, cover, nodeSeed, pathTo, type SlotKeys } from './key-tree.ts'

/** One nonce per kind of message. Constants are safe, because each record has a new sender key. */
export const NONCE = { groupSecret: 0, treeSeeds: 1, earlierGroups: 2, channelKeys: 3 } as const

/** A signer's reader key, or a node's slot keys. */
export type ReaderSecret = BoxPair | SlotKeys

export interface InviteSecret extends Omit<InviteEntry, 'boxes'> {
  readonly treeSeed: Bytes
}

export interface RecordContent {
  /** The seed of the group key. */
  readonly secret: Bytes
  readonly earlier: readonly Bytes[]
  readonly signers: readonly Bytes[]
  readonly enrollers: readonly Bytes[]
  readonly invites: readonly InviteSecret[]
  /**
   * Whether an invite gets no extra boxes for the root's children, so that its nodes must keep the root's
   * key.
   */
  readonly keepsRoot?: (invite: Bytes) => boolean
}

/** `senderSeed` must be random and never be used again. */
export function sealRecord(content: RecordContent, senderSeed: Bytes): KeyRecord {
  const sender = boxPairFromSeed(senderSeed)
  const group = boxPairFromSeed(content.secret).key
  const secretFor = (key: Bytes): Bytes => box(content.secret, NONCE.groupSecret, sender, key)
  const nodesOf = ({ invite, slots, revoked }: Omit<InviteEntry, 'boxes'>): readonly number[] =>
    content.keepsRoot?.(invite) === true ? cover(slots, revoked) : boxedNodes(slots, revoked)
  const treeSeeds = concat(content.invites.map(({ treeSeed }) => treeSeed))
  const record = {
    group,
    sender: sender.key,
    earlier: box(concat(content.earlier), NONCE.earlierGroups, sender, group),
    signers: content.signers.map((reader) => ({ reader, box: secretFor(reader) })),
    invites: content.invites.map(({ treeSeed, ...entry }) => ({
      ...entry,
      boxes: nodesOf(entry).map((node) => secretFor(boxPairFromSeed(nodeSeed(treeSeed, node)).key))
    })),
    enrollers: content.enrollers.map((reader) => ({
      reader,
      box: box(treeSeeds, NONCE.treeSeeds, sender, reader)
    }))
  }
  wipe(sender.secret)
  wipe(treeSeeds)
  return record
}

/** The secrets of the record's group and of earlier ones. Empty if it is not for this reader. */
export function openGroupSecrets(record: KeyRecord, reader: ReaderSecret): readonly Bytes[] {
  const secret =
    'seeds' in reader
      ? openAsNode(record, reader)
      : openAsSigner(record, record.signers, NONCE.groupSecret, reader)
  if (secret === null) return []
  const group = boxPairFromSeed(secret)
  if (!equal(group.key, record.group)) return []
  return [secret, ...split(openBox(record.earlier, NONCE.earlierGroups, record.sender, group))]
}

/** The record's invites with their seeds. Empty unless `reader` was an enroller. */
export function openInvites(record: KeyRecord, reader: BoxPair): readonly InviteSecret[] {
  const seeds = split(openAsSigner(record, record.enrollers, NONCE.treeSeeds, reader))
  return record.invites.flatMap(({ invite, enrol, slots, revoked }, index) => {
    const treeSeed = seeds[index]
    return treeSeed === undefined ? [] : [{ invite, enrol, slots, revoked, treeSeed }]
  })
}

function openAsSigner(
  { sender }: KeyRecord,
  boxes: readonly ReaderBox[],
  nonce: number,
  pair: BoxPair
): Bytes | null {
  const found = boxes.find(({ reader }) => equal(reader, pair.key))
  return found === undefined ? null : openBox(found.box, nonce, sender, pair)
}

function openAsNode({ invites, sender }: KeyRecord, keys: SlotKeys): Bytes | null {
  const entry = invites.find(({ invite }) => equal(invite, keys.invite))
  if (entry === undefined) return null
  const nodes = boxedNodes(entry.slots, entry.revoked)
  for (const [level, node] of pathTo(keys.slot).slice(-keys.seeds.length).entries()) {
    const [bytes, seed] = [entry.boxes[nodes.indexOf(node)], keys.seeds[level]]
    if (bytes !== undefined && seed !== undefined)
      return openBox(bytes, NONCE.groupSecret, sender, boxPairFromSeed(seed))
  }
  return null
}

/** Whether the only box for the invite's nodes is that of the root. */
export function needsRoot({ revoked, boxes }: InviteEntry): boolean {
  return revoked.length === 0 && boxes.length === 1
}

/** Cuts a plaintext into 32-byte secrets. */
export function split(bytes: Bytes | null): readonly Bytes[] {
  if (bytes === null || bytes.byteLength % 32 !== 0) return []
  return Array.from({ length: bytes.byteLength / 32 }, (_, i) => bytes.slice(32 * i, 32 * i + 32))
}
