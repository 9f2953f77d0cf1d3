import type { PeerView } from '../../net/gossip/options.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { EventStream } from './event-stream.ts'
import type { PeerInfo } from './subscribe-types.ts'

/** Emits a `peer` event whenever a peer's verdict changes. */
export class PeerEvents {
  readonly #events: Pick<EventStream, 'emit'>
  #verdicts = new Map<string, PeerInfo['verdict']>()

  constructor(events: Pick<EventStream, 'emit'>) {
    this.#events = events
  }

  update(peers: readonly PeerView[]): void {
    const verdicts = new Map<string, PeerInfo['verdict']>()
    for (const peer of peers) {
      const info = peerInfo(peer)
      verdicts.set(info.key, info.verdict)
      // A new peer that reports no release causes no event.
      if ((this.#verdicts.get(info.key) ?? 'none') === info.verdict) continue
      this.#events.emit({ tag: 'peer', peer: info })
    }
    this.#verdicts = verdicts
  }
}

/** Converts a peer to its public form. */
export function peerInfo({ key, running, verdict, ready }: PeerView): PeerInfo {
  return { key: toZ32(key), running, verdict: ready ? verdict : 'none' }
}
