import type { Pool } from '../../core/evidence/pool.ts'
import type { CommandContext } from '../shared/program.ts'
import { withPeer } from '../../publisher/network/peer-session.ts'
import { loadStoredEvidence } from '../../publisher/home/stored-evidence.ts'
import { waitForInitialSync, syncUntilStable } from '../../publisher/network/evidence-sync.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import { online } from './network-options.ts'

/**
 * Loads evidence, querying peers only if network options were given, so offline signers never wait.
 */
export async function loadEvidence(context: CommandContext, home: PublisherHome): Promise<Pool> {
  const { flags } = context
  const isOnline =
    flags.list('peers').length > 0 || flags.text('bootstrap') !== null || context.config !== null
  if (isOnline) return await queryPeers(context, home)
  return await loadStoredEvidence(home.publisher, home.authority)
}

/** Syncs evidence for at most `--timeout`. With `counted`, continues until that count is stable. */
export async function queryPeers(
  context: CommandContext,
  home: PublisherHome,
  counted: ((pool: Pool) => number) | null = null
): Promise<Pool> {
  const { publisher } = home
  return await withPeer(
    context,
    { ...(await online(context, home)), feeds: false },
    async (peer) => {
      if (counted === null) await waitForInitialSync(context, publisher, peer)
      else await syncUntilStable(context, publisher, peer, counted)
      return peer.pool
    }
  )
}
