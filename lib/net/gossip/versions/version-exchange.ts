import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { encodeHeads } from '../../../core/records/frames/authority.ts'
import type { Running } from '../../../core/records/frames/hello.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { encodeBehind, encodeRuns } from '../../../core/records/frames/connection.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import { TimerGroup } from '../timer-group.ts'
import type { Peer } from '../peer.ts'
import type { GossipContext } from '../context.ts'
import { classifyPeer, type PeerVerdict } from './peer-verdict.ts'

/** First protocol version with the RUNS and BEHIND frames. */
const minProtocolVersion = 2
/** Interval for checking whether the local release changed. */
const pollIntervalMs = 10 * SECOND
/** A short plan shortens the interval, but not below this share of the time since the last change. */
const quietShare = 0.1

/** A release that the fleet has completed. */
export interface NewestRelease {
  readonly release: Bytes
  readonly epoch: number
  readonly seq: number
}

export interface VersionExchangeOptions {
  /** The release this node runs. */
  readonly running?: () => Running | null
  /** The newest release the fleet has completed in a channel. Peers behind it are notified. */
  readonly newest?: (channel: string) => NewestRelease | null
}

interface State {
  readonly rateLimit: TokenBucket
  /** The last release sent in BEHIND, in hex, to avoid repeats. */
  notifiedRelease: string
}

/**
 * Exchanges running releases with peers and notifies those that are behind. Peer claims are
 * untrusted: a release is shown to the user only once its signed statement has arrived.
 */
export class VersionExchange {
  readonly #context: GossipContext
  readonly #options: VersionExchangeOptions
  readonly #states = new Map<Peer, State>()
  /** The release that each peer claims is newer than ours. */
  readonly #claims = new Map<Peer, Bytes>()
  readonly #timers: TimerGroup
  /** Starts empty, because the node behind `running` is constructed after this object. */
  #announced = releaseKey(null)
  /** What this node ran when the last claim arrived. */
  #claimedFor = releaseKey(null)
  #changedMs: number
  #nextPollMs = 0
  readonly #unsubscribe: () => void

  constructor(context: GossipContext, options: VersionExchangeOptions) {
    this.#context = context
    this.#options = options
    this.#timers = new TimerGroup(context.clock)
    this.#changedMs = context.clock.steadyMs()
    this.#unsubscribe = context.authority.onChange(() => this.#noteChange())
    this.#schedulePoll()
  }

  close(): void {
    this.#unsubscribe()
    this.#timers.close()
    // A later change then schedules nothing.
    this.#nextPollMs = 0
    this.#states.clear()
    this.#claims.clear()
  }

  joined(peer: Peer): void {
    const limit = new TokenBucket(this.#context.clock, 8, SECOND / MINUTE)
    this.#states.set(peer, { rateLimit: limit, notifiedRelease: '' })
    const isWithheld = this.#context.authority.access() === 'members'
    const running = isWithheld ? (this.#options.running?.() ?? null) : null
    if (running !== null && peer.version >= minProtocolVersion)
      peer.send(FRAME.runs, encodeRuns(running))
    this.#noteChange()
    this.#classifyPeers()
  }

  left(peer: Peer): void {
    this.#states.delete(peer)
    this.#claims.delete(peer)
  }

  handleRuns(peer: Peer, running: Running | null): void {
    if (this.#states.get(peer)?.rateLimit.take() !== true) return
    peer.running = running
    this.#noteChange()
    if (this.#classifyPeers()) this.#context.changed()
  }

  handleBehind(peer: Peer, release: Bytes): void {
    if (this.#states.get(peer)?.rateLimit.take() !== true) return
    const previous = this.#claims.get(peer)
    this.#claims.set(peer, release)
    this.#claimedFor = releaseKey(this.#options.running?.() ?? null)
    if (previous !== undefined && equal(previous, release)) return
    this.#context.log('gossip-behind', { peer: peer.label, release: toHex(release) })
  }

  /** The release that most peers claim is newer than ours, with their count, or null. */
  claimed(): { readonly release: Bytes; readonly by: number } | null {
    // The claims are dropped only when the next release is announced.
    if (this.#claimedFor !== releaseKey(this.#options.running?.() ?? null)) return null
    const counts = new Map<string, { readonly release: Bytes; by: number }>()
    for (const release of this.#claims.values()) {
      const tally = counts.get(toHex(release)) ?? { release, by: 0 }
      tally.by += 1
      counts.set(toHex(release), tally)
    }
    const [top] = [...counts.values()].toSorted((a, b) => b.by - a.by)
    return top ?? null
  }

  #classify(peer: Peer, newest: (channel: string) => NewestRelease | null): PeerVerdict {
    const { running } = peer
    if (running === null) return 'none'
    const { authority } = this.#context
    const { trustVersion, digest } = authority.heads()
    return classifyPeer(running, {
      height: authority.height(running.channel),
      completed: newest(running.channel),
      agrees: trustVersion > 0 && peer.heads !== null && equal(peer.heads.digest, digest)
    })
  }

  /** Reclassifies all peers and notifies those behind. Returns whether any verdict changed. */
  #classifyPeers(): boolean {
    let hasChanged = false
    const lowest = this.#context.authority.protoLow()
    const byChannel = new Map<string, NewestRelease | null>()
    const newestIn = (channel: string): NewestRelease | null => {
      if (!byChannel.has(channel)) byChannel.set(channel, this.#options.newest?.(channel) ?? null)
      return byChannel.get(channel) ?? null
    }
    for (const [peer, state] of this.#states) {
      const verdict = this.#classify(peer, newestIn)
      hasChanged ||= verdict !== peer.verdict
      peer.verdict = verdict
      peer.isOutdated = (peer.hello?.high ?? lowest) < lowest
      if (verdict !== 'behind' || peer.running === null || peer.version < minProtocolVersion)
        continue
      const newest = newestIn(peer.running.channel)
      if (newest === null || state.notifiedRelease === toHex(newest.release)) continue
      state.notifiedRelease = toHex(newest.release)
      peer.send(FRAME.behind, encodeBehind(newest.release))
    }
    return hasChanged
  }

  #noteChange(): void {
    this.#changedMs = this.#context.clock.steadyMs()
    if (this.#nextPollMs <= this.#changedMs + this.#context.scaled(pollIntervalMs)) return
    this.#timers.cancel('poll')
    this.#schedulePoll()
  }

  #schedulePoll(): void {
    const nowMs = this.#context.clock.steadyMs()
    const backoffMs = Math.min(pollIntervalMs, Math.floor(quietShare * (nowMs - this.#changedMs)))
    const delayMs = Math.max(this.#context.scaled(pollIntervalMs), backoffMs)
    this.#nextPollMs = nowMs + delayMs
    this.#timers.once('poll', delayMs, () => {
      this.#announceRunning()
      if (this.#classifyPeers()) this.#context.changed()
      this.#schedulePoll()
    })
  }

  #announceRunning(): void {
    const running = this.#options.running?.() ?? null
    if (releaseKey(running) === this.#announced) return
    this.#announced = releaseKey(running)
    this.#changedMs = this.#context.clock.steadyMs()
    // The claims were about the previous release. Peers re-evaluate on RUNS.
    this.#claims.clear()
    const heads = encodeHeads(this.#context.authority.heads())
    for (const peer of this.#states.keys()) {
      if (peer.version < minProtocolVersion) continue
      // Send HEADS first, or the peer could classify the new release as unadmitted.
      peer.send(FRAME.heads, heads)
      peer.send(FRAME.runs, encodeRuns(running))
    }
  }
}

function releaseKey(running: Running | null): string {
  return running === null ? '' : `${running.channel} ${running.epoch} ${running.seq}`
}
