/** Connects a command's home as its flags say, syncs it, and lets the command ask the fleet. */
import { attempt, isOtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { withObserver, type Observation } from '../../publisher/fleet/with-observer.ts'
import { readLastNetwork } from '../../publisher/home/last-network.ts'
import type { SyncResult } from '../../publisher/home/sync-need.ts'
import type { PublisherNetworkOptions } from '../../publisher/network/publisher-peer.ts'
import { syncHome } from '../../publisher/network/sync-home.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'
import { chooseReach, warnOffline, type Reach, type SyncRequest } from './home.ts'
import { readNetworkOptions } from './network-options.ts'

/** How long a command that also works offline looks for a peer. */
const knownPeersMs = 5 * SECOND

export interface ViewRequest extends SyncRequest {
  /** Whether the command also decides from the reports and the status of nodes. */
  readonly needsFleet?: boolean
  /** Whether to fetch the memberships of nodes that have left too. */
  readonly syncsDeparted?: boolean
}

export interface SyncedView extends Observation {
  readonly result: SyncResult
  /** Waits for the reports and the status of nodes. Does nothing unless a peer has answered. */
  readonly askFleet: () => Promise<void>
}

/** Runs `work` while the connection is open. Offline, the view has what the home has stored. */
export async function withSyncedView<T>(
  context: CommandContext,
  home: PublisherHome,
  request: ViewRequest,
  work: (view: SyncedView) => Promise<T>
): Promise<T> {
  const reach = await chooseReach(context, home, request)
  const found = await findNetwork(context, home, reach)
  const network = found && { ...found, syncsDeparted: request.syncsDeparted === true }
  if (network === null) await warnOffline(context, home, request)
  const timeoutMs = context.timeoutMs ?? (reach === 'known' ? knownPeersMs : null)
  // `--timeout` limits the search for a peer. One that has answered gets the usual time.
  const operation = { ...context, timeoutMs: null }
  return await withObserver(operation, { ...home, network }, async (observation) => {
    const { peer } = observation
    const result =
      network === null
        ? 'offline'
        : await syncHome({ ...context, timeoutMs }, { ...home, peer }, request)
    const askFleet = async (): Promise<void> => {
      if (result === 'synced') await observation.sync('rollouts')
      context.signal.throwIfAborted()
    }
    if (request.needsFleet === true) await askFleet()
    return await work({ ...observation, result, askFleet })
  })
}

/** A command that was not asked to connect goes where the home last found peers, if it can. */
async function findNetwork(
  context: CommandContext,
  { publisher, authority }: PublisherHome,
  reach: Reach
): Promise<PublisherNetworkOptions | null> {
  if (reach === 'none') return null
  if (reach === 'asked') return await readNetworkOptions(context, publisher)
  const last = await readLastNetwork(publisher)
  const network = await attempt(() => readNetworkOptions(context, publisher, last))
  if (isOtaError(network)) return null
  const isForMembers = authority.trustState.trust?.body.access === 'members'
  return isForMembers && network.identity === null ? null : network
}
