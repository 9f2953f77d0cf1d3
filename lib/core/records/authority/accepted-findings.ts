/** The policy extension with which an author accepts kinds of findings for one release. */
import { encodeWhole } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { text } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import { policyTags } from './statement-body.ts'

export const findingKinds = [
  'idle-worker',
  'failure-words',
  'error-output',
  'dropped-connections',
  'resource-use',
  'redirects'
] as const
export type FindingKind = (typeof findingKinds)[number]

const codec = list(32, text(32))

/** Includes kinds that only a later version knows, which a signer must see too. */
export function acceptedNamesOf(ext: readonly Ext[]): readonly string[] {
  const names = readPolicyExtension(ext, policyTags.acceptedFindings, codec)
  return typeof names === 'string' ? [] : names
}

export function acceptedFindingsOf(ext: readonly Ext[]): readonly FindingKind[] {
  const names = acceptedNamesOf(ext)
  return findingKinds.filter((kind) => names.includes(kind))
}

export function withAcceptedFindings(
  ext: readonly Ext[],
  kinds: readonly FindingKind[]
): readonly Ext[] {
  if (kinds.length === 0) return ext
  const bytes = encodeWhole(codec, [...new Set(kinds)].toSorted(), 'accepted findings')
  return [...ext, { tag: policyTags.acceptedFindings, bytes }].toSorted((a, b) => a.tag - b.tag)
}
