import { join } from 'node:path'
import { equal, fromText } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock, Disk, Random } from '../../core/base/ports.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { JournalFile } from '../../host/deploy/home/journal-file.ts'
import { takeLock } from '../../host/deploy/home/lock.ts'
import { JournalRepair } from '../../host/deploy/repair/journal-repair.ts'
import { rolloutNote } from '../node/journal-notes.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { openKeyPair } from '../../net/replica/identity.ts'
import { readHomeNetwork } from '../../net/offline/read-trust-state.ts'
import { checkInvite, claimSlot } from '../../core/trust/invites.ts'
import { deriveSlotKeys } from '../../core/trust/private/key-tree.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { keyPath, readMembership, saveKeyBackup } from './key-backup.ts'
import { configuredInvite } from './open-identity.ts'
import { writeSlotKeys } from '../../net/replica/slot-keys.ts'

interface Ports {
  readonly clock: Clock
  readonly disk: Disk
  readonly random: Random
}

interface ResetOptions {
  readonly home: string
  readonly config: Pick<NodeConfig, 'invite' | 'slot'>
  /** `image` leaves no identity, so that each copy creates its own. */
  readonly mode: 'new-key' | 'keep-key' | 'image'
  /** Default: the configured one. */
  readonly invite: InviteFile | null
  readonly slot: number | null
  readonly dryRun: boolean
}

interface Claim {
  readonly invite: InviteFile
  readonly slot: number
}

/**
 * Replaces or removes a node's identity, and returns its new slot. Only `keep-key` works on a running
 * node. A refusal changes nothing.
 */
export async function resetIdentity(ports: Ports, options: ResetOptions): Promise<number | null> {
  const { home, mode } = options
  if ((await ports.disk.stat(home)) === null) {
    throw new OtaError('USAGE', `there is no home at ${home}`, { hint: 'pass --home DIR' })
  }
  const lock = await takeLock(join(home, 'lock')).catch((cause: unknown) => {
    if (!isOtaError(cause, 'LOCKED')) throw cause
    if (mode === 'keep-key') return null
    throw new OtaError('LOCKED', 'the node is running', {
      hint: 'stop its service first, or run: ota-node quit',
      cause
    })
  })
  try {
    if (mode === 'image') await checkImage(ports, options)
    const claim = mode === 'image' ? null : await chooseClaim(ports, options)
    if (!options.dryRun) {
      if (mode !== 'keep-key')
        for (const folder of [join(home, 'self'), home]) await forget(ports, folder)
      if (mode !== 'image') await enrol(ports, home, claim)
    }
    return claim?.slot ?? null
  } finally {
    lock?.close()
  }
}

async function checkImage({ disk }: Ports, { home, config }: ResetOptions): Promise<void> {
  if (config.slot !== null) {
    throw new OtaError('CONFIG_INVALID', `every copy would claim slot ${config.slot}`, {
      hint: 'remove "slot" from the configuration of the image'
    })
  }
  if (config.invite === null || (await configuredInvite(disk, home, config)) !== null) return
  throw new OtaError('CONFIG_INVALID', `the invite ${config.invite} cannot be read`, {
    hint: 'put it back: each copy needs it for its first start'
  })
}

async function chooseClaim(
  { clock, disk, random }: Ports,
  options: ResetOptions
): Promise<Claim | null> {
  const { home, config, slot, mode } = options
  const invite = options.invite ?? (await configuredInvite(disk, home, config))
  if (invite === null) {
    const isMember = (await disk.stat(keyPath(home, 'membership'))) !== null
    if (!isMember && config.invite === null && slot === null && mode === 'new-key') return null
    throw new OtaError('USAGE', 'claiming a slot needs the invite file', {
      hint: 'pass --invite FILE'
    })
  }
  checkInvite(invite, { slot, nowMs: clock.wallMs() })
  const { network, slots } = invite.invite
  if (!equal((await readHomeNetwork(disk, home)) ?? network, network)) {
    throw new OtaError('WRONG_NETWORK', 'the invite is for another network than this home')
  }
  const own = await readMembership(disk, home)
  const old = own?.certificate
  const oldSlot = old !== undefined && equal(old.invite, invite.invite.invite) ? old.slot : null
  const hint =
    slots === 1
      ? 'pass another invite: --invite FILE'
      : `pass --slot N, with a number from 0 to ${slots - 1} that no node has used`
  // Nodes that replace an invite cannot collide if each keeps its number.
  if (slot === null && own !== null && oldSlot === null) {
    const isAlike = own.invite.slots === slots
    const same = slots === 1 ? 0 : config.slot !== null || isAlike ? own.certificate.slot : slots
    if (same < slots) return { invite, slot: same }
  }
  if (slot === null && config.slot !== null) {
    throw new OtaError('USAGE', 'this node was assigned its slot, so it needs a new one', { hint })
  }
  const others = Array.from({ length: slots }, (_, index) => index).filter(
    (index) => index !== oldSlot
  )
  const chosen = slot ?? others[Math.floor(random.next() * others.length)]
  if (chosen === undefined || (chosen === oldSlot && mode === 'new-key')) {
    throw new OtaError('USAGE', `slot ${oldSlot} belongs to the old key`, { hint })
  }
  return { invite, slot: chosen }
}

/** Removes the keys, and what the node remembers having reported with them. */
async function forget({ disk }: Ports, home: string): Promise<void> {
  if ((await disk.stat(join(home, 'journal'))) !== null) {
    await new JournalRepair(disk, noop, home).run()
    // The stored deadlines are relative to the time of the last line.
    const journal: JournalFile = await JournalFile.open(disk, home, () => journal.lastMs)
    if (journal.fault !== null) throw new OtaError(journal.fault, `cannot write to ${home}/journal`)
    const memory = rolloutNote.read(journal.notes)
    const runs = Object.entries(memory.runs).map(
      ([id, run]) => [id, { ...run, enrolments: [] }] as const
    )
    const fresh = { ...memory, runs: Object.fromEntries(runs), census: null, eraSignal: null }
    await journal.note(rolloutNote.key, rolloutNote.encode(fresh))
  }
  for (const name of ['keys', 'said']) await disk.remove(join(home, 'daemon', name))
}

async function enrol(
  { clock, disk, random }: Ports,
  home: string,
  claim: Claim | null
): Promise<void> {
  await disk.makeFolder(join(home, 'daemon', 'keys'), 0o700)
  const pair = await openKeyPair(disk, random, keyPath(home, 'node'))
  if (claim !== null) {
    const membership = claimSlot(claim.invite, random, {
      pair,
      slot: claim.slot,
      nowMs: clock.wallMs()
    })
    await writeSlotKeys(
      disk,
      join(home, 'daemon', 'keys'),
      deriveSlotKeys(claim.invite, claim.slot)
    )
    await disk.writeDurable(keyPath(home, 'membership'), fromText(`${toZ32(membership)}\n`))
  }
  await saveKeyBackup(disk, home)
}
