/** Limits the brakes of one key, so that a stolen key cannot block releases for ever. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { inServiceOf } from '../../records/authority/in-service-extension.ts'
import { isLifted } from '../../trust/queries/release-permission.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'

export const brakesPerEpoch = 3

export interface QuotaFacts {
  readonly trustState: TrustState
  /** Whether a member has signed that the rollout is halted. */
  readonly hasHaltVerdict: (hex: string) => boolean
}

interface QuotaEntry {
  readonly release: Bytes
  readonly epoch: number
}

/** Those of one key's brakes, oldest first, that nodes honour. A confirmed brake is not counted. */
export function withinQuota<T extends QuotaEntry>(
  brakes: readonly T[],
  facts: QuotaFacts
): readonly T[] {
  const counted: T[] = []
  return brakes.filter((brake, index) => {
    const earlier = brakes.slice(0, index).filter(({ release }) => equal(release, brake.release))
    if (earlier.length < confirmedBrakes(facts, brake.release)) return true
    counted.push(brake)
    return counted.filter(({ epoch }) => epoch === brake.epoch).length <= brakesPerEpoch
  })
}

/**
 * How many of a key's brakes on a release are confirmed. A pause or an abort that was lifted still
 * confirms one, but no more, because the resumed rollout can be braked again.
 */
function confirmedBrakes({ trustState, hasHaltVerdict }: QuotaFacts, release: Bytes): number {
  const controls = trustState.controls.filter(({ body }) => equal(body.release, release))
  const stops = controls.filter(({ body }) => body.action === 'pause' || body.action === 'abort')
  const isResumed = controls.some(({ body }) => body.action === 'resume')
  // Verdicts are forgotten in time, but the next release records the halt.
  const isRecorded = trustState.releases.some(({ body }) =>
    inServiceOf(body).halted.some((id) => equal(id, release))
  )
  const isStopped =
    stops.some(({ id }) => !isLifted(trustState, id)) ||
    (isRecorded && !isResumed) ||
    hasHaltVerdict(toHex(release))
  return isStopped ? brakesPerEpoch : stops.length
}
