/** Decides whether a program may roll back. A floor is the oldest release that the signers still allow. */

import { findGround } from '../../core/grounds/switch-rule.ts'
import {
  dataFormatOf,
  preventsReturn,
  type DataFormat
} from '../../core/records/authority/data-format.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'

/** False if `target` is below a floor or cannot read the data. Null is a version without a release. */
export function canReturn(trustState: TrustState, from: string, target: string | null): boolean {
  const isBelowFloor = target !== null && refusals(trustState, fromZ32(target)).floor !== null
  const formatOf = (id: string | null): DataFormat | null => {
    const known = id === null ? null : findStoredRelease(trustState, fromZ32(id))
    return known && dataFormatOf(known.body)
  }
  const isBarred = isBelowFloor || preventsReturn(formatOf(from), formatOf(target))
  return findGround({ to: 'previous', isBarred }).ground !== null
}
