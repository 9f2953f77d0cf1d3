/**
 * Two optional parts (extensions) of a release's rollout policy that make installing it depend on approval:
 * by a vote of the nodes' operators, or by an outside key such as an auditor's.
 */

import { orNull } from '../../base/errors.ts'
import { decodeWhole, encodeWhole, refine, struct, type Codec, type Infer } from '../codec/codec.ts'
import type { Ext } from '../codec/collections.ts'
import { key, ppm, text, within, uint } from '../codec/primitives.ts'
import { policyTags } from './statement-body.ts'

/** A decoded policy extension. `none` if it is absent, `unreadable` if it cannot be decoded. */
export type ExtensionValue<T> = T | 'none' | 'unreadable'

/** The maximum total voting weight of a network. */
export const ballotWeightMax = 16_777_216

/** Vote parameters in addition to the policy's `approvals.votes…` fields. */
export type Ballot = Infer<typeof ballot>
const ballot = struct({
  /** The share of the total weight that must vote, including abstentions. */
  turnoutPpm: ppm,
  /** The total voting weight when the release was drafted. */
  weight: within(uint, { min: 1, max: ballotWeightMax })
})

/** A key outside the trust that must endorse a release before it is installed. */
export type Endorser = Infer<typeof endorser>
const endorser = refine(
  struct({
    key,
    /** Display name, such as that of an auditor. */
    name: text(32)
  }),
  ({ name }, fail) => {
    if (name === '') fail('NOT_CANONICAL', 'endorser name must not be empty')
  }
)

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
  const options = { what: 'policy extension', bytesMax: 1_024 }
  return orNull(() => decodeWhole(codec, found.bytes, options)) ?? 'unreadable'
}
