/** Loads or creates a replica's key pair and membership. */
import { alloc, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import type { Code } from '../../core/base/error-codes.ts'
import { isOtaError, OtaError, orNull } from '../../core/base/errors.ts'
import type { Random, Disk } from '../../core/base/ports.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { decodeInviteFile, type InviteFile } from '../../core/records/signer-exchange.ts'
import { claimSlot } from '../../core/trust/invites.ts'
import { keyPairFromSeed, type KeyPair } from '../../core/trust/keys.ts'
import { tryDecodeZ32, toZ32 } from '../../core/trust/z32.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import { Keyring } from '../../core/trust/private/keyring.ts'
import { openSlotKeys } from './slot-keys.ts'

const seedBytes = 32

/** A replica's reporting key, which also determines its position in every rollout. */
export interface Identity {
  readonly pair: KeyPair
  /** Invite and certificate in wire form; null without a slot. */
  readonly membership: Bytes | null
  /** Opens private releases. */
  readonly keyring: Keyring
}

interface Format {
  readonly keyFile: string
  readonly damagedMembership: Code
  decode(stored: Bytes, path: string): Bytes
  write(disk: Disk, path: string, bytes: Bytes): Promise<void>
}

/** The programs store one line of z-base-32 per file; the library stores raw bytes. */
const formats: Readonly<Record<'text' | 'raw', Format>> = {
  text: {
    keyFile: 'node',
    damagedMembership: 'CONFIG_INVALID',
    decode: (stored, path) => decodeLine(toText(stored), path),
    write: (disk, path, bytes) => disk.create(path, fromText(`${toZ32(bytes)}\n`), 0o600)
  },
  raw: {
    keyFile: 'node.key',
    damagedMembership: 'NOT_CANONICAL',
    decode: (stored) => stored,
    write: (disk, path, bytes) => disk.writeDurable(path, bytes)
  }
}

interface IdentityOptions {
  /** Default: `text`. */
  readonly format?: keyof typeof formats
  /** Decoded, or the text of an invite file. A slot is claimed only once. */
  readonly invite?: InviteFile | string | null | undefined
  /** Default: a random slot of the invite. */
  readonly slot?: number | null | undefined
}

/**
 * Loads the key and membership in `folder`, creating them on first use. A damaged file is reported
 * and never replaced. Throws as `claimSlot` only when it claims a slot, because a certificate
 * outlives its invite.
 */
export async function openIdentity(
  ports: { readonly disk: Disk; readonly random: Random; readonly nowMs: number },
  folder: string,
  options: IdentityOptions = {}
): Promise<Identity> {
  const { disk, random, nowMs } = ports
  const { invite = null, slot = null } = options
  const format = formats[options.format ?? 'text']
  await disk.makeFolder(folder, 0o700)
  const pair = await openKeyPair(disk, random, `${folder}/${format.keyFile}`, format)
  const path = `${folder}/membership`
  const stored = await readMembership(disk, path, format)
  // A member starts even if its invite has been damaged since.
  const file = stored === null ? toInviteFile(invite) : orNull(() => toInviteFile(invite))
  const membership = stored ?? (file && claimSlot(file, random, { pair, slot, nowMs }))
  if (membership === null) return { pair, membership, keyring: new Keyring(null) }
  const slotKeys = await openSlotKeys(disk, folder, membership, file)
  if (stored === null) await format.write(disk, path, membership)
  return { pair, membership, keyring: new Keyring(slotKeys) }
}

function toInviteFile(invite: InviteFile | string | null): InviteFile | null {
  return typeof invite === 'string' ? decodeInviteFile(decodeLine(invite, 'the invite')) : invite
}

/** Loads the key pair whose seed is at `path`, creating it on first use. */
export async function openKeyPair(
  disk: Disk,
  random: Random,
  path: string,
  format: Format = formats.text
): Promise<KeyPair> {
  const stored = await disk.read(path)
  const seed = stored === null ? random.fill(alloc(seedBytes)) : format.decode(stored, path)
  if (seed.byteLength !== seedBytes) {
    const text = `${path} has ${seed.byteLength} bytes, a node key has ${seedBytes}`
    throw new OtaError('CONFIG_INVALID', text, { hint: 'remove the file to get a new key' })
  }
  if (stored === null) await format.write(disk, path, seed)
  const pair = keyPairFromSeed(seed)
  wipe(seed)
  return pair
}

async function readMembership(disk: Disk, path: string, format: Format): Promise<Bytes | null> {
  const stored = await disk.read(path)
  if (stored === null) return null
  try {
    return decodeMembership(format.decode(stored, path)).wire
  } catch (cause) {
    if (!isOtaError(cause)) throw cause
    throw new OtaError(format.damagedMembership, `${path} cannot be read: ${cause.message}`, {
      hint: 'remove it to claim a slot of the invite again',
      cause
    })
  }
}

function decodeLine(text: string, source: string): Bytes {
  const bytes = tryDecodeZ32(text)
  if (bytes !== null) return bytes
  throw new OtaError('NOT_CANONICAL', `${source} is damaged, or was not written by Upswell`, {
    hint: 'it should be one line of letters and digits'
  })
}
