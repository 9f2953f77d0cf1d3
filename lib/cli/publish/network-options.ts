import type { CommandContext } from '../shared/program.ts'
import type { PublisherContext } from '../../publish/context.ts'
import type { PublisherNetworkOptions } from '../../publish/network/publisher-peer.ts'
import { readSeederRecord } from '../../publish/network/seeder-record.ts'
import {
  resolveSettings,
  toNetworkOptions,
  type SwarmConfig
} from '../../publish/network/settings.ts'

/** Reads network options from flags, `--config` and the home. Defaults to the public DHT. */
export async function readNetworkOptions(
  context: CommandContext,
  publisher: PublisherContext
): Promise<PublisherNetworkOptions> {
  const seeder = await readSeederRecord(publisher)
  const settings = await resolveSettings(publisher, readSwarmFlags(context), context.config, seeder)
  return await toNetworkOptions(publisher, settings, context.flags.text('invite'))
}

function readSwarmFlags({ flags }: CommandContext): SwarmConfig {
  const peers = flags.list('peers').flatMap((list) => list.split(','))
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
