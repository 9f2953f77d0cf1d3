import type { Authority } from '../../core/authority/authority.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import type { ReleaseStore } from '../feed/release-store.ts'

/** The storage that bundles are exported from and imported into. */
export interface BundleStorage {
  readonly disk: Disk
  /** The folder whose file system stores the cores; used to check free space. */
  readonly home: string
  readonly authority: Pick<Authority, 'trustState' | 'intake' | 'list' | 'read'>
  readonly pool: Pool
  readonly store: Pick<
    ReleaseStore,
    'hasWhole' | 'blocks' | 'buildTreeCore' | 'drop' | 'cipherOf' | 'rebuild'
  >
  readonly nowMs: () => number
  /** Accepts an evidence record as if a peer had sent it. */
  readonly offerEvidence: (bytes: Bytes) => OfferResult
  /** The folder of an installed version, for repacking its tree core. It may not exist. */
  readonly versionFolder: (release: Bytes) => string | null
}
