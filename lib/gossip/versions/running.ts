import type { Running } from '../../records/frames/hello.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { releaseOf } from '../../trust/belief/settle.ts'
import { fromName } from '../../trust/names.ts'

/** The release of this z32 name as peers are told of it; null if nothing runs, or it is unknown. */
export function runningOf(believed: Believed, release: string | null): Running | null {
  const known = release === null ? null : releaseOf(believed, fromName(release))
  if (known === null) return null
  const { channel, epoch, seq } = known.body
  return { channel, epoch, seq }
}
