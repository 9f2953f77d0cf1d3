/** Opens the home of a command, and syncs it with peers if that is asked for or due. */
import { isUnsynced, recoverRestoredHome } from '../../publisher/home/restored-home.ts'
import type { CommandContext } from '../shared/program.ts'
import { requireAuthority, type PublisherHome } from '../../publisher/trust-store.ts'
import { createPublisherContext } from './io.ts'

/** Throws `TRUST_GAP` if the home has joined no network. */
export async function openHome(context: CommandContext): Promise<PublisherHome> {
  const publisher = createPublisherContext(context)
  return { publisher, authority: await requireAuthority(publisher) }
}

/**
 * Syncs if network options were given, or if a new or restored home has saved ones. Otherwise stays
 * offline, as an air-gapped signer must.
 */
export async function syncIfConfigured(
  context: CommandContext,
  home: PublisherHome
): Promise<void> {
  const { flags, out } = context
  const { publisher, authority } = home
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
