/** Decides which inbound peers a node has room for. */
import ipaddr from 'ipaddr.js'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { membersInMax, peersPerMemberMax, peersPerSubnetMax } from '../../../core/base/limits.ts'
import { MINUTE } from '../../../core/base/units.ts'

/** After this time, a full node gives the place of a peer on an app's swarm to another such peer. */
export const guestTurnMs = 5 * MINUTE

export interface ConnectedPeer {
  readonly outbound: boolean
  readonly host: string
  /** The reporting key that the peer has proven, if any. */
  readonly member: Bytes | null
}

/**
 * Whether a peer that proves no membership may connect from `host`. Members are counted apart, so
 * neither kind can take the places of the other.
 */
export function hasRoomForNonMember(
  peers: readonly ConnectedPeer[],
  host: string,
  inboundMax: number
): boolean {
  const nonMembers = peers.filter(({ member }) => member === null)
  if (nonMembers.filter(({ outbound }) => !outbound).length >= inboundMax) return false
  const subnet = subnetOf(host)
  if (subnet === null) return true
  return nonMembers.filter((peer) => subnetOf(peer.host) === subnet).length < peersPerSubnetMax
}

/**
 * Whether a member may connect, from any address. Beyond `inboundMax` it should use other peers,
 * and is admitted only if it has no alternative.
 */
export function hasRoomForMember(
  peers: readonly ConnectedPeer[],
  { key, hasAlternative }: { readonly key: Bytes; readonly hasAlternative: boolean },
  inboundMax: number
): boolean {
  const keys = peers.flatMap(({ outbound, member }) =>
    outbound || member === null ? [] : [member]
  )
  if (keys.filter((other) => equal(other, key)).length >= peersPerMemberMax) return false
  return keys.length < (hasAlternative ? inboundMax : membersInMax)
}

/**
 * The connection to close when too many are pending: the oldest from the subnet that has the most.
 * A flood then displaces only its own connections. `pending` lists the oldest first.
 */
export function pickPendingToDrop<T>(pending: ReadonlyMap<T, string>): T | undefined {
  const counts = new Map<string, number>()
  for (const origin of pending.values()) counts.set(origin, (counts.get(origin) ?? 0) + 1)
  const most = Math.max(...counts.values())
  return [...pending].find(([, origin]) => counts.get(origin) === most)?.[0]
}

/** The subnet of a public address, or a local address itself. */
export function originOf(host: string): string {
  return subnetOf(host) ?? host
}

const localRanges: ReadonlySet<string> = new Set([
  'unspecified',
  'loopback',
  'linkLocal',
  'private',
  'uniqueLocal',
  'carrierGradeNat'
])

/**
 * The /24 (IPv6: /48) of a public address, used to stop one address range from taking all
 * connections. Null for local addresses, because one site may run many nodes.
 */
export function subnetOf(host: string): string | null {
  if (!ipaddr.isValid(host)) return null
  const address = ipaddr.process(host)
  if (localRanges.has(address.range())) return null
  const prefixBytes = address.kind() === 'ipv4' ? 3 : 6
  return address.toByteArray().slice(0, prefixBytes).join('.')
}
