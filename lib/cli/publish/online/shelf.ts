import type { Authority } from '../../../authority/authority.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { Shelf } from '../../node/bundle/ports.ts'
import type { Station } from './station.ts'

/** Adapts a publisher peer for bundle and mirror export. */
export function shelfOf(publisher: Desk, peer: Station, authority: Authority): Shelf {
  const { disk, clock, places } = publisher
  const nowMs = (): number => clock.wallMs()
  return {
    disk,
    home: places.home,
    authority,
    pool: peer.pool,
    store: peer.store,
    nowMs,
    hear: (wire) => peer.pool.offer(wire, nowMs()),
    versionOf: () => null
  }
}
