import type { Running } from '../../../core/records/frames/hello.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'

/** Describes a release, given by its z-base-32 id, for peers. Null if absent or unknown. */
export function describeRunningRelease(
  trustState: TrustState,
  release: string | null
): Running | null {
  const statement = release === null ? null : findStoredRelease(trustState, fromZ32(release))
  if (statement === null) return null
  const { channel, epoch, seq } = statement.body
  return { channel, epoch, seq }
}
