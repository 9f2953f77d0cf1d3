/** Stores the keys that let a member read private releases. Each slot (place) of an invite has its own. */
import { equal, fromText, type Bytes, toText } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { findInviteError } from '../../core/trust/invites.ts'
import {
  decodeSlotKeys,
  deriveSlotKeys,
  encodeSlotKeys,
  type SlotKeys
} from '../../core/trust/private/key-tree.ts'
import { toZ32, tryDecodeZ32 } from '../../core/trust/z32.ts'

/** Null if the text is damaged. */
export function parseSlotKeys(text: string): SlotKeys | null {
  const bytes = tryDecodeZ32(text)
  return bytes === null ? null : decodeSlotKeys(bytes)
}

export async function readSlotKeys(disk: Disk, folder: string): Promise<SlotKeys | null> {
  const stored = await disk.read(`${folder}/slot-keys`)
  return stored === null ? null : parseSlotKeys(toText(stored))
}

/**
 * Derives and stores the keys of the member's slot if they are missing and `file` is its invite.
 * This is done in every network, which may become private after the invite file is gone. With the
 * file, the result is not limited to a channel, even if the stored keys are.
 */
export async function openSlotKeys(
  disk: Disk,
  folder: string,
  membership: Bytes,
  file: InviteFile | null
): Promise<SlotKeys | null> {
  const { invite, slot } = decodeMembership(membership).certificate
  const stored = await readSlotKeys(disk, folder)
  const isOwn = stored?.slot === slot && equal(stored.invite, invite)
  if (isOwn && !('channel' in stored)) return stored
  if (file === null || !equal(file.invite.invite, invite) || findInviteError(file) !== null)
    return stored
  const keys = deriveSlotKeys(file, slot)
  if (!isOwn) await writeSlotKeys(disk, folder, keys)
  return keys
}

export async function writeSlotKeys(disk: Disk, folder: string, keys: SlotKeys): Promise<void> {
  await disk.writeDurable(`${folder}/slot-keys`, fromText(`${toZ32(encodeSlotKeys(keys))}\n`))
}
