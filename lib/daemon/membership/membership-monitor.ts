/** Keeps a node's membership valid: its certificate for one slot (numbered place) of an invite. */
import { join } from 'node:path'
import { alloc, equal, fromText, toText } from '../../core/base/bytes.ts'
import { maxClockSkewMs } from '../../core/evidence/gossip-interface.ts'
import { decodeMembership, type Membership } from '../../core/records/authority/membership.ts'
import { checkInvite, claimSlot } from '../../core/trust/invites.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { DaemonContext } from '../context/context.ts'
import { keyPath, readMembership, saveKeyBackup } from '../identity/key-backup.ts'
import { configuredInvite } from '../identity/open-identity.ts'
import { readOrNull } from '../../host/system/files.ts'
import { openSlotKeys } from '../../net/replica/slot-keys.ts'
import { revokedAtMs } from '../../core/trust/revocations.ts'
import { keyWrites } from './channel-keys.ts'

/**
 * Replaces a certificate that does not count, as long as the invite file is there: one for a random
 * slot that another node drew too or that was already revoked, or one dated by a clock that was
 * ahead. Returns true after that or `reset-identity --keep-key`: the daemon must then restart.
 */
export async function renewMembership(
  context: DaemonContext,
  isClockConfirmed: () => Promise<boolean>
): Promise<boolean> {
  const { clock, disk, log, home, identity, pool } = context
  // This runs every few seconds, and validating reads four files and two signatures. Through the
  // thread pool, even one read would wake the daemon's threads a dozen times.
  const file = toText(readOrNull(keyPath(home, 'membership')) ?? alloc(0))
  const isInUse = file.trim() === toZ32(identity.membership ?? alloc(0))
  const stored = isInUse ? null : await readMembership(disk, home)
  if (stored !== null && !equal(stored.wire, identity.membership ?? alloc(0))) {
    const { slot } = stored.certificate
    log('membership-renewed', {
      slot,
      text: `the node now uses slot ${slot}: its operator chose it`
    })
    return true
  }
  if (identity.membership === null) return false
  // The pool keeps a certificate that it accepted before the clock was corrected.
  const own = decodeMembership(identity.membership)
  const isCounted = pool.memberOf(identity.pair.key) !== null && !isPostdated(own, clock.wallMs())
  return !isCounted && (await isClockConfirmed()) && (await renew(context, own))
}

function isPostdated({ invite, certificate }: Membership, nowMs: number): boolean {
  return certificate.issuedMs > Math.max(nowMs, invite.issuedMs) + maxClockSkewMs
}

async function renew(context: DaemonContext, own: Membership): Promise<boolean> {
  const { clock, disk, random, log, home, config, identity } = context
  const { certificate } = own
  const file = await configuredInvite(disk, home, config)
  if (file === null || !equal(file.invite.invite, certificate.invite)) return false
  const nowMs = clock.wallMs()
  const isMisdated = isPostdated(own, nowMs)
  const slot = isMisdated ? certificate.slot : replacementSlot(context, own)
  if (slot === null) return false
  checkInvite(file, { slot, nowMs })
  // The earlier date keeps the node's right to report on releases published since.
  const claim = { pair: identity.pair, slot, nowMs: Math.min(nowMs, certificate.issuedMs) }
  const membership = claimSlot(file, random, claim)
  await keyWrites.run(async () => {
    await openSlotKeys(disk, join(home, 'daemon', 'keys'), membership, file)
    await disk.writeDurable(keyPath(home, 'membership'), fromText(`${toZ32(membership)}\n`))
    await saveKeyBackup(disk, home)
  })
  const why = isMisdated
    ? 'its certificate was dated in the future'
    : `slot ${certificate.slot} is claimed by another node or revoked`
  log('membership-renewed', { slot, text: `the node now uses slot ${slot}: ${why}` })
  return true
}

/** A random free slot if this node drew a contested one, or one that had been revoked before. */
function replacementSlot(
  { pool, random, config, authority }: DaemonContext,
  { invite, certificate }: Membership
): number | null {
  const { trustState } = authority
  const revokedMs = revokedAtMs(trustState, certificate)
  if (config.slot !== null) return null
  // A revocation that may be newer than the certificate may target this node, so it takes no other slot.
  if (revokedMs !== null && certificate.issuedMs <= revokedMs + maxClockSkewMs) return null
  const members = pool.sets().find(({ ref }) => ref.type === 0)?.members ?? []
  const claims = members
    .map(({ wire }) => decodeMembership(wire).certificate)
    .filter((claim) => equal(claim.invite, invite.invite) && !equal(claim.node, certificate.node))
  const taken = new Set(claims.map(({ slot }) => slot))
  if (revokedMs === null && !taken.has(certificate.slot)) return null
  const free = Array.from({ length: invite.slots }, (_, slot) => slot).filter(
    (slot) => !taken.has(slot) && revokedAtMs(trustState, { ...certificate, slot }) === null
  )
  return free[Math.floor(random.next() * free.length)] ?? null
}
