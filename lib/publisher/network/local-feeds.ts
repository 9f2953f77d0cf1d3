import { alloc, equal, type Bytes } from '../../core/base/bytes.ts'
import { feedKey } from '../../core/artifact/core-hasher.ts'
import { normaliseEntries } from '../../core/records/authority/signature-entries.ts'
import { encodeStatement, type Entry } from '../../core/records/authority/statement.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'
import { feedPairs } from '../keys/key-store.ts'
import type { Draft } from '../drafts/request.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import { requireAuthority } from '../trust-store.ts'
import { withPeer } from './peer-session.ts'
import { OtaError } from '../../core/base/errors.ts'
import { feedsMax } from '../../core/base/limits.ts'
import { keyPairFromSeed } from '../../core/trust/keys.ts'
import { toLine } from '../../core/trust/z32-file.ts'
import { toZ32 } from '../../core/trust/z32.ts'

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

/** The trust's feeds, with a new one in place of those that this machine writes. */
export async function replaceOwnFeeds(
  publisher: PublisherContext,
  feeds: readonly Bytes[],
  { dryRun }: { readonly dryRun: boolean }
): Promise<readonly Bytes[]> {
  const { disk, random, paths } = publisher
  const pairs = await feedPairs(publisher)
  const others = feeds.filter((feed) => !pairs.some(({ key }) => equal(feed, feedKey(key))))
  const seed = random.fill(alloc(32))
  const [pair, line] = [keyPairFromSeed(seed), toLine(seed)]
  const feed = feedKey(pair.key)
  try {
    if (others.length >= feedsMax) {
      throw new OtaError('OVER_LIMIT', `the trust lists ${feedsMax} feeds of other machines`, {
        hint: 'name those to keep with --feed'
      })
    }
    if (dryRun) return [...others, feed]
    await disk.makeFolder(paths.feeds, 0o700)
    await disk.create(`${paths.feeds}/${toZ32(feed)}.feed`, line, 0o600)
    return [...others, feed]
  } finally {
    for (const bytes of [seed, line, ...[pair, ...pairs].map(({ secret }) => secret)]) wipe(bytes)
  }
}
