import type { Authority } from '../../core/authority/authority.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import type { CommandContext } from '../shared/program.ts'
import { withPeer } from '../../publisher/network/with-peer.ts'
import { readNetworkOptions } from './network-options.ts'
import { loadStoredEvidence } from '../../publisher/stored-evidence.ts'
import { waitForInitialSync, syncUntilStable } from '../../publisher/network/evidence-sync.ts'

/**
 * Loads evidence, querying peers only if network options were given, so offline signers never wait.
 */
export async function loadEvidence(
  context: CommandContext,
  publisher: PublisherContext,
  authority: Authority
): Promise<Pool> {
  const { flags } = context
  const isOnline =
    flags.list('peers').length > 0 || flags.text('bootstrap') !== null || context.config !== null
  return isOnline
    ? await queryPeers(context, publisher, authority)
    : await loadStoredEvidence(publisher, authority)
}

/** Syncs evidence for at most `--timeout`. With `counted`, continues until that count is stable. */
export async function queryPeers(
  context: CommandContext,
  publisher: PublisherContext,
  authority: Authority,
  counted: ((pool: Pool) => number) | null = null
): Promise<Pool> {
  const network = await readNetworkOptions(context, publisher)
  return await withPeer(context, { publisher, authority, network, feeds: false }, async (peer) => {
    if (counted === null) await waitForInitialSync(context, publisher, peer)
    else await syncUntilStable(context, publisher, peer, counted)
    return peer.pool
  })
}
