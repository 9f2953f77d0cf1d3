import { equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Believed } from '../trust/belief/believed.ts'
import type { KnownRelease } from '../trust/belief/known.ts'
import { fromName } from '../trust/names.ts'
import { permission, refusals } from '../trust/views/permission.ts'

interface Standing {
  readonly believed: Believed
  /** Releases of the channel that were admitted. */
  readonly admitted: readonly KnownRelease[]
  /** Releases that nobody may start. */
  readonly halted: readonly Bytes[]
}

/**
 * The release of this name, if it may be had now: permission is judged again each time (S19).
 * Throws `THRESHOLD_NOT_MET`, or `HALTED` where the fleet or a quorum stopped it.
 */
export function permitted(name: string, { believed, admitted, halted }: Standing): KnownRelease {
  const id = fromName(name)
  const known = admitted.find((one) => equal(one.id, id))
  if (known === undefined) {
    throw new OtaError('THRESHOLD_NOT_MET', `release ${name} is not admitted here`, {
      hint: 'wait for its release event'
    })
  }
  const { have, need } = permission(believed, known)
  if (have < need) {
    const facts = { have, need }
    const text = `release ${name} has ${have} of ${need} signatures of current keys`
    throw new OtaError('THRESHOLD_NOT_MET', text, { facts })
  }
  const isHalted = halted.some((one) => equal(one, id))
  if (isHalted || refusals(believed, id).aborted.length > 0) {
    throw new OtaError('HALTED', `release ${name} was halted, nobody may start it`)
  }
  return known
}
