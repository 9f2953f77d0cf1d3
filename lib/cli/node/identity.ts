import { join } from 'node:path'
import { alloc, type Bytes } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import type { Dice, Disk } from '../../base/ports.ts'
import { readLineFile, toLine } from '../../publish/papers/line.ts'
import { decodeMembership } from '../../records/authority/membership.ts'
import { decodeInviteFile, type InviteFile } from '../../records/people.ts'
import { claimSlot } from '../../trust/invites.ts'
import type { Join } from '../../trust/join.ts'
import { keyPairFromSeed, type KeyPair } from '../../trust/keys.ts'
import { wipe } from '../../trust/secretbox.ts'

/** Who a node is: its reporting key and, with an invite, its slot. */
export interface Identity {
  readonly pair: KeyPair
  /** Invite and certificate as they travel; null without a slot. */
  readonly membership: Bytes | null
}

/** Reads an invite file; throws `USAGE` if there is none, `NOT_CANONICAL` for another file. */
export async function readInvite(disk: Disk, path: string): Promise<InviteFile> {
  return decodeInviteFile(await readLineFile(disk, path))
}

/** The join string that an invite carries. */
export function joinOfInvite({ invite, join: { version, trustId } }: InviteFile): Join {
  return { network: invite.network, checkpoint: { version, id: trustId } }
}

/** A secret of 32 bytes in a file of its own, made when it is not there. */
export async function keptPair(disk: Disk, dice: Dice, path: string): Promise<KeyPair> {
  if ((await disk.stat(path)) === null) {
    await disk.create(path, toLine(dice.fill(alloc(32))), 0o600)
  }
  const seed = await readLineFile(disk, path)
  const pair = keyPairFromSeed(seed)
  wipe(seed)
  return pair
}

/**
 * The node's key and certificate, made at the first start and kept below `folder` (0700). Throws
 * what `claimSlot` throws, only where a slot is taken anew: a certificate outlives its invite.
 */
export async function identityOf(
  ports: { readonly disk: Disk; readonly dice: Dice; readonly nowMs: number },
  folder: string,
  given: { readonly invite: InviteFile | null; readonly slot: number | null }
): Promise<Identity> {
  const { disk, dice, nowMs } = ports
  await disk.makeFolder(folder, 0o700)
  const pair = await keptPair(disk, dice, join(folder, 'node'))
  const path = join(folder, 'membership')
  const held = await readHeld(disk, path)
  if (held !== null || given.invite === null) return { pair, membership: held }
  const membership = claimSlot(given.invite, dice, { pair, slot: given.slot, nowMs })
  await disk.create(path, toLine(membership), 0o600)
  return { pair, membership }
}

/** Throws `CONFIG_INVALID` for a membership that cannot be read: a lost slot is not hidden. */
async function readHeld(disk: Disk, path: string): Promise<Bytes | null> {
  if ((await disk.stat(path)) === null) return null
  try {
    return decodeMembership(await readLineFile(disk, path)).wire
  } catch (error) {
    if (!isOtaError(error)) throw error
    throw new OtaError('CONFIG_INVALID', `${path} cannot be read: ${error.message}`, {
      hint: 'remove it, and the node takes a slot of its invite anew',
      cause: error
    })
  }
}
