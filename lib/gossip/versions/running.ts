import type { Running } from '../../records/frames/hello.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { releaseOf } from '../../trust/belief/settle.ts'
import { fromName } from '../../trust/names.ts'

/** Describes a release, given by its z-base-32 id, for peers. Null if absent or unknown. */
export function runningOf(trustState: Believed, release: string | null): Running | null {
  const statement = release === null ? null : releaseOf(trustState, fromName(release))
  if (statement === null) return null
  const { channel, epoch, seq } = statement.body
  return { channel, epoch, seq }
}
