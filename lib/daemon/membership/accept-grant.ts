/** Moves the node to another invite at an enroller's request. */
import { join } from 'node:path'
import { equal, fromText, type Bytes } from '../../core/base/bytes.ts'
import { openGrant } from '../../core/trust/private/slot-grant.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { writeSlotKeys } from '../../net/replica/slot-keys.ts'
import type { DaemonContext } from '../context/context.ts'
import { keyPath, readMembership, saveKeyBackup } from '../identity/key-backup.ts'
import { keyWrites } from './channel-keys.ts'

/** `renewMembership` then finds the new files and restarts the daemon. A refusal changes nothing. */
export async function acceptGrant(
  { authority, clock, disk, home, identity }: DaemonContext,
  sealed: Bytes
): Promise<void> {
  const own = await readMembership(disk, home)
  const { membership, slotKeys } = openGrant(sealed, {
    pair: identity.pair,
    own,
    trustState: authority.trustState,
    nowMs: clock.wallMs()
  })
  if (own !== null && equal(own.wire, membership.wire)) return
  await keyWrites.run(async () => {
    await writeSlotKeys(disk, join(home, 'daemon', 'keys'), slotKeys)
    await disk.writeDurable(keyPath(home, 'membership'), fromText(`${toZ32(membership.wire)}\n`))
    await saveKeyBackup(disk, home)
  })
}
