/**
 * Checks, without a network, whether the signatures in one statement's file would make a node accept it. A
 * trust is one version of the network's list of keys, and the quorum is the number of signatures that it
 * requires.
 */

import { isZero, toHex, type Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import { isOtaError, attempt } from '../../base/errors.ts'
import { decodeStatement, STATEMENT, type Statement } from '../../records/authority/statement.ts'
import type { TrustState } from '../state/trust-state.ts'
import { isSuccessor } from '../state/chain.ts'
import { countUnderCurrent } from '../state/evaluate-statement.ts'
import type { ParsedStatement, KnownTrust } from '../state/known-statement.ts'
import { countSigners, hasQuorum, trustKeys, type QuorumCount } from '../state/quorum.ts'
import { toStateInput, emptyTrustState, deriveTrustState } from '../state/derive-state.ts'
import { networkIdOf } from '../ids.ts'
import { admit } from './admit.ts'
import { mergeSignatures, withEntries } from './signatures.ts'
import { readStatement } from './read-statement.ts'

/** The result of verifying a statement using only the signatures in its file. */
export interface OfflineVerification {
  /** Null if it has its quorum and would be admitted. */
  readonly code: Code | null
  readonly message: string
  /** Null if it could not be decoded. */
  readonly id: Bytes | null
  readonly tag: ParsedStatement['tag'] | null
  /** Valid signers under the current trust or, for a trust statement, under itself. */
  readonly have: number
  readonly need: number
  /** Labels of the valid signers, in the trust's order. */
  readonly signers: readonly string[]
  /** The trust state including this statement, or null if there is none. */
  readonly trustState: TrustState | null
}

/**
 * Verifies one file against a trust state. Without a state, only a first trust can be verified.
 * Signatures held elsewhere do not count, and the caller must check for expiry. Invalid input is
 * reported in the result, not thrown.
 */
export function verifyOffline(bytes: Bytes, trustState: TrustState | null): OfflineVerification {
  const result = attempt(() => verifyStatement(decodeStatement(bytes), trustState))
  if (!isOtaError(result)) return result
  return { ...undecoded, code: result.code, message: result.message, trustState }
}

const undecoded = { id: null, tag: null, have: 0, need: 1, signers: [], trustState: null }

function verifyStatement(statement: Statement, initial: TrustState | null): OfflineVerification {
  const trustState = initial ?? bootstrapState(statement)
  const parsed = readStatement(trustState?.network ?? statement.network, statement)
  const { tag } = parsed
  const { id } = parsed.known
  if (trustState === null) {
    const message = 'no trust is available to verify the signers'
    return { ...undecoded, code: 'TRUST_GAP', message, id, tag }
  }
  const after = admit(trustState, statement, 0)
  const combined =
    'trustState' in after && after.trustState !== null ? after.trustState : trustState
  const fileOnly = withEntries(parsed, mergeSignatures(combined, parsed, statement.entries))
  const { have, need, signers } = countValidSigners(fileOnly, combined)
  const counted = { have, need, signers: signers.map(({ label }) => label), trustState: combined }
  return { id, tag, ...counted, ...verifyAsNew(fileOnly, statement, combined) }
}

type Outcome = Pick<OfflineVerification, 'code' | 'message'>

/** The result `admit` would give if the statement were not already held. */
function verifyAsNew(
  parsed: ParsedStatement,
  statement: Statement,
  trustState: TrustState
): Outcome {
  const hex = toHex(parsed.known.id)
  const held = trustState.held.get(hex)
  if (parsed.tag === 'trust' && held?.status.tag === 'admitted')
    return verifyChainTrust(parsed.known, trustState)
  const items = new Map(trustState.held)
  items.delete(hex)
  const before =
    held === undefined ? trustState : deriveTrustState({ ...toStateInput(trustState), items })
  const verdict = admit(before, statement, 0)
  if (verdict.tag === 'admitted') return { code: verdict.alarm, message: validMessage }
  return 'code' in verdict ? verdict : { code: null, message: validMessage }
}

const validMessage = 'it has its quorum'

/** Verifies a trust on the current chain using only this file's signatures. */
function verifyChainTrust(known: KnownTrust, { trusts, fork, network }: TrustState): Outcome {
  const { version } = known.body
  const own = countSigners(known.body, 'root', known)
  const isFirst = toHex(known.id) === toHex(network)
  if (isFirst && known.signers.length < trustKeys(known.body).length) {
    return { code: 'BAD_TRUST', message: 'trust 1 lacks the signature of a key that it lists' }
  }
  const below = trusts.filter(({ body }) => body.version < version)
  const isLinked =
    isFirst || below.length === 0 || below.some((previous) => isSuccessor(previous, known))
  if (!hasQuorum(own) || !isLinked) {
    const message = `trust ${version} has ${own.have} of ${own.need} of its own root signatures`
    return { code: 'THRESHOLD_NOT_MET', message }
  }
  if (fork.some(({ id }) => toHex(id) === toHex(known.id))) {
    const message = `trust ${version} conflicts with another valid trust`
    return { code: 'TRUST_FORK', message }
  }
  return { code: null, message: validMessage }
}

function countValidSigners(parsed: ParsedStatement, { trust }: TrustState): QuorumCount {
  if (parsed.tag === 'trust') return countSigners(parsed.known.body, 'root', parsed.known)
  return trust === null ? { have: 0, need: 1, signers: [] } : countUnderCurrent(parsed, trust)
}

/** An empty state for the network that a first trust defines; null for other statements. */
function bootstrapState(statement: Statement): TrustState | null {
  if (statement.type !== STATEMENT.trust || !isZero(statement.network)) return null
  return emptyTrustState(networkIdOf(statement))
}
