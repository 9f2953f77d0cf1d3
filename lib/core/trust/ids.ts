/**
 * Ids, as hashes of the content, of signed statements, networks and evidence (records such as nodes'
 * reports). A network's id is that of trust 1, its first signed list of keys.
 */

import { alloc, type Bytes } from '../base/bytes.ts'
import { encodeCanonical, STATEMENT, type Statement } from '../records/authority/statement.ts'
import type { Evidence } from '../records/evidence/types.ts'
import { hash } from './hash.ts'

/** The network field of trust 1. Its own id is the network id, so it cannot contain it. */
export const zeroNetworkId: Bytes = alloc(32)

/** Id of a statement: BLAKE2b-256 of its canonical bytes; signatures are not covered. */
export function statementId(canonical: Bytes): Bytes {
  return hash([canonical])
}

/**
 * The network id defined by a first trust: the id of its body encoded with a zero network field,
 * whatever field the statement carries.
 */
export function networkIdOf({ body }: Pick<Statement, 'body'>): Bytes {
  return statementId(encodeCanonical(zeroNetworkId, STATEMENT.trust, body))
}

/** Id of an evidence record, used for deduplication. The signature is not covered. */
export function evidenceId({ canonical }: Pick<Evidence, 'canonical'>): Bytes {
  return hash([canonical])
}
