import type { CommandContext } from '../shared/program.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import type { PublisherNetworkOptions } from '../../publisher/network/publisher-peer.ts'
import type { LastNetwork } from '../../publisher/home/last-network.ts'
import { readReachedPeers } from '../../publisher/network/home-address.ts'
import { readSeederRecord } from '../../publisher/network/seeder-record.ts'
import {
  advertisedAddress,
  resolveSettings,
  saveSettings,
  settingsPath,
  toNetworkOptions,
  type SwarmConfig
} from '../../publisher/network/settings.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'

/** Reads network options from flags, `--config`, the home and `last`. Defaults to the public DHT. */
export async function readNetworkOptions(
  context: CommandContext,
  publisher: PublisherContext,
  last: LastNetwork | null = null
): Promise<PublisherNetworkOptions> {
  const seeder = await readSeederRecord(publisher)
  const given = await resolveSettings(publisher, readSwarmFlags(context), context.config, seeder)
  const settings = {
    ...given,
    bootstrap: given.bootstrap ?? last?.bootstrap,
    host: given.host ?? last?.host ?? undefined
  }
  // A command that is told where to connect goes nowhere else.
  const dialsKnownNodes = !['peers', 'bootstrap', 'config'].some((name) => context.flags.has(name))
  const peers = settings.peers ?? (dialsKnownNodes ? await readReachedPeers(publisher) : [])
  const invite = context.flags.isGiven('invite') ? context.flags.text('invite') : null
  return { ...(await toNetworkOptions(publisher, { ...settings, peers }, invite)), dialsKnownNodes }
}

/** Adds the network options to a home. */
export async function online(context: CommandContext, home: PublisherHome) {
  return { ...home, network: await readNetworkOptions(context, home.publisher) }
}

/** Like `online`, but `--alone` stays offline. */
export async function onlineUnlessAlone(context: CommandContext, home: PublisherHome) {
  return context.flags.has('alone') ? { ...home, network: null } : await online(context, home)
}

/** Adds `--peers` and `--bootstrap` to the home's saved settings. */
export async function savePeerFlags(
  context: CommandContext,
  publisher: PublisherContext
): Promise<void> {
  const { peers, bootstrap } = readSwarmFlags(context)
  if (peers === undefined && bootstrap === undefined) return
  const settings = await resolveSettings(publisher, { peers, bootstrap }, null)
  advertisedAddress(settings)
  await saveSettings(publisher, settings)
  context.out.note(`saved the network settings in ${settingsPath(publisher)}`)
}

export function readSwarmFlags({ flags }: CommandContext): SwarmConfig {
  const peers = flags.commaList('peers')
  return {
    peers: peers.length > 0 ? peers : undefined,
    bootstrap: flags.text('bootstrap') ?? undefined,
    host: flags.text('host') ?? undefined,
    port: flags.count('port', 1, 65_535) ?? undefined
  }
}

/** Reads the address flags of `init` and `invite`. */
export function readAddressFlags(context: CommandContext): SwarmConfig {
  return { ...readSwarmFlags(context), advertise: context.flags.text('advertise') ?? undefined }
}
