import { copy, fromHex, toHex, type Bytes } from '../base/bytes.ts'
import type { SetView } from './gossip-interface.ts'

/** Indexes a view's encoded records by hex id, for gossip requests. Cached per view. */
export function indexSetView(view: SetView): ReadonlyMap<string, Bytes> {
  const cached = indexes.get(view)
  if (cached !== undefined) return cached
  const index = new Map(view.members.map(({ id, wire }) => [toHex(id), wire]))
  indexes.set(view, index)
  return index
}

/**
 * The id of a stored record, as the same array in every view. Gossip recognises the ids that it has
 * hashed by identity, and would otherwise hash a whole set for each peer whenever one record changes.
 */
export function viewId(record: object, idHex: string): Bytes {
  const id = ids.get(record) ?? copy(fromHex(idHex))
  ids.set(record, id)
  return id
}

const ids = new WeakMap<object, Bytes>()
const indexes = new WeakMap<SetView, ReadonlyMap<string, Bytes>>()
