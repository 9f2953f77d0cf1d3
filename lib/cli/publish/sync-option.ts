import type { Authority } from '../../authority/authority.ts'
import type { PublisherContext } from '../../publish/context.ts'
import { isUnsynced, recoverRestoredHome } from '../../publish/restored-home.ts'
import type { CommandContext } from '../shared/program.ts'

/** Syncs if network options were given. Otherwise stays offline, as an air-gapped signer must. */
export async function syncIfConfigured(
  context: CommandContext,
  publisher: PublisherContext,
  authority: Authority
): Promise<void> {
  const { flags, out } = context
  await recoverRestoredHome(publisher)
  if (['peers', 'bootstrap', 'port'].some((name) => flags.has(name)) || context.config !== null) {
    const { readNetworkOptions } = await import('./network-options.ts')
    const { syncHome } = await import('../../publish/network/sync.ts')
    const network = await readNetworkOptions(context, publisher)
    if (await syncHome(context, publisher, { authority, network })) return
    out.warn('no peer answered, so this home may not know the newest release')
  } else if (await isUnsynced(publisher, 'statements')) {
    out.warn(
      'this home is new or restored and may lack releases: add --peers or --bootstrap to sync'
    )
  }
}
