import type { Bytes } from '../../base/bytes.ts'
import { isOtaError } from '../../base/errors.ts'
import { decodeWhole, encodeWhole, refine, struct, type Codec } from '../codec/codec.ts'
import type { Ext } from '../codec/lists.ts'
import { key, ppm, text, within, uint } from '../codec/values.ts'
import { policyTags } from './body.ts'

/** What a vote needs beside the shares that the policy names (`others.votes…`). */
export interface Ballot {
  /** Share of all weight that must have voted, whatever it said. */
  readonly turnoutPpm: number
  /** All weight that may vote, as it was known when the release was drafted. */
  readonly weight: number
}

/** The one key outside of the trust that must endorse a release before it is installed. */
export interface Endorser {
  readonly key: Bytes
  /** For people: an auditor, a governance contract. */
  readonly name: string
}

/** What a policy says in one extension; one that cannot be read asks for it to be held. */
export type Term<T> = T | 'none' | 'unreadable'

/** More weight than this may vote in no network. */
export const ballotWeightMax = 16_777_216

const ballot: Codec<Ballot> = struct({
  turnoutPpm: ppm,
  weight: within(uint, { min: 1, max: ballotWeightMax })
})

const endorser: Codec<Endorser> = refine(struct({ key, name: text(32) }), ({ name }, fail) => {
  if (name === '') fail('NOT_CANONICAL', 'an endorser has a name')
})

/** How a vote on the release is counted. */
export function ballotOf(ext: readonly Ext[]): Term<Ballot> {
  return readTerm(ext, policyTags.ballot, ballot)
}

/** Who outside of the trust must endorse the release. */
export function endorserOf(ext: readonly Ext[]): Term<Endorser> {
  return readTerm(ext, policyTags.endorser, endorser)
}

/**
 * The extensions with these terms in place of those they had; null: without. Throws
 * `NOT_CANONICAL` or `OVER_LIMIT` for values without a canonical form.
 */
export function withAssent(
  ext: readonly Ext[],
  terms: { readonly ballot: Ballot | null; readonly endorser: Endorser | null }
): readonly Ext[] {
  const own: readonly number[] = [policyTags.ballot, policyTags.endorser]
  const added = [
    ...(terms.ballot === null
      ? []
      : [{ tag: policyTags.ballot, bytes: encodeWhole(ballot, terms.ballot, 'ballot') }]),
    ...(terms.endorser === null
      ? []
      : [{ tag: policyTags.endorser, bytes: encodeWhole(endorser, terms.endorser, 'endorser') }])
  ]
  const others = ext.filter(({ tag }) => !own.includes(tag))
  return [...others, ...added].toSorted((a, b) => a.tag - b.tag)
}

/** One extension of a policy, read whole. */
export function readTerm<T>(ext: readonly Ext[], tag: number, codec: Codec<T>): Term<T> {
  const found = ext.find((one) => one.tag === tag)
  if (found === undefined) return 'none'
  try {
    return decodeWhole(codec, found.bytes, { what: 'policy extension', bytesMax: 1_024 })
  } catch (error) {
    if (isOtaError(error)) return 'unreadable'
    throw error
  }
}
