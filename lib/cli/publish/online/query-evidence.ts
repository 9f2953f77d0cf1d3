import type { Authority } from '../../../authority/authority.ts'
import type { Pool } from '../../../crowd/pool.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { Context } from '../../frame/program.ts'
import { atStation } from './at-station.ts'
import { networkOf } from './network.ts'
import { firstLook, keptEvidence, wholeLook } from './look.ts'

/**
 * Loads evidence, querying peers only if network options were given, so offline signers never wait.
 */
export async function evidenceOf(
  context: Context,
  publisher: Desk,
  authority: Authority
): Promise<Pool> {
  const { flags } = context
  const isOnline =
    flags.list('peers').length > 0 || flags.text('bootstrap') !== null || context.config !== null
  return isOnline
    ? await askPeers(context, publisher, authority)
    : await keptEvidence(publisher, authority)
}

/** Syncs evidence for at most `--timeout`. With `counted`, continues until that count is stable. */
export async function askPeers(
  context: Context,
  publisher: Desk,
  authority: Authority,
  counted: ((pool: Pool) => number) | null = null
): Promise<Pool> {
  const network = await networkOf(context, publisher)
  return await atStation(
    context,
    { desk: publisher, authority, network, feeds: false },
    async (peer) => {
      if (counted === null) await firstLook(context, publisher, peer)
      else await wholeLook(context, publisher, peer, counted)
      return peer.pool
    }
  )
}
