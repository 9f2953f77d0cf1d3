import { join } from 'node:path'
import { noop } from '../../../base/noop.ts'
import { takeLock } from '../../../host/files/lock.ts'
import { EvidenceStore } from '../../../replica/evidence-store.ts'
import { trackAuthority } from '../../../replica/replication.ts'
import type { NodeConfig } from '../config/schema.ts'
import { Parts, readGround, storeOf } from '../ground.ts'
import type { Shelf } from './ports.ts'
import { shelfOf } from './shelf.ts'

/**
 * A home without its daemon: locked as by one, opened, closed again after `deed`; the next start
 * finds what was put there. Throws `LOCKED` where a daemon or a seeder has it after all.
 */
export async function onShelf<T>(
  home: string,
  config: NodeConfig,
  deed: (shelf: Shelf, config: NodeConfig) => Promise<T>
): Promise<T> {
  const results: T[] = []
  const parts = new Parts(async (own) => {
    const { realDisk } = await import('../../../host/disk.ts')
    await realDisk().makeFolder(home, 0o711)
    own(await takeLock(join(home, 'lock')))
    const ground = await readGround(home, config, noop)
    const { authority, clock, disk, pool } = ground
    own(trackAuthority(pool, authority))
    const kept = await EvidenceStore.open(disk, noop, {
      path: join(home, 'evidence'),
      pool,
      nowMs: clock.wallMs()
    })
    const store = own(storeOf(ground))
    await store.ready()
    const shelf = shelfOf(ground, store, (wire) => pool.offer(wire, clock.wallMs()))
    results.push(await deed(shelf, config))
    await kept.write()
  })
  try {
    await parts.ready()
  } finally {
    await parts.close()
  }
  const [result] = results
  if (result === undefined) throw new Error('the deed was done')
  return result
}
