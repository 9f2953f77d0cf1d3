/** Opens the home of a command, and decides whether the command asks peers first. */
import { attempt, isOtaError } from '../../core/base/errors.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { currentTrust } from '../../publisher/drafts/control.ts'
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
  /** Whether it waits as long for a peer as if `isOnline` were set. */
  readonly isPatient?: boolean
  /** Set if `--alone` has another meaning, and so does not prevent a sync. */
  readonly ignoresAlone?: boolean
  /** Set if `--peers` and the like have another meaning, and so do not ask for a sync. */
  readonly ignoresFlags?: boolean
}

export interface ViewRequest extends SyncRequest {
  /** Whether the command also decides from the reports and the status of nodes. */
  readonly needsFleet?: boolean
  /** Whether to fetch the memberships of nodes that have left too. */
  readonly syncsDeparted?: boolean
}

export interface SyncedHome extends PublisherHome {
  readonly sync: SyncResult
}

/** `asked`: the command or its flags need peers. `known`: the home has peers that it can try. */
type Reach = 'asked' | 'known' | 'none'

/** Does not sync. Throws `TRUST_GAP` if the home has joined no network. */
export async function openHome(context: CommandContext): Promise<PublisherHome> {
  const publisher = createPublisherContext(context)
  return { publisher, authority: await requireAuthority(publisher) }
}

/** Opens the home and brings it up to date, or else warns or refuses. */
export async function openSyncedHome(
  context: CommandContext,
  request: ViewRequest
): Promise<SyncedHome> {
  return await syncOpenHome(context, await openHome(context), request)
}

export async function syncOpenHome(
  context: CommandContext,
  home: PublisherHome,
  request: ViewRequest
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

/**
 * For a command that syncs later anyway, but first needs a key with a role. If `select` refuses, it
 * gets another try after a sync, since a newer trust may allow it.
 */
export async function selectWithSync<T>(
  context: CommandContext,
  home: PublisherHome,
  select: (trust: Trust) => Promise<T>
): Promise<T> {
  const known = home.authority.trustState.trust
  const first = known && (await attempt(() => select(known.body), 'BAD_KEY'))
  if (first !== null && !isOtaError(first)) return first
  await syncOpenHome(context, home, { subject: 'statements', isOnline: known === null })
  return await select(currentTrust(home.authority.trustState).body)
}

export async function chooseReach(
  { flags }: CommandContext,
  { publisher }: PublisherHome,
  { isOnline = false, ignoresAlone = false, ignoresFlags = false }: SyncRequest
): Promise<Reach> {
  await recoverRestoredHome(publisher)
  if (flags.isGiven('alone') && !ignoresAlone) return 'none'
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
  if (await isOnlySource(home)) return
  const hint = flags.isGiven('alone') || ignoresFlags ? '' : '; to sync, add --peers or --bootstrap'
  out.warn(describeMissed('offline', need) + hint)
}
