/** Decides which of a channel's silent members a plan must count. */
import { DAY, MINUTE } from '../../core/base/units.ts'
import { smallNodesMax } from '../../core/rollout/plan/presets.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32, toShortZ32 } from '../../core/trust/z32.ts'
import { isRevoked } from './find-node.ts'
import type { KnownNode } from './known-nodes.ts'

/** A server that reboots or loses its connection is usually back within this time. */
const absenceMs = 15 * MINUTE

export interface ChannelMember {
  /** In z-base-32. */
  readonly key: string
  readonly name: string
  readonly seenMs: number
  /** When it claimed its slot; 0 if unknown. */
  readonly joinedMs: number
  /** Whether it last reported that no other member is among its peers. */
  readonly isAlone: boolean
}

export interface SilentMembers {
  /** Probably running, but out of reach. */
  readonly counted: readonly ChannelMember[]
  /** Probably gone, and not replaced. */
  readonly missing: readonly ChannelMember[]
}

/**
 * A plan that is too small lacks canaries, and one that is far too large waits for servers that are
 * gone. The silence of a member that had other members as peers soon means that it is gone, since
 * they would pass its answer on. That of one that was alone means nothing: hole punching reaches
 * only one such node every 20 seconds. `lastReleaseMs` is the time of the channel's last release.
 */
export function judgeSilence(
  heard: readonly ChannelMember[],
  silent: readonly ChannelMember[],
  { nowMs, lastReleaseMs }: { readonly nowMs: number; readonly lastReleaseMs: number }
): SilentMembers {
  const joinTimes = heard.map(({ joinedMs }) => joinedMs)
  const counted: ChannelMember[] = []
  const missing: ChannelMember[] = []
  // A staged plan needs a majority of its nodes, whereas a small one queues those that are there.
  let room = Math.max(heard.length - 1, smallNodesMax - heard.length)
  for (const member of silent.toSorted((a, b) => b.seenMs - a.seenMs)) {
    if (member.seenMs < lastReleaseMs - DAY) break
    // A member that joined after this one fell silent is taken for its replacement.
    const successor = joinTimes.findIndex((joinedMs) => joinedMs > member.seenMs)
    if (successor >= 0) joinTimes.splice(successor, 1)
    else if (member.isAlone || (nowMs - member.seenMs < absenceMs && room-- > 0))
      counted.push(member)
    else missing.push(member)
    joinTimes.push(member.joinedMs)
  }
  return { counted, missing }
}

export function silenceTimes(trustState: TrustState, channel: string, nowMs: number) {
  const [last] = admittedReleases(trustState, channel)
  return { nowMs, lastReleaseMs: Math.min(nowMs, last?.body.head.issuedMs ?? nowMs) }
}

/** The members of a channel among the nodes that this home remembers. */
export function rememberedMembers(
  known: readonly KnownNode[],
  trustState: TrustState,
  channel: string
): readonly ChannelMember[] {
  return known
    .filter(
      (node) => node.channel === channel && node.slots.length > 0 && !isRevoked(node, trustState)
    )
    .map(({ key, names, seenMs, joinedMs = 0, isAlone = false }) => {
      const name = names[0]?.name ?? toShortZ32(fromZ32(key))
      return { key, name, seenMs, joinedMs, isAlone }
    })
}
