/** Proves on a connection that a publisher holds a signer's feed key, reader key or delegate key. */
import { equal, fromText, alloc, concat, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { HELLO_FEATURE } from '../../core/records/frames/hello.ts'
import type { SignerProof } from '../../core/records/frames/connection.ts'
import { verifyDelegation, type Delegate } from '../../core/trust/delegation.ts'
import { isKey, sign, verify, type KeyPair } from '../../core/trust/keys.ts'
import { box, boxKeyOf, boxPairOf, openBox, type BoxPair } from '../../core/trust/private/box.ts'
import type { Peer } from './peer.ts'

/** The signing keys of one home, four feeds and a reader key, with room for a change of trust. */
const signerKeysMax = 32

type Link = Pick<Peer, 'key' | 'linkKey' | 'outbound'> & {
  readonly hello?: { readonly features?: number } | null
}

export function proveFeedKey(link: Link, pair: KeyPair): SignerProof {
  return { kind: 'feed', key: pair.key, proof: sign(proofInput(link, link.outbound), pair) }
}

/** An X25519 key cannot sign, so the proof is a box for the peer's swarm key. */
export function proveReaderKey(link: Link, pair: BoxPair): SignerProof {
  const proof = box(proofInput(link, link.outbound), nonceOf(link), pair, boxKeyOf(link.key))
  return { kind: 'reader', key: pair.key, proof }
}

export function proveDelegate(link: Link, { pair, delegation }: Delegate): SignerProof {
  const signature = sign(proofInput(link, link.outbound), pair)
  const proof = concat([delegation.delegate, delegation.signature, signature])
  return { kind: 'delegate', key: delegation.signer, proof }
}

/** Records the key that a proof names. Throws `BAD_SIGNATURE`. */
export function acceptSignerProof(
  peer: Peer,
  proof: SignerProof,
  { key, swarmPair }: { readonly key: Bytes; readonly swarmPair: KeyPair | null }
): void {
  if (peer.signerKeys.length >= signerKeysMax) return
  if (!verifySignerProof(peer, proof, swarmPair))
    throw new OtaError('BAD_SIGNATURE', 'signer proof does not match this connection')
  if (!peer.signerKeys.some((known) => equal(known, key))) peer.signerKeys.push(key)
}

/** Whether the peer holds the key. `swarmPair` is needed only for a reader key. */
export function verifySignerProof(
  link: Link,
  { kind, key, proof }: SignerProof,
  swarmPair: KeyPair | null
): boolean {
  const input = proofInput(link, !link.outbound)
  if (kind === 'feed') return verify(input, proof, key)
  if (kind === 'delegate') {
    const [delegate, signature] = [proof.subarray(0, 32), proof.subarray(32, 96)]
    if (proof.byteLength !== 160 || !isKey(delegate)) return false
    const isDelegate = verifyDelegation({ signer: key, delegate, signature })
    return isDelegate && verify(input, proof.subarray(96), delegate)
  }
  const opened = swarmPair && openBox(proof, nonceOf(link), key, boxPairOf(swarmPair))
  return opened !== null && equal(opened, input)
}

function proofInput({ linkKey }: Link, isFromDialler: boolean): Bytes {
  return concat([fromText('upswell/gossip/signer'), linkKey, Uint8Array.of(isFromDialler ? 0 : 1)])
}

/** Both keys are long-lived, so only the nonce separates connections. Older peers use four bytes. */
function nonceOf({ linkKey, hello }: Link): Bytes {
  const length = ((hello?.features ?? 0) & HELLO_FEATURE.longNonce) === 0 ? 4 : 24
  return concat([linkKey.subarray(0, length), alloc(24 - length)])
}
