/**
 * Builds and indexes set views: snapshots of one set of signed records, which gossip compares with a peer's
 * to find the records that either lacks. A member here is one record of the set.
 */

import { copy, fromChars, fromHex, toHex, type Bytes, alloc } from '../base/bytes.ts'
import { memoize } from '../base/memoize.ts'
import type { SetView, SetRef } from './gossip-interface.ts'

type Member = SetView['members'][number]

/** A record in compact form. `chars` is its wire form, one character per byte. */
interface CompactRecord {
  readonly idHex: string
  readonly chars: string
}

/** A view is rebuilt at every change of its set, and few of its members are ever sent. */
class CompactMember implements Member {
  readonly id: Bytes
  readonly record: CompactRecord

  constructor(record: CompactRecord) {
    this.id = copy(fromHex(record.idHex))
    this.record = record
  }

  get wire(): Bytes {
    return fromChars(this.record.chars)
  }
}

/** `worstRank` is the rank of the last member if the set is full. */
export function setView(
  ref: SetRef,
  members: readonly Member[],
  worstRank = 2n ** 64n - 1n
): SetView {
  const kthRank = alloc(8)
  new DataView(kthRank.buffer).setBigUint64(0, worstRank, false)
  return { ref, count: members.length, kthRank, members }
}

/** Indexes a view's members by hex id, for gossip requests. */
export const indexSetView = memoize((view: SetView): ReadonlyMap<string, Member> => {
  const index = new Map<string, Member>()
  for (const member of view.members)
    index.set(member instanceof CompactMember ? member.record.idHex : toHex(member.id), member)
  return index
})

/**
 * A stored record as the same member in every view. Gossip recognises the ids that it has hashed by
 * identity, and would otherwise hash a whole set for each peer whenever one record changes.
 */
export const viewMember = memoize((record: CompactRecord): Member => new CompactMember(record))
