import { toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { Statement } from '../../records/authority/statement.ts'
import type { Base, Believed } from '../belief/believed.ts'
import type { AnyKnown } from '../belief/known.ts'
import { Ledger } from '../belief/ledger.ts'
import { keysOf } from '../belief/quorum.ts'
import { baseOf, settle, walkOn } from '../belief/settle.ts'
import { keysWithPart, unite, withEntries } from './parts.ts'
import { superfluous } from './pending.ts'
import { readStatement } from './read.ts'

/** A statement loaded from this node's storage. */
export interface Stored {
  readonly statement: Statement
  /** It was stored as trusted, so it once reached its quorum. */
  readonly settled: boolean
}

export interface Restored {
  readonly believed: Believed
  /** Hex ids of stored statements that should be discarded. */
  readonly dropped: ReadonlySet<string>
}

/** The starting points of the chain: the join string and the last adopted trust. */
export type Told = Pick<Base, 'network' | 'checkpoint' | 'adopted'>

/**
 * Rebuilds the trust state from stored statements, in any order, verifying every signature again.
 * Throws `BOOTSTRAP_MISMATCH` if the first trust is another network's or is not signed by all its
 * keys (S25). Errors from `readStatement` propagate.
 */
export function restore(roots: Told, stored: readonly Stored[]): Restored {
  const decoded = stored.map(({ statement, settled }): DecodedItem => ({
    any: readStatement(roots.network, statement),
    entries: statement.entries,
    settled
  }))
  const trusts = decoded.filter(({ any: parsed }) => parsed.tag === 'trust')
  // Accept signatures by the roots of any stored trust; the chain walk decides which ones count.
  const storedTrusts = trusts.flatMap(({ any: parsed }) => (parsed.tag === 'trust' ? [parsed.known] : []))
  const provisional: Believed = { ...settle({ ...roots, items: new Map() }), trusts: storedTrusts }
  const items = new Map(
    trusts.map((item) => [toHex(item.any.known.id), verifyItem(provisional, item)] as const)
  )
  let trustState = settle({ ...roots, items })
  checkFirstTrust(trustState)
  // Each walk takes at most 256 steps, so repeat to the end of the stored chain (S20).
  for (let next = walkOn(trustState); next !== null; next = walkOn(trustState)) trustState = next
  const rest = decoded.filter(({ any: parsed }) => parsed.tag !== 'trust')
  const all = new Map([
    ...trustState.held,
    ...rest.map((item) => [toHex(item.any.known.id), verifyItem(trustState, item)] as const)
  ])
  const ledger = new Ledger(settle({ ...baseOf(trustState), items: all }))
  const dropped = superfluous(ledger)
  ledger.drop(dropped)
  return { believed: ledger.believed(), dropped }
}

interface DecodedItem {
  readonly any: AnyKnown
  readonly entries: Statement['entries']
  readonly settled: boolean
}

function verifyItem(trustState: Believed, { any: parsed, entries, settled }: DecodedItem): Item {
  return {
    any: withEntries(parsed, unite(trustState, parsed, { entries, parts: keysWithPart(trustState, parsed) })),
    settled
  }
}

interface Item {
  readonly any: AnyKnown
  readonly settled: boolean
}

function checkFirstTrust({ network, held }: Believed): void {
  const parsed = held.get(toHex(network))?.any
  if (parsed?.tag !== 'trust') return
  const missing = keysOf(parsed.known.body).length - parsed.known.signers.length
  if (missing > 0) throw mismatchError(network, `lacks ${missing} signatures`)
}

/** The startup error for a first trust that is damaged or another network's (S25). */
function mismatchError(network: Bytes, reason: string): OtaError {
  return new OtaError('BOOTSTRAP_MISMATCH', `the stored first trust ${reason}`, {
    hint: 'remove the stored trusts, or import them again with the correct network id',
    facts: { network: toHex(network) }
  })
}
