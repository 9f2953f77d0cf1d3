/** Opens a node's home for the import and export of bundles, with or without a running daemon. */
import { join } from 'node:path'
import { noop } from '../../core/base/noop.ts'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { takeLock } from '../../host/deploy/home/lock.ts'
import { realDisk } from '../../host/system/disk.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { BundleStorage } from '../../net/offline/bundle-storage.ts'
import { EvidenceStore } from '../../net/replica/evidence-store.ts'
import { trackAuthority } from '../../net/replica/replication.ts'
import {
  createNodeStore,
  openDaemonContext,
  withResources,
  type DaemonContext
} from '../context/context.ts'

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

/**
 * Locks and opens a home while no daemon runs, calls `action`, then closes it. The daemon picks up
 * the changes when it next starts. Throws `LOCKED` if a daemon or seeder is using the home.
 */
export async function withLockedHome<T>(
  home: string,
  config: NodeConfig,
  action: (storage: BundleStorage, config: NodeConfig) => Promise<T>
): Promise<T> {
  return await withResources(async (own) => {
    await realDisk().makeFolder(home, 0o711)
    own(await takeLock(join(home, 'lock')))
    const context = await openDaemonContext(home, config, noop, { anonymous: true })
    const { authority, clock, disk, pool } = context
    own(trackAuthority(pool, authority))
    const path = join(home, 'evidence')
    const evidence = await EvidenceStore.open(disk, noop, { path, pool, nowMs: clock.wallMs() })
    const store = own(createNodeStore(context))
    await store.ready()
    const storage = createHomeStorage(context, store, (bytes) => pool.offer(bytes, clock.wallMs()))
    const result = await action(storage, config)
    await evidence.write()
    return result
  })
}
