/**
 * Verifies the messages with which signers ask each other for signatures over the network. Each is signed by
 * a delegate key, which a signer's real key has authorized. Also hashes process names for requests for logs.
 */

import { fromText, type Bytes } from '../base/bytes.ts'
import {
  delegationInput,
  queryInput,
  replyInput,
  type Delegation,
  type SigningQuery,
  type SigningReply
} from '../records/frames/signing.ts'
import { hash } from './hash.ts'
import { verify, type KeyPair } from './keys.ts'

/** An unencrypted key that connects and exchanges requests in a signer's name. It can sign no statement. */
export interface Delegate {
  readonly pair: KeyPair
  readonly delegation: Delegation
  /** Set for a key that may issue invites. Nodes before 0.34.0 admit only peers that have a membership. */
  readonly membership: Bytes | null
}

/** The roles whose keys can open a request. */
export const authorRoles = ['root', 'release'] as const
/** The roles whose signatures a request can need. */
export const cosignerRoles = [...authorRoles, 'draw'] as const

export function verifyDelegation(delegation: Delegation): boolean {
  return verify(delegationInput(delegation), delegation.signature, delegation.signer)
}

export function verifyQuery(network: Bytes, query: SigningQuery): boolean {
  const { from, signature } = query
  return verifyDelegation(from) && verify(queryInput(network, query), signature, from.delegate)
}

export function verifyReply(network: Bytes, reply: SigningReply): boolean {
  const { from, signature } = reply
  return verifyDelegation(from) && verify(replyInput(network, reply), signature, from.delegate)
}

/**
 * Names a process in a request for logs. It takes the place of the ticket, which such a request does
 * not need, so older nodes still relay and answer the request.
 */
export function processSelector(name: string): Bytes {
  return hash([fromText(name)]).subarray(0, 16)
}
