import { toHex, type Bytes } from '../../base/bytes.ts'
import type { SetView } from '../ports.ts'

/** Wires of a view by id, made once per view: gossip asks for ids, not for sets. */
export function indexOf(view: SetView): ReadonlyMap<string, Bytes> {
  const held = indexes.get(view)
  if (held !== undefined) return held
  const index = new Map(view.members.map(({ id, wire }) => [toHex(id), wire]))
  indexes.set(view, index)
  return index
}

const indexes = new WeakMap<SetView, ReadonlyMap<string, Bytes>>()
