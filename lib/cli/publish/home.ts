/** Opens the home of a command, and decides whether the command asks peers first. */
import { hasMetPeers } from '../../publisher/home/last-network.ts'
import { isUnsynced, recoverRestoredHome } from '../../publisher/home/restored-home.ts'
import {
  describeMissed,
  isOnlySource,
  type SyncNeed,
  type SyncResult
} from '../../publisher/home/sync-need.ts'
import { requireAuthority, type PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'
import { createPublisherContext } from './io.ts'

export interface SyncRequest extends SyncNeed {
  /**
   * Whether the command needs peers in any case. Otherwise a home that has never met a peer stays
   * offline unless a flag says where to connect, as an air-gapped signer must.
   */
  readonly isOnline?: boolean
  /** Set if `--peers` and the like have another meaning, and so do not ask for a sync. */
  readonly ignoresFlags?: boolean
}

export interface SyncedHome extends PublisherHome {
  readonly sync: SyncResult
}

/** `asked`: the command or its flags need peers. `known`: the home has peers that it can try. */
export type Reach = 'asked' | 'known' | 'none'

/** Does not sync. Throws `TRUST_GAP` if the home has joined no network. */
export async function openHome(context: CommandContext): Promise<PublisherHome> {
  const publisher = createPublisherContext(context)
  return { publisher, authority: await requireAuthority(publisher) }
}

/** Opens the home and brings it up to date, or else warns or refuses. */
export async function openSyncedHome(
  context: CommandContext,
  request: SyncRequest
): Promise<SyncedHome> {
  return await syncOpenHome(context, await openHome(context), request)
}

export async function syncOpenHome(
  context: CommandContext,
  home: PublisherHome,
  request: SyncRequest
): Promise<SyncedHome> {
  if ((await chooseReach(context, home, request)) === 'none') {
    await warnOffline(context, home, request)
    return { ...home, sync: 'offline' }
  }
  // Imported lazily because it loads the network stack.
  const { withSyncedView } = await import('./synced-view.ts')
  return await withSyncedView(context, home, request, ({ result }) =>
    Promise.resolve({ ...home, sync: result })
  )
}

export async function chooseReach(
  { flags }: CommandContext,
  { publisher }: PublisherHome,
  { isOnline = false, ignoresFlags = false }: SyncRequest
): Promise<Reach> {
  await recoverRestoredHome(publisher)
  if (flags.isGiven('alone')) return 'none'
  const isNamed = ['peers', 'bootstrap', 'port', 'config'].some((name) => flags.isGiven(name))
  if (isOnline || (isNamed && !ignoresFlags)) return 'asked'
  const hasSettings = (await publisher.disk.stat(`${publisher.paths.home}/swarm.toml`)) !== null
  if (hasSettings && (await isUnsynced(publisher, 'statements'))) return 'asked'
  return (await hasMetPeers(publisher)) ? 'known' : 'none'
}

export async function warnOffline(
  { flags, out }: CommandContext,
  home: PublisherHome,
  { ignoresFlags = false, ...need }: SyncRequest
): Promise<void> {
  const missed = describeMissed('offline', need)
  if (flags.isGiven('alone')) out.warn(missed)
  else if (!(await isOnlySource(home)))
    out.warn(ignoresFlags ? missed : `${missed}; to sync, add --peers or --bootstrap`)
}
