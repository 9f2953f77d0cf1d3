import { alloc } from '../../core/base/bytes.ts'
import { DAY, SECOND } from '../../core/base/units.ts'
import type { EvidenceDraft } from '../../core/records/evidence/types.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'
import { currentTrust } from '../drafts/control.ts'

/**
 * Drafts a beacon with the current trust version, trust id and authority digest. A beacon can only
 * delay nodes. Throws `TRUST_GAP` if there is no trust.
 */
export function draftBeacon(trustState: TrustState, seq: number): EvidenceDraft {
  const { body, id } = currentTrust(trustState)
  const digest = authorityDigest(trustState)
  return {
    subject: alloc(16),
    stage: 0,
    interval: 0,
    seq,
    ttlS: DAY / SECOND,
    body: { tag: 'beacon', beacon: { trustVersion: body.version, trustId: id, digest } }
  }
}
