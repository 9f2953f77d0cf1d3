/** Opens the home of a command, and brings it up to date. */
import { attempt, isOtaError } from '../../core/base/errors.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import { currentTrust } from '../../publisher/drafts/control.ts'
import type { NodeRow } from '../../publisher/fleet/types.ts'
import type { OlderNodesCheck } from '../../publisher/fleet/node-versions.ts'
import type { SyncResult } from '../../publisher/network/sync-need.ts'
import { requireAuthority, type PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'
import { createPublisherContext } from './io.ts'
import type { SyncedView } from './synced-view.ts'
import { chooseReach, warnOffline, type ViewRequest } from './sync-request.ts'

export interface SyncedHome extends PublisherHome {
  readonly sync: SyncResult
  /** Set if the nodes were asked. */
  readonly hasOlderNodes?: OlderNodesCheck
  readonly nodes?: readonly NodeRow[]
  readonly statuses?: readonly KnownStatus[]
  readonly pool?: PoolView
}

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

/** @param ask Asks the fleet further questions, if it was synced, before the connection closes. */
export async function syncOpenHome(
  context: CommandContext,
  home: PublisherHome,
  request: ViewRequest,
  ask?: (view: SyncedView) => Promise<void>
): Promise<SyncedHome> {
  if ((await chooseReach(context, home, request)) === 'none') {
    await warnOffline(context, home, request)
    return { ...home, sync: 'offline' }
  }
  // Imported lazily because it loads the network stack.
  const { withSyncedView } = await import('./synced-view.ts')
  return await withSyncedView(context, home, request, async (view) => {
    const { result: sync, observer, peer } = view
    if (sync !== 'synced' || request.needsFleet !== true) return { ...home, sync }
    await ask?.(view)
    const { olderNodesCheck } = await import('../../publisher/fleet/node-versions.ts')
    const statuses = peer.gossip?.names.list() ?? []
    const hasOlderNodes = olderNodesCheck(observer.nodes.read(), statuses)
    return {
      ...home,
      sync,
      hasOlderNodes,
      nodes: observer.nodes.read().nodes,
      statuses,
      pool: peer.pool
    }
  })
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
