/** The policy extensions for operator votes and external endorsement. */
import type { Bytes } from '../../base/bytes.ts'
import { isOtaError } from '../../base/errors.ts'
import { decodeWhole, encodeWhole, refine, struct, type Codec } from '../codec/codec.ts'
import type { Ext } from '../codec/collections.ts'
import { key, ppm, text, within, uint } from '../codec/primitives.ts'
import { policyTags } from './statement-body.ts'

/** Vote parameters in addition to the policy's `approvals.votes…` fields. */
export interface Ballot {
  /** The share of the total weight that must vote, including abstentions. */
  readonly turnoutPpm: number
  /** The total voting weight when the release was drafted. */
  readonly weight: number
}

/** A key outside the trust that must endorse a release before it is installed. */
export interface Endorser {
  readonly key: Bytes
  /** Display name, such as that of an auditor. */
  readonly name: string
}

/** A decoded policy extension. An unreadable one holds the release. */
export type ExtensionValue<T> = T | 'none' | 'unreadable'

/** The maximum total voting weight of a network. */
export const ballotWeightMax = 16_777_216

const ballot: Codec<Ballot> = struct({
  turnoutPpm: ppm,
  weight: within(uint, { min: 1, max: ballotWeightMax })
})

const endorser: Codec<Endorser> = refine(struct({ key, name: text(32) }), ({ name }, fail) => {
  if (name === '') fail('NOT_CANONICAL', 'endorser name must not be empty')
})

export function ballotOf(ext: readonly Ext[]): ExtensionValue<Ballot> {
  return readPolicyExtension(ext, policyTags.ballot, ballot)
}

export function endorserOf(ext: readonly Ext[]): ExtensionValue<Endorser> {
  return readPolicyExtension(ext, policyTags.endorser, endorser)
}

/**
 * Replaces the ballot and endorser extensions; null removes one. Throws `NOT_CANONICAL` or
 * `OVER_LIMIT` for values without a canonical form.
 */
export function withApprovalExtensions(
  ext: readonly Ext[],
  terms: { readonly ballot: Ballot | null; readonly endorser: Endorser | null }
): readonly Ext[] {
  const replacedTags: readonly number[] = [policyTags.ballot, policyTags.endorser]
  const added = [
    ...(terms.ballot === null
      ? []
      : [{ tag: policyTags.ballot, bytes: encodeWhole(ballot, terms.ballot, 'ballot') }]),
    ...(terms.endorser === null
      ? []
      : [{ tag: policyTags.endorser, bytes: encodeWhole(endorser, terms.endorser, 'endorser') }])
  ]
  const approvals = ext.filter(({ tag }) => !replacedTags.includes(tag))
  return [...approvals, ...added].toSorted((a, b) => a.tag - b.tag)
}

/** Decodes the extension with the given tag. */
export function readPolicyExtension<T>(
  ext: readonly Ext[],
  tag: number,
  codec: Codec<T>
): ExtensionValue<T> {
  const found = ext.find((extension) => extension.tag === tag)
  if (found === undefined) return 'none'
  try {
    return decodeWhole(codec, found.bytes, { what: 'policy extension', bytesMax: 1_024 })
  } catch (error) {
    if (isOtaError(error)) return 'unreadable'
    throw error
  }
}
