import { equal } from '../../core/base/bytes.ts'
import { feedKey } from '../../net/feed/core-manager.ts'
import { normaliseEntries } from '../../core/records/authority/signature-entries.ts'
import { encodeStatement, type Entry } from '../../core/records/authority/statement.ts'
import type { PublisherContext } from '../context.ts'
import { feedPairs } from '../keys/key-store.ts'
import type { Draft } from '../drafts/request.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import type { OperationOptions } from '../operation.ts'
import { requireAuthority } from '../trust-store.ts'
import { withPeer } from './peer-session.ts'

/** Appends a statement to the local feeds, even without a quorum. */
export async function appendAnswer(
  context: OperationOptions,
  publisher: PublisherContext,
  draft: Draft,
  entries: readonly Entry[]
): Promise<number> {
  const authority = await requireAuthority(publisher)
  const bytes = encodeStatement({ ...draft.statement, entries: normaliseEntries(entries) })
  return await withPeer(context, { publisher, authority, network: null }, async (peer) => {
    await authority.intake(bytes, 'sign')
    return await peer.append(bytes, 0)
  })
}

/** Whether this machine writes one of the feeds that the trust lists. */
export async function ownsFeed(
  publisher: PublisherContext,
  { trust }: TrustState
): Promise<boolean> {
  const pairs = await feedPairs(publisher)
  for (const { secret } of pairs) wipe(secret)
  const feeds = trust?.body.feeds ?? []
  return pairs.some(({ key }) => feeds.some((feed) => equal(feed, feedKey(key))))
}
