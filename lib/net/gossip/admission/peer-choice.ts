/**
 * Decides which connections a node keeps: it bans peers that keep breaking the protocol, replaces old
 * peers when it has enough, and closes one of two connections to the same peer.
 */
import type { Connection } from 'hyperswarm'
import { compare, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { evictOldest, sampleItems } from '../../../core/base/collections.ts'
import { peersOutMax } from '../../../core/base/limits.ts'
import type { Clock, Random } from '../../../core/base/ports.ts'
import { HOUR, MINUTE } from '../../../core/base/units.ts'
import type { Peer } from '../peer.ts'

/** With this many outbound peers, hyperswarm stops dialling lookup results. */
export const outboundLimit = peersOutMax - 4

interface Candidate {
  readonly outbound: boolean
  readonly ready: boolean
  readonly member: unknown
}

/**
 * Picks an outbound peer to disconnect, or null. Without rotation, an attacker who floods the topic
 * once could keep all outbound connections forever, so one is dropped each hour (`isDue`). If
 * this node is a member (`hasSlot`), each call drops a non-member until at least half of the
 * outbound peers are members.
 */
export function pickPeerToRotate<P extends Candidate>(
  random: Random,
  peers: readonly P[],
  { isDue, hasSlot }: { readonly isDue: boolean; readonly hasSlot: boolean }
): P | null {
  const dialled = peers.filter(({ outbound, ready }) => outbound && ready)
  if (dialled.length < outboundLimit) return null
  const nonMembers = dialled.filter(({ member }) => member === null)
  const hasTooFewMembers = hasSlot && 2 * nonMembers.length > dialled.length
  const [selected] = sampleItems(random, hasTooFewMembers ? nonMembers : isDue ? dialled : [], 1)
  return selected ?? null
}

/**
 * Whether a second connection to a peer is closed in favour of the first. Both ends must choose
 * alike: TCP before the swarm, and if each dialled the other, the one that the lower key dialled.
 * Otherwise the peer has lost the first connection.
 */
export function keepsExisting(existing: Peer, stream: Connection, isTcp: boolean): boolean {
  if (!existing.isTcp || existing.phase === 'closed') return false
  if (!isTcp) return true
  const hasLowerKey = compare(stream.publicKey, existing.key) < 0
  return existing.outbound !== stream.isInitiator && existing.outbound === hasLowerKey
}

/** This many rejections within `windowMs` cause a ban. */
const rejectsMax = 3
const windowMs = 10 * MINUTE
const banMs = HOUR
/** The oldest key is evicted beyond this. An attacker can generate new keys anyway. */
const keysMax = 4_096

/**
 * Bans a peer for an hour after three rejected messages in ten minutes. Bans apply to swarm
 * keys and reporting keys and affect only connections, never relayed statements. Hyperswarm's
 * `firewall` is not used because its bans are permanent.
 */
export class BanList {
  readonly #clock: Clock
  readonly #rejects = new Map<string, readonly number[]>()
  readonly #bannedUntilMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Records a rejection. Returns true if it caused a ban. */
  reject(key: Bytes): boolean {
    const hexKey = toHex(key)
    const nowMs = this.#clock.steadyMs()
    const recent = (this.#rejects.get(hexKey) ?? []).filter((atMs) => atMs > nowMs - windowMs)
    setBounded(this.#rejects, hexKey, [...recent, nowMs])
    if (recent.length + 1 < rejectsMax) return false
    this.#rejects.delete(hexKey)
    this.ban(key)
    return true
  }

  ban(key: Bytes): void {
    setBounded(this.#bannedUntilMs, toHex(key), this.#clock.steadyMs() + banMs)
  }

  has(key: Bytes): boolean {
    const untilMs = this.#bannedUntilMs.get(toHex(key))
    return untilMs !== undefined && untilMs > this.#clock.steadyMs()
  }
}

function setBounded<T>(map: Map<string, T>, hexKey: string, value: T): void {
  map.delete(hexKey)
  map.set(hexKey, value)
  evictOldest(map, keysMax)
}
