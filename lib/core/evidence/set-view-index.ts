import { copy, fromChars, fromHex, toHex, type Bytes } from '../base/bytes.ts'
import type { SetView } from './gossip-interface.ts'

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

/** Indexes a view's members by hex id, for gossip requests. Cached per view. */
export function indexSetView(view: SetView): ReadonlyMap<string, Member> {
  const cached = indexes.get(view)
  if (cached !== undefined) return cached
  const index = new Map<string, Member>()
  for (const member of view.members)
    index.set(member instanceof CompactMember ? member.record.idHex : toHex(member.id), member)
  indexes.set(view, index)
  return index
}

/**
 * A stored record as the same member in every view. Gossip recognises the ids that it has hashed by
 * identity, and would otherwise hash a whole set for each peer whenever one record changes.
 */
export function viewMember(record: CompactRecord): Member {
  const known = members.get(record)
  if (known !== undefined) return known
  const member = new CompactMember(record)
  members.set(record, member)
  return member
}

const members = new WeakMap<CompactRecord, Member>()
const indexes = new WeakMap<SetView, ReadonlyMap<string, Member>>()
