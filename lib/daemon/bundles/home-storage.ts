import { join } from 'node:path'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { BundleStorage } from '../../net/offline/bundle-storage.ts'
import type { DaemonContext } from '../context/context.ts'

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
