import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { encodeHeads } from '../../records/frames/authority.ts'
import type { Running } from '../../records/frames/hello.ts'
import { FRAME } from '../../records/frames/index.ts'
import { encodeBehind, encodeRuns } from '../../records/frames/standing.ts'
import { Bucket } from '../bucket.ts'
import { Later } from '../later.ts'
import type { Peer } from '../peer.ts'
import type { Hub } from '../ports.ts'
import { judgePeer, type PeerVerdict } from './verdict.ts'

/** The version of the channel from which on these frames exist. */
const spokenFrom = 2
/** How often it is looked whether another release runs here. */
const lookEveryMs = 10 * SECOND

/** A release that the fleet has completed. */
export interface Newest {
  readonly release: Bytes
  readonly epoch: number
  readonly seq: number
}

export interface AdviceOptions {
  /** What runs here. */
  readonly running: () => Running | null
  /** The newest release of a channel that the fleet has completed, null: none is known. */
  readonly newest: (channel: string) => Newest | null
}

interface State {
  readonly in: Bucket
  /** What it was told of last, in hex: each release once. */
  told: string
  verdict: PeerVerdict
}

/**
 * Who runs what: peers tell each other when that changes, and whoever lags behind is told. A peer
 * can name any release; a user hears of it only once its signed statement is here.
 */
export class Advice {
  readonly #hub: Hub
  readonly #options: AdviceOptions
  readonly #states = new Map<Peer, State>()
  /** What peers say is newer than what runs here: the release in hex, by who says so. */
  readonly #claims = new Map<Peer, Bytes>()
  readonly #later: Later
  /** Not asked for before the first look: the node behind `running` is made after its wire. */
  #said = textOf(null)

  constructor(hub: Hub, options: AdviceOptions) {
    this.#hub = hub
    this.#options = options
    this.#later = new Later(hub.clock)
    this.#lookLater()
  }

  close(): void {
    this.#later.close()
    this.#states.clear()
    this.#claims.clear()
  }

  joined(peer: Peer): void {
    const limit = new Bucket(this.#hub.clock, { burst: 8, perSecond: () => SECOND / MINUTE })
    this.#states.set(peer, { in: limit, told: '', verdict: 'none' })
    this.look()
  }

  left(peer: Peer): void {
    this.#states.delete(peer)
    this.#claims.delete(peer)
  }

  /** RUNS of a peer. */
  runs(peer: Peer, running: Running | null): void {
    if (this.#states.get(peer)?.in.take() !== true) return
    peer.running = running
    this.look()
  }

  /** BEHIND of a peer. */
  behind(peer: Peer, release: Bytes): void {
    if (this.#states.get(peer)?.in.take() !== true) return
    const before = this.#claims.get(peer)
    this.#claims.set(peer, release)
    if (before !== undefined && equal(before, release)) return
    this.#hub.log('gossip-behind', { peer: peer.label, release: toHex(release) })
  }

  /** The release that most peers call newer than ours, and how many do; null: none does. */
  claimed(): { readonly release: Bytes; readonly by: number } | null {
    const counts = new Map<string, { readonly release: Bytes; by: number }>()
    for (const release of this.#claims.values()) {
      const held = counts.get(toHex(release)) ?? { release, by: 0 }
      held.by += 1
      counts.set(toHex(release), held)
    }
    const [most] = [...counts.values()].toSorted((a, b) => b.by - a.by)
    return most ?? null
  }

  verdict(peer: Peer): PeerVerdict {
    const { running } = peer
    if (running === null) return 'none'
    const { authority } = this.#hub
    const { trustVersion, digest } = authority.heads()
    return judgePeer(running, {
      height: authority.height(running.channel),
      completed: this.#options.newest(running.channel),
      agrees: trustVersion > 0 && peer.heads !== null && equal(peer.heads.digest, digest)
    })
  }

  /** Judges all peers anew; true if a verdict changed. Who is behind is told, each release once. */
  look(): boolean {
    let isNews = false
    const lowest = this.#hub.authority.protoLow()
    for (const [peer, state] of this.#states) {
      const verdict = this.verdict(peer)
      isNews ||= verdict !== state.verdict
      state.verdict = verdict
      peer.verdict = verdict
      peer.isOutdated = (peer.hello?.high ?? lowest) < lowest
      if (verdict !== 'behind' || peer.running === null || peer.version < spokenFrom) continue
      const newest = this.#options.newest(peer.running.channel)
      if (newest === null || state.told === toHex(newest.release)) continue
      state.told = toHex(newest.release)
      peer.send(FRAME.behind, encodeBehind(newest.release))
    }
    return isNews
  }

  #lookLater(): void {
    this.#later.once('look', this.#hub.scaled(lookEveryMs), () => {
      this.#tellOwn()
      if (this.look()) this.#hub.changed()
      this.#lookLater()
    })
  }

  #tellOwn(): void {
    const running = this.#options.running()
    if (textOf(running) === this.#said) return
    this.#said = textOf(running)
    // Who said that we are behind judges anew, and says so again if it is still true.
    this.#claims.clear()
    const heads = encodeHeads(this.#hub.authority.heads())
    for (const peer of this.#states.keys()) {
      if (peer.version < spokenFrom) continue
      // First what we believe: what runs here must not look as if nobody had admitted it.
      peer.send(FRAME.heads, heads)
      peer.send(FRAME.runs, encodeRuns(running))
    }
  }
}

function textOf(running: Running | null): string {
  return running === null ? '' : `${running.channel} ${running.epoch} ${running.seq}`
}
