import type { PeerView } from '../gossip/options.ts'
import { toName } from '../trust/names.ts'
import type { Events } from './events.ts'
import type { PeerInfo } from './subscription.ts'

/** Tells the app what peers run and what this node makes of it: each change once. */
export class PeerTeller {
  readonly #events: Pick<Events, 'emit'>
  #told = new Map<string, PeerInfo['verdict']>()

  constructor(events: Pick<Events, 'emit'>) {
    this.#events = events
  }

  look(peers: readonly PeerView[]): void {
    const now = new Map<string, PeerInfo['verdict']>()
    for (const peer of peers) {
      const info = peerInfo(peer)
      now.set(info.key, info.verdict)
      // Who says nothing of itself is nobody to decide about.
      if ((this.#told.get(info.key) ?? 'none') === info.verdict) continue
      this.#events.emit({ tag: 'peer', peer: info })
    }
    this.#told = now
  }
}

/** A peer as an app sees it. */
export function peerInfo({ key, running, verdict, ready }: PeerView): PeerInfo {
  return { key: toName(key), running, verdict: ready ? verdict : 'none' }
}
