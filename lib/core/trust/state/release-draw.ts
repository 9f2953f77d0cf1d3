/**
 * Checks the random values that seed the order in which nodes install a release. Each draw signer has
 * committed to a list of one-time values in the trust (the network's signed list of keys). With its signature
 * it reveals the value at the release's draw number, with a Merkle proof.
 */

import { equal, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { decodeEntry } from '../../records/authority/signature-entries.ts'
import type { Release } from '../../records/authority/release.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { checkProof, drawValues, deriveSeed, type DrawClaim } from '../draw.ts'
import type { KnownRelease } from './known-statement.ts'
import { roleMembers } from './quorum.ts'

/** Whether a release has a value from each of its draw signers. */
export type DrawStatus =
  | { readonly tag: 'complete' }
  | { readonly tag: 'incomplete'; readonly have: number; readonly need: number }
  /** It can never complete: a draw signer is not in the trust, or the number is out of range. */
  | { readonly tag: 'invalid'; readonly reason: string }

/** The commitment that the draw signer's proof must match in the referenced trust, or null. */
export function findDrawClaim(body: Release, drawSigner: Bytes, trust: Trust): DrawClaim | null {
  const member = roleMembers(trust, 'draw').find(({ key }) => equal(key, drawSigner))
  const isNamed = body.drawSigners.some((key) => equal(key, drawSigner))
  if (!isNamed || body.drawNumber === null || !member?.draw) return null
  const { root, first } = member.draw
  const index = body.drawNumber - first
  if (index < 0 || index >= drawValues) return null
  return { key: drawSigner, root, first, drawNumber: body.drawNumber }
}

/**
 * Checks the draw under the trust the release references, so that later trusts never change the
 * seed. A value counts only with the same key's valid signature on the release.
 */
export function checkDraws(release: KnownRelease, trust: Trust): DrawStatus {
  const { drawSigners, drawNumber } = release.body
  let have = 0
  for (const drawSigner of drawSigners) {
    const claim = findDrawClaim(release.body, drawSigner, trust)
    if (claim === null) {
      const reason = `a named draw signer has no value ${drawNumber ?? ''} in trust ${trust.version}`
      return { tag: 'invalid', reason }
    }
    const proof = findDrawSignerProof(release, drawSigner)
    if (proof !== null && checkProof(proof, claim) !== null) have++
  }
  if (have < drawSigners.length) return { tag: 'incomplete', have, need: drawSigners.length }
  return { tag: 'complete' }
}

/**
 * The seed of a release's rollout order. Proofs were verified at intake. Throws `DRAW_INCOMPLETE`
 * if a value is missing, which cannot happen for an admitted release.
 */
export function releaseSeed(release: KnownRelease): Bytes {
  const values = release.body.drawSigners.map((drawSigner) => {
    const proof = findDrawSignerProof(release, drawSigner)
    if (proof === null) throw new OtaError('DRAW_INCOMPLETE', 'a named draw value is missing')
    return proof.subarray(0, 32)
  })
  return deriveSeed(release.id, values)
}

/** Finds a draw signer's proof among the signature entries, which were verified at intake. */
export function findDrawSignerProof({ statement }: KnownRelease, drawSigner: Bytes): Bytes | null {
  for (const entry of statement.entries) {
    const signature = decodeEntry(entry)
    if (signature?.proof && equal(signature.key, drawSigner)) return signature.proof
  }
  return null
}
