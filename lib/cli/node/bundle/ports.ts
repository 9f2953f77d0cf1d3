import type { Authority } from '../../../authority/authority.ts'
import type { Bytes } from '../../../base/bytes.ts'
import type { Disk } from '../../../base/ports.ts'
import type { Pool } from '../../../crowd/pool.ts'
import type { Offer } from '../../../crowd/ports.ts'
import type { Store } from '../../../feed/store.ts'

/** The storage that bundles are exported from and imported into. */
export interface Shelf {
  readonly disk: Disk
  /** The folder whose file system stores the cores; used to check free space. */
  readonly home: string
  readonly authority: Pick<Authority, 'believed' | 'intake' | 'list' | 'read'>
  readonly pool: Pick<Pool, 'kept'>
  readonly store: Pick<Store, 'hasWhole' | 'blocks' | 'buildTreeCore' | 'drop'>
  readonly nowMs: () => number
  /** Accepts an evidence record as if a peer had sent it. */
  readonly hear: (bytes: Bytes) => Offer
  /** The folder of an installed version, for repacking its tree core. It may not exist. */
  readonly versionOf: (release: Bytes) => string | null
}
