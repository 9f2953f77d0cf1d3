/** The invite extension that tells a new node how to reach the network. */
import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { inOrder, opt, type Ext } from '../codec/collections.ts'
import { text } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import type { Invite } from './membership.ts'

/** Not critical, so 0.2.0+253e776 accepts the invite and ignores the addresses. */
const TAG = 128
export const inviteAddressesMax = 16
const addressList = inOrder(inviteAddressesMax, text(330))

export type InviteAddresses = Infer<typeof codec>
const codec = struct({
  /** `HOST:PORT#KEY` each. */
  peers: addressList,
  /** `HOST:PORT` of DHT nodes. Empty disables the DHT, and null selects the public one. */
  bootstrap: opt(addressList)
})

export function addressesExtension(addresses: InviteAddresses): Ext {
  return { tag: TAG, bytes: encodeWhole(codec, addresses, 'addresses') }
}

/** Returns null if the invite has none that this version can read. */
export function addressesOf({ ext }: Invite): InviteAddresses | null {
  const found = readPolicyExtension(ext, TAG, codec)
  return typeof found === 'string' ? null : found
}
