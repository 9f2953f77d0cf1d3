import { join as within, resolve } from 'node:path'
import { equal } from '../core/base/bytes.ts'
import { isOtaError, OtaError } from '../core/base/errors.ts'
import type { Disk } from '../core/base/ports.ts'
import type { InviteFile } from '../core/records/signer-exchange.ts'
import { checkInvite } from '../core/trust/invites.ts'
import { parseJoin, type Join } from '../core/trust/join-string.ts'
import type { NodeConfig } from '../host/config/schema.ts'
import { joinOfInvite, readInvite } from '../core/trust/read-invite.ts'
import { readHomeNetwork } from '../net/offline/read-trust-state.ts'

type NetworkSettings = Pick<NodeConfig, 'network' | 'invite' | 'slot'>

/** The network a home follows, and the invite it enrols with. */
export interface ResolvedNetwork {
  readonly join: Join
  readonly invite: InviteFile | null
}

/**
 * Determines the network from the configuration. Throws `CONFIG_INVALID` if there is none or the
 * invite is unusable, and `WRONG_NETWORK` if invite and join string disagree.
 */
export async function resolveNetwork(
  disk: Disk,
  home: string,
  { config, nowMs }: { readonly config: NetworkSettings; readonly nowMs: number }
): Promise<ResolvedNetwork> {
  const invite = await loadInvite(disk, home, { config, nowMs })
  const configured = config.network === null ? null : parseJoin(config.network)
  const join =
    configured ?? (invite === null ? await joinFromHome(disk, home, config) : joinOfInvite(invite))
  if (join === null) {
    throw new OtaError('CONFIG_INVALID', 'no network is configured', {
      hint: 'pass --network JOIN or --invite FILE, or run: ota-node setup INVITE'
    })
  }
  if (invite === null || equal(invite.invite.network, join.network)) return { join, invite }
  throw new OtaError('WRONG_NETWORK', 'the invite and the join string are for different networks', {
    hint: 'ask for an invite for this network'
  })
}

/** Returns null if no invite is configured, or if the secret file was deleted after enrolment. */
async function loadInvite(
  disk: Disk,
  home: string,
  { config, nowMs }: { readonly config: NetworkSettings; readonly nowMs: number }
): Promise<InviteFile | null> {
  if (config.invite === null) return null
  // A relative path in the configuration is resolved against the home.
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

/** Once the invite is deleted, the home's stored statements identify the network. */
async function joinFromHome(
  disk: Disk,
  home: string,
  { invite }: NetworkSettings
): Promise<Join | null> {
  const network = invite === null ? null : await readHomeNetwork(disk, home)
  return network === null ? null : { network, checkpoint: null }
}
