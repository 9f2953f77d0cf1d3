/** Finds invite files on this machine, with which a revoked node could join again. */
import { resolve } from 'node:path'
import { equal } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeText } from '../../core/base/user-text.ts'
import { decodeMembership, type Invite } from '../../core/records/authority/membership.ts'
import { decodeInviteFile } from '../../core/records/signer-exchange.ts'
import { isInviteOf, revokedSlotsOf } from '../../core/trust/revocations.ts'
import { tryDecodeZ32 } from '../../core/trust/z32.ts'
import type { DaemonContext } from '../context/context.ts'
import { orNull } from '../../core/base/errors.ts'

/** cloud-init keeps it after the first boot. */
const userData = '/var/lib/cloud/instance/user-data.txt'
const fileBytesMax = 1024 * 1024

type Context = Pick<DaemonContext, 'home'> & {
  readonly disk: Pick<Disk, 'read' | 'stat'>
  readonly config: Pick<DaemonContext['config'], 'invite'>
  readonly identity: Pick<DaemonContext['identity'], 'membership'>
  readonly authority: Pick<DaemonContext['authority'], 'trustState'>
}

/** An invite whose only slot is this node's grants nothing more, and is left out. */
export async function findInviteCopies(context: Context): Promise<readonly string[]> {
  const { disk, home, config, identity } = context
  if (identity.membership === null) return []
  const own = decodeMembership(identity.membership).certificate
  const { trustState } = context.authority
  const isUsable = (invite: Invite): boolean =>
    equal(invite.network, own.network) &&
    (invite.slots > 1 || !equal(invite.invite, own.invite)) &&
    (trustState.trust === null || isInviteOf(trustState.trust.body, invite)) &&
    revokedSlotsOf(trustState, invite.invite) !== null
  const found: string[] = []
  for (const path of config.invite === null ? [userData] : [resolve(home, config.invite), userData])
    if ((await invitesIn(disk, path)).some(isUsable)) found.push(path)
  return found
}

async function invitesIn(disk: Context['disk'], path: string): Promise<readonly Invite[]> {
  const bytes = await orNull(() => readFile(disk, path))
  const text = bytes === null ? '' : decodeText(bytes)
  const texts = tryDecodeZ32(text) === null ? (text.match(/[a-z0-9]{200,}/g) ?? []) : [text]
  return texts.flatMap((candidate) => {
    const file = tryDecodeZ32(candidate)
    return (file && orNull(() => decodeInviteFile(file).invite)) ?? []
  })
}

/** Reading a pipe would block. */
async function readFile(disk: Context['disk'], path: string): Promise<Uint8Array | null> {
  const type = /^\/(?:dev\/(?:fd\/|stdin$)|proc\/)/.test(path)
    ? null
    : (await disk.stat(path))?.type
  return type === 'file' || type === 'link' ? await disk.read(path, fileBytesMax) : null
}
