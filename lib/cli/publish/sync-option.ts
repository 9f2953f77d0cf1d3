import type { Authority } from '../../core/authority/authority.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { isUnsynced, recoverRestoredHome } from '../../publisher/restored-home.ts'
import type { CommandContext } from '../shared/program.ts'

/**
 * Syncs if network options were given, or if a new or restored home has saved ones. Otherwise stays
 * offline, as an air-gapped signer must.
 */
export async function syncIfConfigured(
  context: CommandContext,
  publisher: PublisherContext,
  authority: Authority
): Promise<void> {
  const { flags, out } = context
  await recoverRestoredHome(publisher)
  const isGiven = ['peers', 'bootstrap', 'port', 'config'].some((name) => flags.has(name))
  if (!isGiven && !(await isUnsynced(publisher, 'statements'))) return
  const { settingsPath } = await import('../../publisher/network/settings.ts')
  if (isGiven || (await publisher.disk.stat(settingsPath(publisher))) !== null) {
    const { readNetworkOptions } = await import('./network-options.ts')
    const { syncHome } = await import('../../publisher/network/sync.ts')
    const network = await readNetworkOptions(context, publisher)
    if (await syncHome(context, publisher, { authority, network })) return
    out.warn('no peer answered, so this home may not know the newest release')
  } else {
    out.warn(
      'this home is new or restored and may lack releases: add --peers or --bootstrap to sync'
    )
  }
}
