import { toHex } from '../../../core/base/bytes.ts'
import type { Log } from '../../../core/base/ports.ts'
import type { PeerCache } from '../discovery/peer-cache.ts'
import type { SwarmAdapter } from '../discovery/swarm.ts'
import type { PeerExchange } from '../discovery/peer-exchange.ts'
import type { ConnectionManager } from '../connection-manager.ts'
import type { SearchActions } from './statement-search.ts'

/** Step 2 dials this many exchanged keys, and as many cached peers. */
const extraDials = 8
const outOfBandMessage = 'no peer has the missing statements: import them from a file'

export interface SearchStepDeps {
  readonly log: Log
  readonly swarm: Pick<SwarmAdapter, 'key' | 'refresh' | 'redialStaticPeers' | 'renew'>
  readonly links: Pick<ConnectionManager, 'peers' | 'leave' | 'shedInbound'>
  readonly exchange: Pick<PeerExchange, 'findPeers'>
  readonly peerCache: Pick<PeerCache, 'dial'>
  /** Returns the error handler for a named step. */
  readonly failed: (step: string) => (error: unknown) => void
}

/** The actions for finding better-informed peers, least disruptive first (S37, S39, S40). */
export function createSearchSteps(deps: SearchStepDeps): SearchActions {
  const { log, swarm, links, exchange, peerCache, failed } = deps
  return {
    1: () => swarm.refresh(failed('refresh')),
    2: () => {
      exchange.findPeers(extraDials)
      peerCache.dial(extraDials)
    },
    3: () => swarm.redialStaticPeers(failed('static peers')),
    4: () => renew(deps),
    5: () => log('search-shed', { peers: links.shedInbound() }),
    6: () => log('out-of-band', { text: outOfBandMessage })
  }
}

/** Rejoins with a new key, which forces an eclipse attacker to start over. */
function renew({ log, swarm, links, failed }: SearchStepDeps): void {
  const oldPeers = links.peers
  const report = failed('renew')
  const renewed = swarm.renew(report, () => {
    links.leave(oldPeers)
    log('search-renewed', { key: toHex(swarm.key) })
  })
  renewed.catch(report)
}
