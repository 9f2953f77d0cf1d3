import type { Authority } from '../../../authority/authority.ts'
import type { Bytes } from '../../../base/bytes.ts'
import type { Disk } from '../../../base/ports.ts'
import type { Pool } from '../../../crowd/pool.ts'
import type { Offer } from '../../../crowd/ports.ts'
import type { Store } from '../../../feed/store.ts'

/** What a file is made from, and what it is taken into: a home, with its daemon or without. */
export interface Shelf {
  readonly disk: Disk
  /** The folder whose disk the cores fill. */
  readonly home: string
  readonly authority: Pick<Authority, 'believed' | 'intake' | 'list' | 'read'>
  readonly pool: Pick<Pool, 'kept'>
  readonly store: Pick<Store, 'hasWhole' | 'blocks' | 'buildTreeCore' | 'drop'>
  readonly nowMs: () => number
  /** Takes in what a single key said, as if a peer had. */
  readonly hear: (wire: Bytes) => Offer
  /** Folder of an installed version, from which its tree core can be made; it may be missing. */
  readonly versionOf: (release: Bytes) => string | null
}
