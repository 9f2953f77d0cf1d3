import { alloc, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Dice, Disk } from '../base/ports.ts'
import { decodeMembership } from '../records/authority/membership.ts'
import { decodeInviteFile } from '../records/people.ts'
import { claimSlot } from '../trust/invites.ts'
import { keyPairFromSeed, type KeyPair } from '../trust/keys.ts'
import { fromLongName } from '../trust/names.ts'

const seedBytes = 32

/** Who this subscription is: its node key and, with an invite, its slot. */
export interface Identity {
  readonly pair: KeyPair
  /** Invite and certificate as they travel; null: it counts in no measurement. */
  readonly membership: Bytes | null
}

interface Wanted {
  /** The line of an invite file. */
  readonly invite?: string
  readonly slot?: number
}

interface Ports {
  readonly disk: Disk
  readonly dice: Dice
  readonly nowMs: number
}

/**
 * The node key of this subscription, made at the first start. Its place in the order of every
 * rollout follows from it, so a lost file means another place and nothing worse. With an invite a
 * slot of it is taken once, by dice unless told. Throws `CONFIG_INVALID` for a file that is no key;
 * for an invite `NOT_CANONICAL`, `BAD_SIGNATURE`, `BAD_KEY`, `USAGE` for a slot it does not have,
 * or `NOT_ELIGIBLE` if it is over.
 */
export async function openIdentity(
  ports: Ports,
  folder: string,
  seat: Wanted = {}
): Promise<Identity> {
  const pair = await openPair(ports, `${folder}/node.key`)
  const path = `${folder}/membership`
  const held = await ports.disk.read(path)
  if (held !== null) return { pair, membership: decodeMembership(held).wire }
  if (seat.invite === undefined) return { pair, membership: null }
  const membership = memberOf(ports, pair, { ...seat, invite: seat.invite })
  await ports.disk.writeDurable(path, membership)
  return { pair, membership }
}

async function openPair({ disk, dice }: Ports, path: string): Promise<KeyPair> {
  const seed = await disk.read(path)
  if (seed === null) {
    const fresh = dice.fill(alloc(seedBytes))
    await disk.writeDurable(path, fresh)
    return keyPairFromSeed(fresh)
  }
  if (seed.byteLength !== seedBytes) {
    const text = `${path} has ${seed.byteLength} bytes, a node key has ${seedBytes}`
    throw new OtaError('CONFIG_INVALID', text, { hint: 'remove the file to get a new key' })
  }
  return keyPairFromSeed(seed)
}

function memberOf(
  { dice, nowMs }: Ports,
  pair: KeyPair,
  seat: Wanted & { readonly invite: string }
): Bytes {
  const bytes = fromLongName(seat.invite)
  if (bytes === null) throw new OtaError('NOT_CANONICAL', 'the invite is no line of z-base-32')
  return claimSlot(decodeInviteFile(bytes), dice, { pair, slot: seat.slot ?? null, nowMs })
}
