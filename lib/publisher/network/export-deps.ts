import type { Authority } from '../../core/authority/authority.ts'
import type { PublisherContext } from '../context.ts'
import type { BundleStorage } from '../../net/offline/bundle-storage.ts'
import type { PublisherPeer } from './publisher-peer.ts'

/** Adapts a publisher peer for bundle and mirror export. */
export function createExportDeps(
  publisher: PublisherContext,
  peer: PublisherPeer,
  authority: Authority
): BundleStorage {
  const { disk, clock, paths } = publisher
  const nowMs = (): number => clock.wallMs()
  return {
    disk,
    home: paths.home,
    authority,
    pool: peer.pool,
    store: peer.store,
    nowMs,
    offerEvidence: (wire) => peer.pool.offer(wire, nowMs()),
    versionFolder: () => null
  }
}
