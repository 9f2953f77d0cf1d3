/** The sections of the trust dump that come from beacons, brakes and attestations. */
import { toHex } from '../../../base/bytes.ts'
import { ROLE } from '../../../records/authority/roles.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import { toName } from '../../../trust/names.ts'
import type { DumpInput } from './input.ts'
import type { AttestationState, BrakeState, ClaimState, FreshnessState } from './types.ts'

type EvidenceInput = Pick<DumpInput, 'believed' | 'pool' | 'nowMs'>

export function freshnessIn({ pool, nowMs }: EvidenceInput): FreshnessState {
  const freshness = pool.freshness(nowMs)
  if (freshness.state === 'none') return { state: 'none', ageMs: null }
  return { state: freshness.state, ageMs: freshness.ageMs }
}

export function claimIn({ pool, nowMs }: EvidenceInput): ClaimState | null {
  const claim = pool.claim(nowMs)
  if (claim === null) return null
  const { code, by, majority, trustVersion, trustId, digest } = claim
  return { code, by, majority, trustVersion, trustId: toName(trustId), digest: toName(digest) }
}

/** Brakes in force, by release. */
export function brakesIn({ believed, pool, nowMs }: EvidenceInput): readonly BrakeState[] {
  return believed.releases.flatMap((release) => {
    const { live, acts } = pool.brakes(toHex(release.id), nowMs)
    return live.map(({ id, label, receivedMs, untilMs, reason, note }) => ({
      id: toName(id),
      release: toName(release.id),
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
export function attestationsIn({ believed, pool, nowMs }: EvidenceInput): readonly AttestationState[] {
  return believed.releases.flatMap((release) =>
    release.body.artifacts.flatMap(({ platform, component }, index) => {
      const attestations = pool.attestations(toHex(release.id), index, nowMs)
      const { organisations, builders, conflicts } = attestations
      const need = Math.max(buildersNeeded(believed), release.body.policy.others.attest)
      if (need === 0 && builders.length === 0 && conflicts.length === 0) return []
      return [
        {
          release: toName(release.id),
          platform,
          component,
          have: organisations.length,
          need,
          organisations,
          builders,
          conflicts: conflicts.map(({ id, label, organisation, treeDigest }) => ({
            id: toName(id),
            label,
            organisation,
            treeDigest: toName(treeDigest)
          }))
        }
      ]
    })
  )
}

function buildersNeeded({ trust }: Believed): number {
  return trust?.body.roles.find(({ role }) => role === ROLE.build)?.threshold ?? 0
}
