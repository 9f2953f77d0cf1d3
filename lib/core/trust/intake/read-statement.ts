/**
 * The first step in accepting a signed statement: checks that it belongs to this network, and decodes it. A
 * trust is the statement that lists the network's keys; the hash of the first one is the network's id.
 */

import { equal, isZero, toHex, type Bytes } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import { decodeBody } from '../../records/authority/statement-body.ts'
import { STATEMENT, type Statement } from '../../records/authority/statement.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { networkIdOf, statementId } from '../ids.ts'
import { isKey } from '../keys.ts'
import type { ParsedStatement } from '../state/known-statement.ts'
import { trustKeys } from '../state/quorum.ts'

/**
 * Decodes a statement's body without checking signatures. Throws `WRONG_NETWORK`,
 * `BOOTSTRAP_MISMATCH` for another network's first trust, `BAD_TRUST`,
 * `BAD_KEY` or a decoding error. A statement from a newer version is returned as `other`, so
 * it can still be stored and relayed.
 */
export function readStatement(network: Bytes, statement: Statement): ParsedStatement {
  checkNetwork(network, statement)
  const id = statementId(statement.canonical)
  const known = { id, statement: withoutEntries(statement), signers: [] }
  try {
    const body = decodeBody(statement)
    switch (body.tag) {
      case 'trust':
        checkKeys(body.trust)
        return { tag: 'trust', known: { ...known, body: body.trust } }
      case 'release':
        return { tag: 'release', known: { ...known, body: body.release } }
      case 'control':
        return { tag: 'control', known: { ...known, body: body.control } }
      case 'era':
        return { tag: 'era', known: { ...known, body: body.era } }
      case 'revoke':
        return { tag: 'revoke', known: { ...known, body: body.revoke } }
      case 'variables':
        return { tag: 'variables', known: { ...known, body: body.variables } }
      case 'unknown':
      default:
        return {
          tag: 'other',
          known: { ...known, body: { type: statement.type, code: 'UNSUPPORTED' } }
        }
    }
  } catch (error) {
    // A policy this node cannot read must still be relayed to nodes that can.
    if (!isOtaError(error, 'UNSUPPORTED') && !isOtaError(error, 'POLICY_INVALID')) throw error
    return { tag: 'other', known: { ...known, body: { type: statement.type, code: error.code } } }
  }
}

function withoutEntries({ network, type, body, canonical }: Statement): Statement {
  return { network, type, body, canonical, entries: [] }
}

/** Rejects another network's statement before any signature is verified. */
function checkNetwork(network: Bytes, statement: Statement): void {
  const isFirst = isZero(statement.network)
  if (!isFirst && equal(statement.network, network)) {
    const claimsFirst = statement.type === STATEMENT.trust && equal(networkIdOf(statement), network)
    if (!claimsFirst) return
    throw new OtaError('BAD_TRUST', 'the network field of trust 1 must be 32 zero bytes')
  }
  if (!isFirst || statement.type !== STATEMENT.trust) {
    throw new OtaError('WRONG_NETWORK', 'the statement belongs to another network', {
      facts: { network: toHex(statement.network), want: toHex(network) }
    })
  }
  const networkId = statementId(statement.canonical)
  if (equal(networkId, network)) return
  throw new OtaError('BOOTSTRAP_MISMATCH', 'the first trust belongs to another network', {
    hint: 'check the network id',
    facts: { network: toHex(networkId), want: toHex(network) }
  })
}

/** Rejects keys that are off the curve or of small order, as they allow forgery. */
function checkKeys(trust: Trust): void {
  for (const key of trustKeys(trust)) {
    if (isKey(key)) continue
    throw new OtaError('BAD_KEY', `trust ${trust.version} lists an invalid Ed25519 key`, {
      facts: { key: toHex(key) }
    })
  }
}
