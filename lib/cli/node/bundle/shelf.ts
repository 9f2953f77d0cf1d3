import { join } from 'node:path'
import type { Offer } from '../../../crowd/ports.ts'
import type { Store } from '../../../feed/store.ts'
import { toName } from '../../../trust/names.ts'
import type { Ground } from '../ground.ts'
import type { Shelf } from './ports.ts'

export const platform = `${process.platform}-${process.arch}`

/** Adapts a home for import and export. `offerEvidence` may also forward evidence to peers. */
export function shelfOf(
  { authority, clock, disk, home, pool }: Ground,
  store: Store,
  offerEvidence: (bytes: Uint8Array) => Offer
): Shelf {
  return {
    disk,
    home,
    authority,
    pool,
    store,
    nowMs: () => clock.wallMs(),
    hear: offerEvidence,
    versionOf: (release) => join(home, 'versions', toName(release))
  }
}
