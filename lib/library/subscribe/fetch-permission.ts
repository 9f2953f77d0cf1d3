import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { permission, refusals } from '../../core/trust/queries/release-permission.ts'

interface PermissionContext {
  readonly trustState: TrustState
  /** The channel's admitted releases. */
  readonly admitted: readonly KnownRelease[]
  /** Ids of halted releases. */
  readonly halted: readonly Bytes[]
}

/**
 * Returns the release if it may be fetched under the current trust (S19). Throws
 * `THRESHOLD_NOT_MET`, or `HALTED` if the fleet or a quorum stopped it.
 */
export function requirePermitted(
  name: string,
  { trustState, admitted, halted }: PermissionContext
): KnownRelease {
  const id = fromZ32(name)
  const known = admitted.find((candidate) => equal(candidate.id, id))
  if (known === undefined) {
    throw new OtaError('THRESHOLD_NOT_MET', `release ${name} is not admitted here`, {
      hint: 'wait for its release event'
    })
  }
  const { have, need } = permission(trustState, known)
  if (have < need) {
    const facts = { have, need }
    const text = `release ${name} has ${have} of ${need} signatures of current keys`
    throw new OtaError('THRESHOLD_NOT_MET', text, { facts })
  }
  const isHalted = halted.some((candidate) => equal(candidate, id))
  if (isHalted || refusals(trustState, id).aborted.length > 0) {
    throw new OtaError('HALTED', `release ${name} was halted and must not be started`)
  }
  return known
}
