import { join as within, resolve } from 'node:path'
import { equal } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import type { InviteFile } from '../../records/people.ts'
import { checkInvite } from '../../trust/invites.ts'
import { parseJoin, type Join } from '../../trust/join.ts'
import type { NodeConfig } from './config/schema.ts'
import { joinOfInvite, readInvite } from './invite.ts'
import { networkOf } from './offline/belief.ts'

type Asked = Pick<NodeConfig, 'network' | 'invite' | 'slot'>

/** Which network a home follows, and by what it takes its slot there. */
export interface Told {
  readonly join: Join
  readonly invite: InviteFile | null
}

/**
 * Reads what a configuration says of its network. `CONFIG_INVALID` for none, or for an invite that
 * no restart makes better; `WRONG_NETWORK` for one of another network.
 */
export async function readTold(
  disk: Disk,
  home: string,
  { config, nowMs }: { readonly config: Asked; readonly nowMs: number }
): Promise<Told> {
  const invite = await inviteOf(disk, home, { config, nowMs })
  const told = config.network === null ? null : parseJoin(config.network)
  const join = told ?? (invite === null ? await heldBy(disk, home, config) : joinOfInvite(invite))
  if (join === null) {
    throw new OtaError('CONFIG_INVALID', 'no network is named', {
      hint: 'give --network JOIN or --invite FILE, or run: ota-node join JOIN'
    })
  }
  if (invite === null || equal(invite.invite.network, join.network)) return { join, invite }
  throw new OtaError('WRONG_NETWORK', `the invite is of another network than the join string`, {
    hint: 'ask who invites for this network for an invite'
  })
}

/** Null without one, and where it was used: an invite is a secret, and whoever is in deletes it. */
async function inviteOf(
  disk: Disk,
  home: string,
  { config, nowMs }: { readonly config: Asked; readonly nowMs: number }
): Promise<InviteFile | null> {
  if (config.invite === null) return null
  // In a file the path is the operator's; a relative one starts at the home.
  const path = resolve(home, config.invite)
  const isMember = (await disk.stat(within(home, 'daemon', 'keys', 'membership'))) !== null
  if (isMember && (await disk.stat(path)) === null) return null
  try {
    const invite = await readInvite(disk, path)
    if (!isMember) checkInvite(invite, { slot: config.slot, nowMs })
    return invite
  } catch (error) {
    if (!isOtaError(error) || error.code === 'USAGE') throw error
    const hint = error.hint ?? 'ask for the file again: ota-publish invite'
    throw new OtaError('CONFIG_INVALID', error.message, { hint, cause: error })
  }
}

/** For who was let in by an invite that is gone: the network of the statements that are here. */
async function heldBy(disk: Disk, home: string, { invite }: Asked): Promise<Join | null> {
  const network = invite === null ? null : await networkOf(disk, home)
  return network === null ? null : { network, checkpoint: null }
}
