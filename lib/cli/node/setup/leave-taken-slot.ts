/**
 * An invite has numbered slots, one for each node, and a new node picks one at random. If that slot is taken
 * or revoked, this moves the node to another while `setup` still has the invite.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { MINUTE } from '../../../core/base/units.ts'
import { readMembership } from '../../../daemon/identity/key-backup.ts'
import { resetIdentity } from '../../../daemon/identity/reset-identity.ts'
import { isSlotTaken, type SlotView } from '../../../daemon/status/invite-slot.ts'
import { isLastingFile, type HomePlan } from './prepare-home.ts'

const attempts = 3
const pollMs = 500

type Ports = Parameters<typeof resetIdentity>[0] & {
  readonly signal: AbortSignal
  /** Null while the daemon restarts. */
  readonly readSlot: () => Promise<SlotView | null>
}

/**
 * Applies to a slot that was drawn since `sinceMs`, and that is another node's or revoked. Returns
 * the slot that the node then has.
 */
export async function leaveTakenSlot(
  ports: Ports,
  { home, invite, slot: assigned }: Pick<HomePlan, 'home' | 'invite' | 'slot'>,
  { slot, sinceMs }: { readonly slot: SlotView | null; readonly sinceMs: number }
): Promise<SlotView | null> {
  const own = await readMembership(ports.disk, home)
  if (invite === null || assigned !== null || own === null) return slot
  if (own.invite.slots === 1 || own.certificate.issuedMs < sinceMs) return slot
  let current = slot
  for (let attempt = 0; attempt < attempts && current !== null && isSlotTaken(current); attempt++) {
    // A daemon that can read the file moves by itself.
    if (!isLastingFile(invite.path)) {
      const config = { invite: null, slot: null }
      const options = { home, config, invite: invite.file, slot: null, dryRun: false }
      await resetIdentity(ports, { ...options, mode: 'keep-key' })
    }
    const next = await waitForChange(ports, current)
    if (next === null) break
    current = next
  }
  return current
}

async function waitForChange(ports: Ports, before: SlotView): Promise<SlotView | null> {
  const { clock, signal, readSlot } = ports
  for (const untilMs = clock.steadyMs() + MINUTE; clock.steadyMs() < untilMs;) {
    await sleep(pollMs, undefined, { signal })
    const view = await readSlot()
    if (
      view?.state === 'held' ||
      (view?.slot !== before.slot && view !== null && isSlotTaken(view))
    )
      return view
  }
  return null
}
