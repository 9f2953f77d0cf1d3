/** Endorsements: approval of a release by a key outside the trust. */
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { endorserOf, type Endorser } from '../../core/records/authority/approval-extensions.ts'
import { encodeEvidence, sealEvidence } from '../../core/records/evidence/envelope.ts'
import type { Evidence } from '../../core/records/evidence/types.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { verifyEvidence } from '../../core/trust/sign.ts'

export interface EndorseRequest {
  /** False withdraws an earlier endorsement. */
  readonly given: boolean
  /** Validity from now; null means no expiry. */
  readonly forMs: number | null
}

/** Returns the release's required endorser. Throws `NOTHING_TO_DO` if it has none. */
export function requireEndorser({ id, body }: KnownRelease): Endorser {
  const endorser = endorserOf(body.policy.ext)
  if (typeof endorser !== 'string') return endorser
  throw new OtaError('NOTHING_TO_DO', `release ${toShortZ32(id)} requires no endorsement`, {
    hint: `the endorser is set in the release's plan: see ota-publish review ${toShortZ32(id)}`
  })
}

/**
 * Signs an endorsement. The timestamp is the sequence number, so external signers need no state.
 * Throws `BAD_SIGNATURE` if the signature is not the endorser's.
 */
export async function signEndorse(
  network: Bytes,
  release: KnownRelease,
  request: EndorseRequest,
  signer: { readonly sign: (message: Bytes) => Promise<Bytes>; readonly nowMs: number }
): Promise<Evidence> {
  const endorser = requireEndorser(release)
  const tsS = Math.floor(signer.nowMs / SECOND)
  const ttlS = request.forMs === null ? 0 : Math.floor(request.forMs / SECOND)
  if (request.forMs !== null && ttlS < 1) {
    throw new OtaError('USAGE', 'the endorsement would expire immediately')
  }
  const endorse = { release: release.id, given: request.given }
  const unsigned = encodeEvidence(network, endorser.key, tsS, {
    subject: release.id.slice(0, 16),
    stage: 0,
    interval: 0,
    seq: tsS,
    ttlS,
    body: { tag: 'endorse', endorse }
  })
  const evidence = sealEvidence(unsigned, await signer.sign(unsigned.canonical))
  if (verifyEvidence(evidence)) return evidence
  const name = `"${endorser.name}" (${toShortZ32(endorser.key)})`
  throw new OtaError('BAD_SIGNATURE', `the signature is not from the required endorser ${name}`, {
    hint: 'the program must sign exactly the bytes of its stdin with that Ed25519 key'
  })
}
