/**
 * Collects the proof that a rollout's order of nodes is random. Each draw signer has committed to one-time
 * values with a Merkle tree (its anchor), whose root is in the network's list of keys, and reveals one per
 * release.
 */

import { assert } from '../../base/assert.ts'
import { equal, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { TrustState } from '../state/trust-state.ts'
import { findDrawClaim, findDrawSignerProof, releaseSeed } from '../state/release-draw.ts'
import type { KnownRelease } from '../state/known-statement.ts'
import { roleMembers } from '../state/quorum.ts'
import { namedTrust } from '../state/derive-state.ts'
import { checkProof, proofPath } from '../draw.ts'

/** One draw signer's contribution to the seed, with its Merkle path to the root in the trust. */
export interface NamedDraw {
  readonly label: string
  readonly key: Bytes
  readonly value: Bytes
  /** Index of the value in the anchor, 0 to 4095. */
  readonly index: number
  /** The twelve sibling hashes, lowest first. */
  readonly path: readonly Bytes[]
  readonly root: Bytes
}

export interface DrawProof {
  readonly seed: Bytes
  readonly named: readonly NamedDraw[]
}

/**
 * Collects the data needed to audit a release's rollout order: each leaf H("draw-leaf", key, index,
 * value) hashes along `path` to `root`, and the seed covers the release id and the values.
 *
 * Returns null if there are no draw signers; the seed then depends on the release id alone, which
 * its author can influence. Throws `DRAW_INCOMPLETE` if a value is missing, which cannot happen for
 * an admitted release.
 */
export function drawProof(trustState: TrustState, release: KnownRelease): DrawProof | null {
  const { body } = release
  if (body.drawSigners.length === 0) return null
  const seed = releaseSeed(release)
  const trust = namedTrust(trustState, body.head.trustId)?.body ?? null
  const named = body.drawSigners.map((key): NamedDraw => {
    const claim = trust && findDrawClaim(body, key, trust)
    const proof = findDrawSignerProof(release, key)
    const value = claim && proof && checkProof(proof, claim)
    if (trust === null || claim === null || !proof || !value) {
      throw new OtaError('DRAW_INCOMPLETE', 'a named draw value is missing')
    }
    const member = roleMembers(trust, 'draw').find((drawSigner) => equal(drawSigner.key, key))
    assert(member !== undefined, 'a key with a draw claim has the draw role')
    const index = claim.drawNumber - claim.first
    return { label: member.label, key, value, index, path: proofPath(proof), root: claim.root }
  })
  return { seed, named }
}
