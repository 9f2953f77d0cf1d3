import type { Authority } from '../authority/authority.ts'
import type { Bytes } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'
import type { Pool } from '../evidence/pool.ts'
import type { OfferResult } from '../evidence/gossip-interface.ts'
import type { ReleaseStore } from '../feed/release-store.ts'

/** The storage that bundles are exported from and imported into. */
export interface BundleStorage {
  readonly disk: Disk
  /** The folder whose file system stores the cores; used to check free space. */
  readonly home: string
  readonly authority: Pick<Authority, 'trustState' | 'intake' | 'list' | 'read'>
  readonly pool: Pool
  readonly store: Pick<ReleaseStore, 'hasWhole' | 'blocks' | 'buildTreeCore' | 'drop' | 'cipherOf'>
  readonly nowMs: () => number
  /** Accepts an evidence record as if a peer had sent it. */
  readonly offerEvidence: (bytes: Bytes) => OfferResult
  /** The folder of an installed version, for repacking its tree core. It may not exist. */
  readonly versionFolder: (release: Bytes) => string | null
}
