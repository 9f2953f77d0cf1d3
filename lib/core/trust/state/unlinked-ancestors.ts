/**
 * A trust is one version of a network's signed list of keys, and each is signed by the keys of an earlier
 * one. A node may start from a later version (a checkpoint). This file finds the earlier ones that it should
 * keep.
 */

import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { isSuccessor } from './chain.ts'
import type { KnownTrust } from './known-statement.ts'
import type { StatementItem } from './statement-status.ts'

/** Retired keys can sign any number of successors, so only this many are kept. */
const maxAncestors = 64

/**
 * Trust 1 and its successors, as long as they do not lead to the node's own branch `path`.
 *
 * A node that starts from a checkpoint needs the earlier trusts for the releases and aborts that
 * name them. After a key rotation, only a trust's predecessor shows which of its signatures matter,
 * so the chain is rebuilt from the front. These trusts authorize nothing until it is complete.
 */
export function unlinkedAncestors(
  network: Bytes,
  path: readonly KnownTrust[],
  items: ReadonlyMap<string, StatementItem>
): readonly KnownTrust[] {
  const [oldest] = path
  if (oldest === undefined || equal(oldest.id, network)) return []
  const first = items.get(toHex(network))?.parsed
  if (first?.tag !== 'trust') return []
  const earlier = [...items.values()]
    .flatMap(({ parsed }) => (parsed.tag === 'trust' ? [parsed.known] : []))
    .filter(({ body }) => body.version < oldest.body.version)
    .toSorted((a, b) => a.body.version - b.body.version || compare(a.id, b.id))
  const reached = [first.known]
  for (const trust of earlier) {
    if (reached.length === maxAncestors) break
    if (reached.some((previous) => isSuccessor(previous, trust))) reached.push(trust)
  }
  return reached
}
