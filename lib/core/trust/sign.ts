/**
 * Signs statements (records that need a quorum of signers, such as releases), and signs and verifies evidence
 * (records that one key signs, such as a node's report).
 */

import type { Bytes } from '../base/bytes.ts'
import { encodeEntry } from '../records/authority/signature-entries.ts'
import type { Entry } from '../records/authority/statement.ts'
import { encodeEvidence, sealEvidence } from '../records/evidence/envelope.ts'
import type { Evidence, EvidenceDraft } from '../records/evidence/types.ts'
import { sign, verify, type KeyPair } from './keys.ts'

/**
 * Signs the canonical bytes themselves, not their hash. A signer who contributes a random value to the
 * rollout order passes the `proof` of that value.
 */
export function signStatement(canonical: Bytes, pair: KeyPair, proof: Bytes | null = null): Entry {
  return encodeEntry({ key: pair.key, signature: sign(canonical, pair), proof })
}

/** Signs a node's evidence. `tsS` is unix time in seconds. Encoding errors propagate. */
export function signEvidence(
  network: Bytes,
  pair: KeyPair,
  draft: EvidenceDraft,
  tsS: number
): Evidence {
  const unsigned = encodeEvidence(network, pair.key, tsS, draft)
  return sealEvidence(unsigned, sign(unsigned.canonical, pair))
}

/** Verifies the signature only. The caller checks that the signer is eligible. */
export function verifyEvidence(evidence: Evidence): boolean {
  return verify(evidence.canonical, evidence.signature, evidence.signer)
}
