import { toHex, type Bytes } from '../base/bytes.ts'
import type { SetView } from './gossip-interface.ts'

/** Indexes a view's encoded records by hex id, for gossip requests. Cached per view. */
export function indexSetView(view: SetView): ReadonlyMap<string, Bytes> {
  const cached = indexes.get(view)
  if (cached !== undefined) return cached
  const index = new Map(view.members.map(({ id, wire }) => [toHex(id), wire]))
  indexes.set(view, index)
  return index
}

const indexes = new WeakMap<SetView, ReadonlyMap<string, Bytes>>()
