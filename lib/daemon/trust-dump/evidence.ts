/** The sections of the trust dump that come from beacons, brakes and attestations. */
import { toHex } from '../../core/base/bytes.ts'
import { ROLE } from '../../core/records/authority/roles.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { DumpInput } from './input.ts'
import type { AttestationState, BrakeState, ClaimState, FreshnessState } from './types.ts'

type EvidenceInput = Pick<DumpInput, 'trustState' | 'pool' | 'nowMs'>

export function dumpFreshness({ pool, nowMs }: EvidenceInput): FreshnessState {
  const freshness = pool.freshness(nowMs)
  if (freshness.state === 'none') return { state: 'none', ageMs: null }
  return { state: freshness.state, ageMs: freshness.ageMs }
}

export function dumpClaim({ pool, nowMs }: EvidenceInput): ClaimState | null {
  const claim = pool.claim(nowMs)
  if (claim === null) return null
  const { code, by, majority, trustVersion, trustId, digest } = claim
  return { code, by, majority, trustVersion, trustId: toZ32(trustId), digest: toZ32(digest) }
}

/** Brakes in force, by release. */
export function dumpBrakes({ trustState, pool, nowMs }: EvidenceInput): readonly BrakeState[] {
  return trustState.releases.flatMap((release) => {
    const { live, acts } = pool.brakes(toHex(release.id), nowMs)
    return live.map(({ id, label, receivedMs, untilMs, reason, note }) => ({
      id: toZ32(id),
      release: toZ32(release.id),
      label,
      receivedMs,
      untilMs,
      reason,
      note,
      acts
    }))
  })
}

/** Lists artifacts that need or have attestations. `need` ignores this node's own policy. */
export function dumpAttestations({
  trustState,
  pool,
  nowMs
}: EvidenceInput): readonly AttestationState[] {
  return trustState.releases.flatMap((release) =>
    release.body.artifacts.flatMap(({ platform, component }, index) => {
      const attestations = pool.attestations(toHex(release.id), index, nowMs)
      const { organisations, builders, conflicts } = attestations
      const need = Math.max(buildersNeeded(trustState), release.body.policy.approvals.attest)
      if (need === 0 && builders.length === 0 && conflicts.length === 0) return []
      return [
        {
          release: toZ32(release.id),
          platform,
          component,
          have: organisations.length,
          need,
          organisations,
          builders,
          conflicts: conflicts.map(({ id, label, organisation, treeDigest }) => ({
            id: toZ32(id),
            label,
            organisation,
            treeDigest: toZ32(treeDigest)
          }))
        }
      ]
    })
  )
}

function buildersNeeded({ trust }: TrustState): number {
  return trust?.body.roles.find(({ role }) => role === ROLE.build)?.threshold ?? 0
}
