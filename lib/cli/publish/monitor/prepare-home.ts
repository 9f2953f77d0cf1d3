/**
 * The monitor is the systemd service that keeps the dashboard and its webhook running. This gives it a home
 * (state folder) of its own, which has no signing keys.
 */
import { join } from 'node:path'
import { OtaError, orNull } from '../../../core/base/errors.ts'
import {
  addressesOf,
  type InviteAddresses
} from '../../../core/records/authority/invite-addresses.ts'
import type { Join } from '../../../core/trust/join-string.ts'
import { joinOfInvite, readInvite } from '../../../core/trust/z32-file.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import { createHome } from '../../../host/sandbox/privileges/home-access.ts'
import { inviteDefaults } from '../../../net/replica/invite-addresses.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import {
  addressesForInvite,
  advertisedAddress,
  resolveSettings,
  saveSettings,
  toNetworkOptions,
  type SwarmConfig
} from '../../../publisher/network/settings.ts'
import { openContext } from '../../../publisher/open-context.ts'
import { openAuthority, readJoin, writeJoin } from '../../../publisher/trust-store.ts'
import type { CommandContext } from '../../shared/program.ts'
import { readSwarmFlags } from '../network-options.ts'

const monitorsFolder = '/var/lib/upswell-monitor'
const noAddresses: InviteAddresses = { peers: [], bootstrap: null }

export interface MonitorHome {
  /** The start of the network's id, so that a network has one monitor on a machine. */
  readonly name: string
  readonly path: string
  readonly publisher: PublisherContext
  readonly join: Join
  readonly settings: SwarmConfig
  readonly invite: string | null
}

/** Changes nothing. Flags take precedence over the monitor's earlier settings and the invite's. */
export async function planMonitorHome(context: CommandContext): Promise<MonitorHome> {
  const { flags, terminal } = context
  const invite = flags.isGiven('invite') ? flags.text('invite') : null
  const source = await findNetwork(openContext(context.home, terminal.env), invite)
  const name = toShortZ32(source.join.network)
  const path = join(monitorsFolder, name)
  const publisher = openContext(path, terminal.env)
  const isEnrolled = invite !== null || (await publisher.disk.stat(`${path}/member`)) !== null
  const own = isEnrolled ? null : await openAuthority(openContext(context.home, terminal.env))
  if (own?.trustState.trust?.body.access === 'members') {
    throw new OtaError(
      'USAGE',
      'the monitor holds no signing key, so this network would refuse it',
      {
        hint: 'pass the file with which nodes join: --invite FILE'
      }
    )
  }
  const given = await resolveSettings(publisher, readSwarmFlags(context), context.config)
  const { peers, bootstrap, host } = inviteDefaults(source.addresses ?? noAddresses)
  const settings = {
    peers: given.peers ?? (peers.length > 0 ? peers : undefined),
    bootstrap: given.bootstrap ?? (bootstrap === null ? undefined : bootstrap.join(',') || 'none'),
    host: given.host ?? (given.peers === undefined && host !== null ? host : undefined),
    port: given.port
  }
  advertisedAddress(settings)
  return { name, path, publisher, join: source.join, settings, invite }
}

/** Returns whether the monitor is a member. The invite's secret is used here and not stored. */
export async function prepareMonitorHome(home: MonitorHome): Promise<boolean> {
  await createHome(home.path)
  await writeJoin(home.publisher, home.join)
  const { identity } = await toNetworkOptions(home.publisher, home.settings, home.invite)
  await saveSettings(home.publisher, home.settings)
  return Boolean(identity?.membership)
}

/** From the invite, else from the caller's own home, else from the machine's only monitor. */
async function findNetwork(
  own: PublisherContext,
  invite: string | null
): Promise<{ readonly join: Join; readonly addresses: InviteAddresses | null }> {
  if (invite !== null) {
    const file = await readInvite(own.disk, invite)
    return { join: joinOfInvite(file), addresses: addressesOf(file.invite) }
  }
  const joined = await readJoin(own)
  if (joined !== null) {
    const addresses = await addressesForInvite(own, await resolveSettings(own, {}, null))
    return { join: joined, addresses: addresses ?? null }
  }
  const [only, ...others] = (await orNull(() => own.disk.list(monitorsFolder))) ?? []
  const isOnly = only !== undefined && others.length === 0
  const earlier = isOnly ? await readJoin(openContext(join(monitorsFolder, only), {})) : null
  if (earlier !== null) return { join: earlier, addresses: null }
  throw new OtaError('USAGE', 'the monitor needs a network to follow', {
    hint: 'pass the file with which nodes join: --invite FILE'
  })
}
