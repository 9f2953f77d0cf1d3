import { compare, toHex } from '../../base/bytes.ts'
import { pendingPerKeyMax } from '../../base/limits.ts'
import type { RetainedStatement } from '../state/trust-state.ts'
import { countUnderCurrent } from '../state/evaluate-statement.ts'
import type { Ledger } from '../state/ledger.ts'
import { unlinkedAncestors } from '../state/unlinked-ancestors.ts'
import { issuedMs } from './eviction.ts'

/**
 * Hex ids of the pending statements to discard. A pending statement is discarded if it is now
 * refused, if no current key of its role has signed it, or if it is not among the 16 newest of any
 * of its signers. Keeping the newest ensures that abandoned drafts never block a new draft. Trusts
 * that may complete the chain are kept.
 */
export function excessPending(ledger: Ledger): ReadonlySet<string> {
  const { trust } = ledger
  const drop = new Set<string>(ledger.waiting)
  const byKey = new Map<string, RetainedStatement[]>()
  for (const hex of ledger.waiting) {
    const entry = ledger.held.get(hex)
    if (entry === undefined || entry.status.tag === 'refused' || trust === null) continue
    for (const { key } of countUnderCurrent(entry.parsed, trust).signers) {
      const list = byKey.get(toHex(key)) ?? []
      byKey.set(toHex(key), [...list, entry])
    }
  }
  for (const list of byKey.values()) {
    for (const { parsed } of list.toSorted(newestFirst).slice(0, pendingPerKeyMax)) {
      drop.delete(toHex(parsed.known.id))
    }
  }
  for (const { id } of unlinkedAncestors(ledger.network, ledger.trusts, ledger.held)) {
    drop.delete(toHex(id))
  }
  return drop
}

function newestFirst(a: RetainedStatement, b: RetainedStatement): number {
  return issuedMs(b.parsed) - issuedMs(a.parsed) || compare(a.parsed.known.id, b.parsed.known.id)
}
