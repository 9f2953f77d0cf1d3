import type { Authority } from '../../../authority/authority.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { Shelf } from '../../node/bundle/ports.ts'
import type { Station } from './station.ts'

/** What files and mirrors are made from, at a publisher's. */
export function shelfOf(desk: Desk, station: Station, authority: Authority): Shelf {
  const { disk, clock, places } = desk
  const nowMs = (): number => clock.wallMs()
  return {
    disk,
    home: places.home,
    authority,
    pool: station.pool,
    store: station.store,
    nowMs,
    hear: (wire) => station.pool.offer(wire, nowMs()),
    versionOf: () => null
  }
}
