import { equal } from '../../../base/bytes.ts'
import { feedKey } from '../../../feed/cores.ts'
import { normaliseEntries } from '../../../records/authority/entries.ts'
import { encodeStatement, type Entry } from '../../../records/authority/statement.ts'
import type { PublisherContext } from '../../../publish/desk.ts'
import { feedPairs } from '../../../publish/papers/keyfile.ts'
import type { Draft } from '../../../publish/papers/request.ts'
import type { TrustState } from '../../../trust/belief/believed.ts'
import { wipe } from '../../../trust/secretbox.ts'
import type { OperationOptions } from '../../../publish/operation.ts'
import { requireAuthority } from '../belief.ts'
import { withPeer } from './at-station.ts'

/** Appends a statement to the local feeds, even without a quorum. */
export async function appendAnswer(
  context: OperationOptions,
  publisher: PublisherContext,
  draft: Draft,
  entries: readonly Entry[]
): Promise<number> {
  const authority = await requireAuthority(publisher)
  const { network, type, body } = draft.statement
  const bytes = encodeStatement({ network, type, body, entries: normaliseEntries(entries) })
  return await withPeer(context, { desk: publisher, authority, network: null }, async (peer) => {
    await authority.intake(bytes, 'sign')
    return await peer.append(bytes, 0)
  })
}

/** Whether this machine writes one of the feeds that the trust lists. */
export async function ownsFeed(publisher: PublisherContext, { trust }: TrustState): Promise<boolean> {
  const pairs = await feedPairs(publisher)
  for (const { secret } of pairs) wipe(secret)
  const feeds = trust?.body.feeds ?? []
  return pairs.some(({ key }) => feeds.some((feed) => equal(feed, feedKey(key))))
}
