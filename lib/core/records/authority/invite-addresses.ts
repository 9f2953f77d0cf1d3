/** The optional part of an invite (the signed permission to join) that gives a new node addresses to dial. */

import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { inOrder, opt, type Ext } from '../codec/collections.ts'
import { text } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import type { Invite } from './membership.ts'

/** Tags from 128 are not critical: a version that does not know them still accepts the invite. */
const TAG = 128
/** TCP peers have a separate tag, because a node before 0.14.0 fails to start with such an address. */
const TCP_TAG = 129
export const inviteAddressesMax = 16
const addressList = inOrder(inviteAddressesMax, text(330))

export type InviteAddresses = Infer<typeof codec>
const codec = struct({
  /** `HOST:PORT#KEY` each. In memory, also `tcp://HOST:PORT#KEY`. */
  peers: addressList,
  /** `HOST:PORT` of DHT nodes. Empty disables the DHT, and null selects the public one. */
  bootstrap: opt(addressList)
})

export const tcpScheme = 'tcp://'

export function isTcpAddress(address: string): boolean {
  return address.startsWith(tcpScheme)
}

/** Separates the addresses of peers by their transport. */
export function splitPeers(peers: readonly string[]): { udp: string[]; tcp: string[] } {
  return { udp: peers.filter((peer) => !isTcpAddress(peer)), tcp: peers.filter(isTcpAddress) }
}

export function addressesExtensions({ peers, bootstrap }: InviteAddresses): readonly Ext[] {
  const { udp, tcp } = splitPeers(peers)
  const first = { tag: TAG, bytes: encodeWhole(codec, { peers: udp, bootstrap }, 'addresses') }
  if (tcp.length === 0) return [first]
  return [first, { tag: TCP_TAG, bytes: encodeWhole(addressList, tcp, 'addresses') }]
}

/** Returns null if the invite has none that this version can read. */
export function addressesOf({ ext }: Invite): InviteAddresses | null {
  const found = readPolicyExtension(ext, TAG, codec)
  if (found === null || typeof found === 'string') return null
  const tcp = readPolicyExtension(ext, TCP_TAG, addressList)
  return tcp === null || typeof tcp === 'string'
    ? found
    : { ...found, peers: [...found.peers, ...tcp] }
}
