import { join } from 'node:path'
import { Authority } from '../../core/authority/authority.ts'
import { restoreStatements } from '../../core/authority/statement-backup.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock, Disk, Log } from '../../core/base/ports.ts'
import { setAside } from '../../host/deploy/repair/set-aside.ts'
import type { Join } from '../../core/trust/join-string.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { readOnlyDisk } from '../../net/offline/read-trust-state.ts'

export function statementBackupPath(home: string): string {
  return join(home, 'daemon', 'statements')
}

/**
 * Opens a home's statements, and restores lost ones from their second copy. A damaged first trust
 * or `seen` file is moved aside, provided that the home has a file named after the configured
 * network. The network id is the hash of the first trust, so no other can take its place.
 */
export async function openHomeAuthority(
  { clock, disk, log }: { readonly clock: Clock; readonly disk: Disk; readonly log: Log },
  home: string,
  networkJoin: Join
): Promise<Authority> {
  const options = { folder: home, join: networkJoin, nowMs: () => clock.wallMs() }
  const firstTrust = join(home, 'trusted', toZ32(networkJoin.network))
  for (;;) {
    try {
      const authority = await Authority.open(disk, log, options)
      await restoreStatements({ disk, log, authority }, statementBackupPath(home))
      return authority
    } catch (error) {
      if (!isOtaError(error, 'BOOTSTRAP_MISMATCH')) throw error
      const path = join(String(error.facts['file'] ?? firstTrust))
      const isReplaceable = path === firstTrust || path === join(home, 'seen')
      if (!isReplaceable || (await disk.stat(firstTrust)) === null) throw error
      await setAside(disk, home, path)
      log('file-repaired', {
        path,
        text: 'moved to damaged/; its copy, peers or a bundle replace it'
      })
    }
  }
}

/**
 * Opens a home's statements without the writes that repair them, as after a power failure. A new
 * statement still counts only once it is stored.
 */
export async function openUnrepairedAuthority(
  { clock, disk }: { readonly clock: Clock; readonly disk: Disk },
  home: string,
  networkJoin: Join
): Promise<Authority> {
  const options = { folder: home, join: networkJoin, nowMs: () => clock.wallMs() }
  const files = readOnlyDisk(disk)
  const authority = await Authority.open(files, noop, options)
  // From here on, writes reach the disk.
  Object.assign(files, disk)
  return authority
}
