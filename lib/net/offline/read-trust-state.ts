import { Authority } from '../../core/authority/authority.ts'
import { equal, isZero, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeStatement } from '../../core/records/authority/statement.ts'
import { statementId } from '../../core/trust/ids.ts'
import { parseJoin, type Join } from '../../core/trust/join-string.ts'

/**
 * Reads a home's trust state from its files without writing. Returns null if it has no statements.
 * Like `Authority.open`, throws for another network's files or a damaged first trust.
 */
export async function readHomeAuthority(
  disk: Disk,
  home: string,
  expected: Join | null = null
): Promise<Authority | null> {
  const network = await readHomeNetwork(disk, home)
  if (network === null) return null
  if (expected !== null && !equal(expected.network, network)) {
    throw new OtaError('WRONG_NETWORK', `"${home}" holds statements of another network`, {
      hint: 'pass the --home of this network, or omit --network'
    })
  }
  return await Authority.open(readOnlyDisk(disk), noop, {
    folder: home,
    join: expected ?? { network, checkpoint: null },
    nowMs: () => 0
  })
}

/** Returns the id of the network a home belongs to, or null if it has no statements. */
export async function readHomeNetwork(disk: Disk, home: string): Promise<Bytes | null> {
  return (await networkInSeenFile(disk, home)) ?? (await networkOfFirstTrust(disk, home))
}

/** Reads the network id from the `seen` file. `Authority` reads the checkpoint there itself. */
async function networkInSeenFile(disk: Disk, home: string): Promise<Bytes | null> {
  const bytes = await disk.read(`${home}/seen`)
  if (bytes === null) return null
  return orNull(() => parseJoin(toText(bytes).split('\n')[0] ?? '').network, 'USAGE')
}

/** Derives the network id from the first trust, in case `seen` is missing. */
async function networkOfFirstTrust(disk: Disk, home: string): Promise<Bytes | null> {
  for (const name of await disk.list(`${home}/trusted`)) {
    const bytes = await disk.read(`${home}/trusted/${name}`)
    const statement = bytes && orNull(() => decodeStatement(bytes))
    if (statement !== null && isZero(statement.network)) return statementId(statement.canonical)
  }
  return null
}

const discard = async (): Promise<void> => {
  // Writes are discarded.
}

/** Wraps a disk so that writes report success but change nothing. */
export function readOnlyDisk(disk: Disk): Disk {
  return {
    read: async (path, bytesMax) => await disk.read(path, bytesMax),
    readAt: async (path, offset, size, into) => await disk.readAt(path, offset, size, into),
    list: async (path) => await disk.list(path),
    stat: async (path) => await disk.stat(path),
    readLink: async (path) => await disk.readLink(path),
    freeBytes: async (path) => await disk.freeBytes(path),
    writeDurable: discard,
    create: discard,
    append: discard,
    truncate: discard,
    makeFolder: discard,
    makeLink: discard,
    clone: discard,
    chmod: discard,
    rename: discard,
    remove: discard,
    syncFolder: discard
  }
}
