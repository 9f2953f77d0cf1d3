/** Checks the one-time values that a release's drawers contribute to its rollout seed. */
import { equal, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { decodeEntry } from '../../records/authority/signature-entries.ts'
import type { Release } from '../../records/authority/release.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { checkProof, drawValues, deriveSeed, type DrawClaim } from '../draw.ts'
import type { KnownRelease } from './known-statement.ts'
import { roleMembers } from './quorum.ts'

/** Whether a release has a value from each of its drawers. */
export type DrawStatus =
  | { readonly tag: 'complete' }
  | { readonly tag: 'incomplete'; readonly have: number; readonly need: number }
  /** It can never complete: a drawer is not in the trust, or the number is out of range. */
  | { readonly tag: 'invalid'; readonly reason: string }

/** The commitment that the drawer's proof must match in the referenced trust, or null. */
export function findDrawClaim(body: Release, drawer: Bytes, trust: Trust): DrawClaim | null {
  const member = roleMembers(trust, 'draw').find(({ key }) => equal(key, drawer))
  const isNamed = body.drawers.some((key) => equal(key, drawer))
  if (!isNamed || body.drawNumber === null || !member?.draw) return null
  const { root, first } = member.draw
  const index = body.drawNumber - first
  if (index < 0 || index >= drawValues) return null
  return { key: drawer, root, first, drawNumber: body.drawNumber }
}

/**
 * Checks the draw under the trust the release references, so that later trusts never change the
 * seed. A value counts only with the same key's valid signature on the release.
 */
export function checkDraws(release: KnownRelease, trust: Trust): DrawStatus {
  const { drawers, drawNumber } = release.body
  let have = 0
  for (const drawer of drawers) {
    const claim = findDrawClaim(release.body, drawer, trust)
    if (claim === null) {
      const reason = `a named drawer has no value ${drawNumber ?? ''} in trust ${trust.version}`
      return { tag: 'invalid', reason }
    }
    const proof = findDrawerProof(release, drawer)
    if (proof !== null && checkProof(proof, claim) !== null) have++
  }
  if (have < drawers.length) return { tag: 'incomplete', have, need: drawers.length }
  return { tag: 'complete' }
}

/**
 * The seed of a release's rollout order. Proofs were verified at intake. Throws `DRAW_INCOMPLETE`
 * if a value is missing, which cannot happen for an admitted release.
 */
export function releaseSeed(release: KnownRelease): Bytes {
  const values = release.body.drawers.map((drawer) => {
    const proof = findDrawerProof(release, drawer)
    if (proof === null) throw new OtaError('DRAW_INCOMPLETE', 'a named draw value is missing')
    return proof.subarray(0, 32)
  })
  return deriveSeed(release.id, values)
}

/** Finds a drawer's proof among the signature entries, which were verified at intake. */
export function findDrawerProof({ statement }: KnownRelease, drawer: Bytes): Bytes | null {
  for (const entry of statement.entries) {
    const signature = decodeEntry(entry)
    if (signature?.proof && equal(signature.key, drawer)) return signature.proof
  }
  return null
}
