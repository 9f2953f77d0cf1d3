import { isOtaError } from '../../../core/base/errors.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import { ownsFeed } from '../../../publisher/network/local-feeds.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import type { CommandContext } from '../../shared/program.ts'
import { openReaderKey } from '../open-reader.ts'

/**
 * Opens the key early in a home that a private network would not recognise otherwise, as in CI.
 * Such a home is not sent invites with labels, and would leave their nodes out of the plan.
 */
export async function proveSigner(context: CommandContext, session: PeerSession): Promise<void> {
  const { publisher, authority, network, peer } = session
  const trust = authority.trustState.trust?.body
  if (network === null || trust === undefined || !isPrivate(trust)) return
  if (network.identity !== null || (await ownsFeed(publisher, authority.trustState))) return
  try {
    peer.proveReader(await openReaderKey(context, publisher, trust))
  } catch (error) {
    if (!isOtaError(error, 'NO_KEY') && !isOtaError(error, 'USAGE')) throw error
    context.out.warn(`node names and invites with labels stay hidden: ${error.message}`)
  }
}
