/** Connects a command's home as its flags say, syncs it, and lets the command ask the fleet. */
import { errorMessage } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { withObserver, type Observation } from '../../publisher/fleet/with-observer.ts'
import { readLastNetwork } from '../../publisher/home/last-network.ts'
import type { SyncResult } from '../../publisher/network/sync-need.ts'
import type { PublisherNetworkOptions } from '../../publisher/network/publisher-peer.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'
import { chooseReach, warnOffline, type ViewRequest } from './sync-request.ts'
import { readNetworkOptions } from './network-options.ts'

/** How long a command that also works offline looks for a peer. */
const knownPeersMs = 5 * SECOND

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
  const isBrief = reach === 'known' && request.isPatient !== true
  const timeoutMs = context.timeoutMs ?? (isBrief ? knownPeersMs : null)
  let isConnected = false
  // `--timeout` limits the search for a peer. One that has answered gets the usual time.
  const operation = { ...context, timeoutMs: null }
  const run = (network: PublisherNetworkOptions | null): Promise<T> =>
    withObserver(operation, { ...home, network }, async (observation) => {
      isConnected = true
      if (network === null) await warnOffline(context, home, request)
      const result = network === null ? 'offline' : await observation.syncHome(request, timeoutMs)
      const askFleet = async (): Promise<void> => {
        if (result === 'synced') await observation.sync('rollouts')
        context.signal.throwIfAborted()
      }
      if (request.needsFleet === true) await askFleet()
      return await work({ ...observation, result, askFleet })
    })
  if (reach === 'none') return await run(null)
  try {
    const last = reach === 'known' ? await readLastNetwork(home.publisher) : null
    const network = await readNetworkOptions(context, home.publisher, last)
    return await run({ ...network, syncsDeparted: request.syncsDeparted === true })
  } catch (error) {
    // A command that was not asked to connect must not fail because it cannot.
    if (isConnected || reach === 'asked' || context.signal.aborted) throw error
    context.out.detail(`cannot connect: ${errorMessage(error)}`)
    return await run(null)
  }
}
