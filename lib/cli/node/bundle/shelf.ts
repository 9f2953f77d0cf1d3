import { join } from 'node:path'
import type { OfferResult } from '../../../crowd/ports.ts'
import type { ReleaseStore } from '../../../feed/store.ts'
import { toZ32 } from '../../../trust/names.ts'
import type { DaemonContext } from '../ground.ts'
import type { BundleStorage } from './ports.ts'

export const platform = `${process.platform}-${process.arch}`

/** Adapts a home for import and export. `offerEvidence` may also forward evidence to peers. */
export function createHomeStorage(
  { authority, clock, disk, home, pool }: DaemonContext,
  store: ReleaseStore,
  offerEvidence: (bytes: Uint8Array) => OfferResult
): BundleStorage {
  return {
    disk,
    home,
    authority,
    pool,
    store,
    nowMs: () => clock.wallMs(),
    offerEvidence,
    versionFolder: (release) => join(home, 'versions', toZ32(release))
  }
}
