/** A checksummed second copy of the files in `daemon/keys`, since they cannot be fetched from peers. */
import { join } from 'node:path'
import { alloc, equal, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { setAside } from '../../host/deploy/repair/set-aside.ts'
import { decodeMembership, type Membership } from '../../core/records/authority/membership.ts'
import { crc32 } from '../../core/records/crc.ts'
import { keyPairFromSeed, verify } from '../../core/trust/keys.ts'
import { tryDecodeZ32 } from '../../core/trust/z32.ts'
import { parseSlotKeys } from '../../net/replica/slot-keys.ts'
import { orNull } from '../../core/base/errors.ts'

const names = ['node', 'membership', 'swarm', 'slot-keys'] as const
type Name = (typeof names)[number]
/** The text of each file; null if it is missing. */
type KeyFiles = Readonly<Record<Name, string | null>>

export function keyPath(home: string, name: Name | 'backup'): string {
  return join(home, 'daemon', 'keys', name)
}

/** Saves the current files, which must be valid, as one line: a checksum and their contents. */
export async function saveKeyBackup(disk: Disk, home: string): Promise<void> {
  const files = await readFiles(disk, home)
  const text = names.map((name) => files[name] ?? '').join(',')
  const bytes = fromText(`${crc32(fromText(text))} ${text}\n`)
  const path = keyPath(home, 'backup')
  if (!equal(bytes, (await disk.read(path)) ?? alloc(0))) await disk.writeDurable(path, bytes)
  // A home that the operator has restored from a backup may have lost its file modes.
  await disk.chmod(join(home, 'daemon', 'keys'), 0o700)
}

/**
 * Restores damaged files. Removing key and membership together still gives a new identity, and a
 * removed membership stays removed unless `isWanted` accepts it.
 */
export async function restoreKeys(
  disk: Disk,
  log: Log,
  home: string,
  isWanted: (membership: Membership) => Promise<boolean>
): Promise<void> {
  const files = await readFiles(disk, home)
  if (files.node === null && files.membership === null) return
  const backup = await readBackup(disk, home)
  const restore = async (name: Name): Promise<void> => {
    const [path, text] = [keyPath(home, name), backup?.[name] ?? null]
    if (text === null || text === files[name]) return
    await setAside(disk, home, path)
    await disk.writeDurable(path, fromText(`${text}\n`))
    log('file-repaired', { path, text: 'restored from its second copy' })
  }
  if (publicKey(files.swarm) === null) await restore('swarm')
  if (parseSlotKeys(files['slot-keys'] ?? '') === null) await restore('slot-keys')
  if (validMembership(files) !== null) return
  if (publicKey(files.node) === null || files.membership !== null) await restore('node')
  const saved = backup === null ? null : validMembership(backup)
  if (saved === null) return
  if (files.membership !== null || (files.node === backup?.node && (await isWanted(saved)))) {
    await restore('membership')
  }
}

/** The stored membership, if it is intact and belongs to the stored key. */
export async function readMembership(disk: Disk, home: string): Promise<Membership | null> {
  return validMembership(await readFiles(disk, home))
}

async function readFiles(disk: Disk, home: string): Promise<KeyFiles> {
  const read = async (name: Name): Promise<string | null> => {
    const bytes = await disk.read(keyPath(home, name))
    return bytes === null ? null : toText(bytes).replaceAll(/\s/g, '')
  }
  return {
    node: await read('node'),
    membership: await read('membership'),
    swarm: await read('swarm'),
    'slot-keys': await read('slot-keys')
  }
}

async function readBackup(disk: Disk, home: string): Promise<KeyFiles | null> {
  const bytes = (await disk.read(keyPath(home, 'backup'))) ?? alloc(0)
  const [sum, text = ''] = toText(bytes).trim().split(' ')
  if (sum !== crc32(fromText(text))) return null
  const [node, membership, swarm, slotKeys] = text.split(',')
  return {
    node: node || null,
    membership: membership || null,
    swarm: swarm || null,
    'slot-keys': slotKeys || null
  }
}

function publicKey(text: string | null): Bytes | null {
  const seed = tryDecodeZ32(text ?? '')
  return seed?.byteLength === 32 ? keyPairFromSeed(seed).key : null
}

function validMembership(files: KeyFiles): Membership | null {
  const [key, bytes] = [publicKey(files.node), tryDecodeZ32(files.membership ?? '')]
  const membership = bytes && orNull(() => decodeMembership(bytes))
  if (key === null || membership === null) return null
  const { invite, certificate } = membership
  const isValid =
    equal(certificate.node, key) &&
    verify(invite.canonical, invite.signature, invite.enrol) &&
    verify(certificate.canonical, certificate.signature, invite.invite)
  return isValid ? membership : null
}
