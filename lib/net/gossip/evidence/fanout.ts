import { SECOND } from '../../../core/base/units.ts'

/**
 * Broadcast parameters. In simulations of 10,000 to a million nodes (`npm run bench -- scale`), five
 * pushes and six announcements reach all but a few nodes in ten thousand. Anti-entropy covers the
 * rest.
 */
export const FANOUT = {
  /** Eager items are pushed to `eagerPush` peers and announced to `eagerHave` more. */
  eagerPush: 5,
  eagerHave: 6,
  /** Lazy items are only announced. */
  lazyHave: 8,
  /** Number of peers to which the author pushes an item. */
  ownPush: 8,
  /** Batching delay for announcements. */
  flushMs: SECOND,
  /** Batching delay for pushes. */
  gatherMs: 5,
  /** Delay between a reply and the request to the next peer. */
  askEveryMs: 25,
  /** How long an unanswered request delays the next one. */
  replyMs: SECOND / 2
} as const
