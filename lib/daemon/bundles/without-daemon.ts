import { join } from 'node:path'
import { noop } from '../../core/base/noop.ts'
import { takeLock } from '../../host/deploy/home/lock.ts'
import { EvidenceStore } from '../../net/replica/evidence-store.ts'
import { trackAuthority } from '../../net/replica/replication.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { openDaemonContext, createNodeStore, withResources } from '../context/context.ts'
import type { BundleStorage } from '../../net/offline/bundle-storage.ts'
import { createHomeStorage } from './home-storage.ts'
import { realDisk } from '../../host/system/disk.ts'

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
