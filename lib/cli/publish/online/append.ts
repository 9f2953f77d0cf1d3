import { equal } from '../../../base/bytes.ts'
import { feedKey } from '../../../feed/cores.ts'
import { normaliseEntries } from '../../../records/authority/entries.ts'
import { encodeStatement, type Entry } from '../../../records/authority/statement.ts'
import type { Desk } from '../../../publish/desk.ts'
import { feedPairs } from '../../../publish/papers/keyfile.ts'
import type { Draft } from '../../../publish/papers/request.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import { wipe } from '../../../trust/secretbox.ts'
import type { OperationOptions } from '../../../publish/operation.ts'
import { needAuthority } from '../belief.ts'
import { atStation } from './at-station.ts'

/** Appends a statement, short of its quorum or not, to the feeds this machine writes. */
export async function appendAnswer(
  context: OperationOptions,
  desk: Desk,
  draft: Draft,
  entries: readonly Entry[]
): Promise<number> {
  const authority = await needAuthority(desk)
  const { network, type, body } = draft.statement
  const bytes = encodeStatement({ network, type, body, entries: normaliseEntries(entries) })
  return await atStation(context, { desk, authority, network: null }, async (station) => {
    await authority.intake(bytes, 'sign')
    return await station.append(bytes, 0)
  })
}

/** Whether this machine writes one of the feeds that the trust lists. */
export async function ownsFeed(desk: Desk, { trust }: Believed): Promise<boolean> {
  const pairs = await feedPairs(desk)
  for (const { secret } of pairs) wipe(secret)
  const feeds = trust?.body.feeds ?? []
  return pairs.some(({ key }) => feeds.some((feed) => equal(feed, feedKey(key))))
}
