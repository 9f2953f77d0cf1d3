// `setup` moves a new node whose slot is taken, although the daemon has no invite file.
import { join } from 'node:path'
import test from 'brittle'
import { leaveTakenSlot } from '../../../../lib/cli/node/setup/leave-taken-slot.ts'
import { readMembership } from '../../../../lib/daemon/identity/key-backup.ts'
import { openHomeIdentity } from '../../../../lib/daemon/identity/open-identity.ts'
import type { SlotView } from '../../../../lib/daemon/status/invite-slot.ts'
import { takeLock } from '../../../../lib/host/deploy/home/lock.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { readSlotKeys } from '../../../../lib/net/replica/slot-keys.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { inviteFile } from '../../../support/core/private-network.ts'

const doubled: SlotView = { slot: 7, invite: '', state: 'doubled', reason: 'two nodes claim it' }
const revoked: SlotView = {
  ...doubled,
  state: 'refused',
  reason: 'slot 7 of the invite is revoked',
  isRevoked: true
}
const cases = [
  { name: 'a taken slot is left', view: doubled, moves: true },
  { name: 'a slot that was already revoked is left', view: revoked, moves: true },
  { name: 'a node that enrolled earlier stays', view: revoked, sinceMs: Infinity, moves: false },
  { name: 'an assigned slot is kept', view: doubled, assigned: 7, moves: false },
  { name: 'a free slot is kept', view: { ...doubled, state: 'held' as const }, moves: false }
]

for (const { name, view, moves, sinceMs = 0, assigned = null } of cases) {
  test(name, async (t) => {
    const [home, disk, file] = [await t.tmp(), realDisk(), inviteFile(1)]
    const random = new SeededRandom(1)
    await openHomeIdentity({ disk, random, nowMs: Date.now() }, home, { invite: file, slot: 7 })
    const daemon = await takeLock(join(home, 'lock'))
    t.teardown(() => daemon.close())
    const readSlot = async (): Promise<SlotView> => {
      const { slot } = (await readMembership(disk, home))!.certificate
      return slot === 7 ? view : { ...view, slot, state: 'held' }
    }
    const ports = {
      clock: realClock(),
      disk,
      random,
      signal: new AbortController().signal,
      readSlot
    }
    const plan = { home, invite: { file, path: '/proc/self/fd/0' }, slot: assigned }
    const result = await leaveTakenSlot(ports, plan, { slot: view, sinceMs })
    t.is(result?.slot !== 7, moves)
    t.is((await readSlotKeys(disk, join(home, 'daemon', 'keys')))?.slot, result?.slot)
  })
}
