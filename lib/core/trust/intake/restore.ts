/**
 * Rebuilds a node's trust state (its signed statements, and which are in force) from storage. It first
 * verifies the chain of trusts, the versions of the network's list of keys, and then the other statements
 * against it.
 */

import { toHex } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { keyPartType } from '../../records/authority/key-record.ts'
import type { Statement } from '../../records/authority/statement.ts'
import type { StatementItem } from '../state/statement-status.ts'
import type { TrustStateInput, TrustState } from '../state/trust-state.ts'
import { Ledger } from '../state/ledger.ts'
import { trustKeys } from '../state/quorum.ts'
import { toStateInput, deriveTrustState, advanceChain } from '../state/derive-state.ts'
import { eligibleKeys, enrolKeysOfChain, mergeSignatures, withEntries } from './signatures.ts'
import { excessPending } from './admission.ts'
import { readStatement } from './read-statement.ts'
import { redundantRevokes } from './eviction.ts'

/** A statement loaded from this node's storage. */
export interface StoredStatement {
  readonly statement: Statement
  /** It was stored as trusted, so it once reached its quorum. */
  readonly settled: boolean
}

export interface RestoreResult {
  readonly trustState: TrustState
  /** Hex ids of stored statements that should be discarded. */
  readonly dropped: ReadonlySet<string>
}

/** The starting points of the chain: the join string and the last adopted trust. */
export type TrustRoots = Pick<TrustStateInput, 'network' | 'checkpoint' | 'adopted'>

/**
 * Rebuilds the trust state from stored statements, in any order, verifying every signature again.
 * Throws `BOOTSTRAP_MISMATCH` if the first trust is another network's or is not signed by all its
 * keys. Errors from `readStatement` propagate.
 */
export function restoreTrustState(
  roots: TrustRoots,
  stored: readonly StoredStatement[]
): RestoreResult {
  const decoded = stored.map(({ statement, settled }): DecodedItem => ({
    parsed: readStatement(roots.network, statement),
    entries: statement.entries,
    settled
  }))
  const trusts = decoded.filter(({ parsed }) => parsed.tag === 'trust')
  // Accept signatures by the roots of any stored trust; the chain walk decides which ones count.
  const storedTrusts = trusts.flatMap(({ parsed }) =>
    parsed.tag === 'trust' ? [parsed.known] : []
  )
  const provisional: TrustState = {
    ...deriveTrustState({ ...roots, items: new Map() }),
    trusts: storedTrusts
  }
  const items = new Map(
    trusts.map((item) => [toHex(item.parsed.known.id), verifyItem(provisional, item)] as const)
  )
  let trustState = deriveTrustState({ ...roots, items })
  checkFirstTrust(trustState)
  // Each walk takes at most 256 steps, so repeat to the end of the stored chain.
  for (let next = advanceChain(trustState); next !== null; next = advanceChain(trustState))
    trustState = next
  const rest = decoded.filter(({ parsed }) => parsed.tag !== 'trust')
  const all = new Map([
    ...trustState.held,
    ...rest.map((item) => [toHex(item.parsed.known.id), verifyItem(trustState, item)] as const)
  ])
  const ledger = new Ledger(deriveTrustState({ ...toStateInput(trustState), items: all }))
  const dropped = new Set([...excessPending(ledger), ...redundantRevokes(ledger)])
  ledger.drop(dropped)
  return { trustState: ledger.snapshot(), dropped }
}

interface DecodedItem extends StatementItem {
  readonly entries: Statement['entries']
}

function verifyItem(
  trustState: TrustState,
  { parsed, entries, settled }: DecodedItem
): StatementItem {
  // The key record of a former enroller still opens releases, and its successor builds on it.
  const isKeyPart = settled && parsed.tag === 'other' && parsed.known.body.type === keyPartType
  const eligible = isKeyPart ? enrolKeysOfChain(trustState) : eligibleKeys(trustState, parsed)
  const merged = mergeSignatures(trustState, parsed, entries, eligible)
  return { parsed: withEntries(parsed, merged), settled }
}

function checkFirstTrust({ network, held }: TrustState): void {
  const parsed = held.get(toHex(network))?.parsed
  if (parsed?.tag !== 'trust') return
  const missing = trustKeys(parsed.known.body).length - parsed.known.signers.length
  if (missing <= 0) return
  throw new OtaError('BOOTSTRAP_MISMATCH', `the stored first trust lacks ${missing} signatures`, {
    hint: 'remove the stored trusts, or import them again with the correct network id',
    facts: { network: toHex(network) }
  })
}
