/**
 * Gives a command an up-to-date view of the network: connects the publisher as the flags say, and syncs its
 * statements with peers. Also finds the release that a command names, waiting for peers to supply it.
 */

import { equal } from '../../core/base/bytes.ts'
import { errorMessage, orNull, OtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { withObserver, type Observation } from '../../publisher/fleet/with-observer.ts'
import { readLastNetwork } from '../../publisher/home/last-network.ts'
import { labelledReleases, resolveReleaseArgument } from '../../publisher/home/release-argument.ts'
import { syncUntil } from '../../publisher/network/peer-session.ts'
import type { PublisherNetworkOptions } from '../../publisher/network/publisher-peer.ts'
import type { SyncResult } from '../../publisher/network/sync-need.ts'
import { findNamedRelease } from '../../publisher/release/find-named.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'
import { readNetworkOptions } from './network-options.ts'
import { chooseReach, warnOffline, type ViewRequest } from './sync-request.ts'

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

/** How long to wait for a release that the first peers to answer lack too. */
const FIND_MS = 10 * SECOND

/**
 * Syncs, and resolves the release that a command names. Throws `USAGE` if it is unknown, and
 * `THRESHOLD_NOT_MET` without a quorum, since nodes ignore evidence about such releases.
 */
export async function findAdmittedRelease(
  context: CommandContext,
  home: PublisherHome
): Promise<{ readonly release: KnownRelease; readonly pool: Pool }> {
  const { publisher, authority } = home
  const [arg = ''] = context.args
  const isDone = () =>
    labelledReleases(authority.trustState, arg).length > 0 ||
    orNull(() => resolveReleaseArgument(authority.trustState, arg), 'USAGE') !== null
  const request = { subject: 'releases', isOnline: !context.dryRun || !isDone() } as const
  const { release, pool } = await withSyncedView(context, home, request, async (view) => {
    const withinMs = Math.min(context.timeoutMs ?? FIND_MS, FIND_MS)
    const lookup = { what: 'looking up the release', withinMs, isDone }
    if (view.result === 'synced') await syncUntil(context, { publisher, peer: view.peer }, lookup)
    return { release: await findNamedRelease(context, home, view, arg), pool: view.peer.pool }
  })
  if (authority.trustState.releases.some(({ id }) => equal(id, release.id)))
    return { release, pool }
  throw new OtaError(
    'THRESHOLD_NOT_MET',
    `release ${toShortZ32(release.id)} has no quorum here, so no node runs it`,
    { hint: 'see: ota-publish log' }
  )
}
