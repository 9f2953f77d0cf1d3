import { toHex } from '../../base/bytes.ts'
import type { Log } from '../../base/ports.ts'
import type { Passive } from '../door/passive.ts'
import type { Door } from '../door/swarm.ts'
import type { Exchange } from '../exchange.ts'
import type { Links } from '../links.ts'
import type { Rungs } from './search.ts'

/** Keys of the view dialled by the second rung, and kept peers beside them. */
const strangersDialled = 8
const outOfBand = 'no peer shows what is known to exist: bring the statements in a file'

/** What a search may use to come to peers that it has not asked. */
export interface Reach {
  readonly log: Log
  readonly door: Pick<Door, 'key' | 'refresh' | 'revisit' | 'renew'>
  readonly links: Pick<Links, 'peers' | 'leave' | 'shedInbound'>
  readonly exchange: Pick<Exchange, 'reachOut'>
  readonly passive: Pick<Passive, 'visit'>
  /** Hears why a step went wrong, by its name. */
  readonly failed: (step: string) => (error: unknown) => void
}

/** The ways to peers that may know more, gentlest first (S37, S39, S40). */
export function rungsOf(reach: Reach): Rungs {
  const { log, door, links, exchange, passive, failed } = reach
  return {
    1: () => door.refresh(failed('refresh')),
    2: () => {
      exchange.reachOut(strangersDialled)
      passive.visit(strangersDialled)
    },
    3: () => door.revisit(failed('static peers')),
    4: () => renew(reach),
    5: () => log('search-shed', { peers: links.shedInbound() }),
    6: () => log('out-of-band', { text: outOfBand })
  }
}

/** Comes anew under another key: whoever surrounds this one has to begin again. */
function renew({ log, door, links, failed }: Reach): void {
  const before = links.peers
  const report = failed('renew')
  const renewed = door.renew(report, () => {
    links.leave(before)
    log('search-renewed', { key: toHex(door.key) })
  })
  renewed.catch(report)
}
